package txn

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// A cut is a snapshot of all durable partitions at one point in time. It is taken by a read-only
// transaction that locks every partition, so each other transaction is entirely before or after
// it. Each leader keeps its snapshots until the backup claims them. They hold only committed
// data, and so remain valid when leadership moves.

// claimTimeout is how long a node keeps snapshots that no backup claims.
const claimTimeout = 10 * time.Second

// maxEvictionPause is less than a write waits for memory by default.
const maxEvictionPause = 500 * time.Millisecond

var errCutFailed = errors.New("a partition is busy or has no leader. Retry shortly")

// LocalCut is one node's part of a cut.
type LocalCut struct {
	Set       *store.SnapshotSet
	Snapshots map[int]*store.Snapshot // by partition
	Time      int64                   // ms since the epoch

	stopPacing func()
}

// openCut returns an empty cut. Eviction keeps pace with its reader, and aborts it after maxEvictionPause.
func (cuts *Cuts) openCut() *LocalCut {
	c := &LocalCut{Set: cuts.host.Keyspace.NewSnapshotSet(), Snapshots: map[int]*store.Snapshot{}, Time: cuts.host.Clock.Millis()}
	c.stopPacing = cuts.host.Keyspace.Pacer().Add(reserve.Reader{
		Copies:  c.Set.Copies,
		Limit:   func() int64 { return reserve.BackupCopies.Of(cuts.host.Keyspace.MaxMemory()) },
		Timeout: maxEvictionPause,
		Abort:   c.Set.Abort,
	})
	return c
}

// Close releases the snapshots.
func (c *LocalCut) Close() {
	for _, sn := range c.Snapshots { // order: all are closed
		sn.Close()
	}
	c.stopPacing()
}

// Cuts holds this node's parts of cuts.
type Cuts struct {
	host      *host.Host
	mu        sync.Mutex           // held while locking a stripe
	unclaimed map[uint64]*LocalCut // guarded by mu; by ID
}

// Cut takes a cut and returns the nodes that hold its parts. This node must lead partition 0.
// Each attempt needs a new id.
func (m *Manager) Cut(id uint64) ([]cluster.NodeID, error) {
	t := &engine.Batch{DB: m.host.Keyspace.View(), Now: m.host.Clock.Millis(), MayRunLong: true, Out: new(protocol.Writer)}
	x := m.newAttempt(t, 0)
	co := x.coordinate(nil)
	var nodes []cluster.NodeID
	t.Body = func(*engine.Tx) {
		if nodes = co.cut(id); nodes == nil {
			co.err = host.ErrNotLogged
		}
	}
	if !co.probe() {
		co.release(false)
		return nil, errCutFailed
	}
	if co.commit() != nil || nodes == nil {
		return nil, errCutFailed
	}
	slices.Sort(nodes)
	return slices.Compact(nodes), nil
}

// probe locks and unlocks each partition independently, and reports whether all responded. It
// keeps a cut from holding the healthy partitions while it waits for an unavailable one.
func (co *coordinator) probe() bool {
	defer co.restart()
	for _, p := range co.manager.host.Layout().Durable().AllExcept(0) {
		co.add(p)
	}
	_, ok := co.endAll(request{op: wire.TxJoin | wire.TxPrepare})
	return ok
}

// cut locks the other partitions and has all leaders take their snapshots. It returns the
// leaders, or nil if it fails.
func (co *coordinator) cut(id uint64) []cluster.NodeID {
	m, x := co.manager, co.group[0]
	for _, p := range m.host.Layout().Durable().AllExcept(0) {
		x.shares = append(x.shares, share{p: p})
	}
	if !co.lockAboveHome(true) || !m.calls.cuts.add(id, 0) {
		return nil
	}
	answers, ok := co.endAll(request{op: wire.TxPrepare, calls: []wire.TxCall{{Flags: wire.CallCut, Client: id, Args: [][]byte{nil}}}})
	if !ok {
		return nil
	}
	nodes := []cluster.NodeID{m.host.Cluster.ID()}
	for _, answer := range answers {
		nodes = append(nodes, cluster.NodeID(answer[responseHeader:]))
	}
	return nodes
}

// endAll sends the last request of a read-only transaction to all participants. It reports whether all have
// confirmed their leases and unlocked.
func (co *coordinator) endAll(r request) (answers []response, ok bool) {
	answers, ok = co.exchange(co.held, func(*heldPartition) request { return r }), true
	for i, h := range co.held {
		h.ended, h.free = true, answers[i].status() == wire.TxDone
		ok = ok && h.free
	}
	return answers, ok
}

// add takes the snapshot of a partition that the cut has locked, and reports success.
func (cuts *Cuts) add(id uint64, p int) bool {
	cuts.mu.Lock()
	defer cuts.mu.Unlock()
	c := cuts.unclaimed[id]
	if c == nil {
		if !cuts.host.Go(func() { cuts.expireCut(id) }) {
			return false
		}
		c = cuts.openCut()
		cuts.unclaimed[id] = c
	}
	sn, err := c.Set.Add(p)
	if err == nil {
		c.Snapshots[p] = sn
	}
	return err == nil
}

func (cuts *Cuts) expireCut(id uint64) {
	select {
	case <-time.After(claimTimeout):
	case <-cuts.host.Quit:
	}
	cuts.DiscardCut(id)
}

// ClaimCut returns this node's part of a cut, or nil if it has none. The caller closes it.
func (cuts *Cuts) ClaimCut(id uint64) *LocalCut {
	cuts.mu.Lock()
	defer cuts.mu.Unlock()
	c := cuts.unclaimed[id]
	delete(cuts.unclaimed, id)
	return c
}

// DiscardCut releases this node's part of a cut, unless it has been claimed.
func (cuts *Cuts) DiscardCut(id uint64) {
	if c := cuts.ClaimCut(id); c != nil {
		c.Close()
	}
}

// Cuts returns this node's parts of cuts.
func (m *Manager) Cuts() *Cuts { return m.calls.cuts }
