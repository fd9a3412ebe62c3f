package shard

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

// A cut is a snapshot of all partitions at one point in time. It is taken by a read-only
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
func (l *Log) openCut() *LocalCut {
	c := &LocalCut{Set: l.host.Keyspace.NewSnapshotSet(), Snapshots: map[int]*store.Snapshot{}, Time: l.host.Clock.Millis()}
	c.stopPacing = l.host.Keyspace.Pacer().Add(reserve.Reader{
		Copies: func() int64 {
			if c.Set.Aborted() {
				return 0 // evictions add no more copies
			}
			return c.Set.Copies()
		},
		Limit:   func() int64 { return reserve.BackupCopies.Of(l.host.Keyspace.MaxMemory()) },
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

// localCuts holds this node's parts of cuts.
type localCuts struct {
	mu        sync.Mutex           // held while locking a stripe
	unclaimed map[uint64]*LocalCut // guarded by mu; by ID
}

// Cut takes a cut and returns the nodes that hold its parts. This node must lead partition 0, and
// all members must support meta.FeatureRelease6. Each attempt needs a new id.
func (l *Log) Cut(id uint64) ([]cluster.NodeID, error) {
	t := &engine.Batch{DB: l.host.Keyspace.View(), Now: l.host.Clock.Millis(), MayRunLong: true, Out: new(protocol.Writer)}
	x := &exclusiveRun{batch: t, single: true}
	co := l.coordinate(x, 0, nil)
	x.coordinator = co
	var nodes []cluster.NodeID
	t.Body = func(*engine.Tx) {
		if nodes = co.cut(id); nodes == nil {
			co.err = host.ErrNotLogged
		}
	}
	err := host.ErrNotLogged
	if co.probe() {
		err = l.takeTurn(0, x)
	}
	if co.conclude(err) != nil || nodes == nil {
		return nil, errCutFailed
	}
	slices.Sort(nodes)
	return slices.Compact(nodes), nil
}

// probe locks and unlocks each partition independently, and reports whether all responded. It
// keeps a cut from holding the healthy partitions while it waits for an unavailable one.
func (co *coordinator) probe() bool {
	_, ok := co.log.askOthers(func(p int) []byte { return co.joinText(wire.TxJoin|wire.TxPrepare, p, 0, nil, nil) })
	co.giveBack() // continues under a new transaction ID
	return ok
}

// cut locks the other partitions and has all leaders take their snapshots. It returns the
// leaders, or nil if it fails.
func (co *coordinator) cut(id uint64) []cluster.NodeID {
	l := co.log
	for p := 1; p < l.host.Layout().Count(); p++ {
		co.others, co.guards = append(co.others, p), append(co.guards, nil)
	}
	if !co.tryAll() && (co.failed() || !co.lock()) {
		return nil
	}
	if !l.addToCut(id, 0) {
		return nil
	}
	var answers [][]byte
	ok, call := false, wire.TxCall{Flags: wire.CallCut, Client: id, Args: [][]byte{nil}}
	open := co.turn.yield(func() {
		answers, ok = l.askOthers(func(p int) []byte { return call.Append(wire.TxHead(wire.TxCalls|wire.TxPrepare, co.id, p)) })
	})
	if !open {
		co.lose()
	}
	if !open || !ok {
		return nil
	}
	for _, h := range co.held { // each has confirmed its lease and unlocked
		h.ended, h.free = true, true
	}
	nodes := []cluster.NodeID{l.host.Cluster.ID()}
	for _, answer := range answers {
		nodes = append(nodes, cluster.NodeID(answer[2:])) // after the status and the prepared flag
	}
	return nodes
}

// askOthers sends a transaction message to every partition except 0, in parallel. It reports
// whether all replied with wire.TxDone.
func (l *Log) askOthers(message func(p int) []byte) (answers [][]byte, ok bool) {
	answers = make([][]byte, l.host.Layout().Count()-1)
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i], _ = l.askTx(i+1, message(i+1)) }) // no answer after an error
	}
	all.Wait()
	return answers, !slices.ContainsFunc(answers, func(b []byte) bool { return len(b) < 2 || wire.TxStatus(b[0]) != wire.TxDone })
}

// addToCut takes the snapshot of a partition that the cut has locked, and reports success.
func (l *Log) addToCut(id uint64, p int) bool {
	l.cuts.mu.Lock()
	defer l.cuts.mu.Unlock()
	c := l.cuts.unclaimed[id]
	if c == nil {
		if !l.host.Go(func() { l.expireCut(id) }) {
			return false
		}
		if l.cuts.unclaimed == nil {
			l.cuts.unclaimed = map[uint64]*LocalCut{}
		}
		c = l.openCut()
		l.cuts.unclaimed[id] = c
	}
	sn, err := c.Set.Add(p)
	if err == nil {
		c.Snapshots[p] = sn
	}
	return err == nil
}

func (l *Log) expireCut(id uint64) {
	select {
	case <-time.After(claimTimeout):
	case <-l.host.Quit:
	}
	l.DiscardCut(id)
}

// ClaimCut returns this node's part of a cut, or nil if it has none. The caller closes it.
func (l *Log) ClaimCut(id uint64) *LocalCut {
	l.cuts.mu.Lock()
	defer l.cuts.mu.Unlock()
	c := l.cuts.unclaimed[id]
	delete(l.cuts.unclaimed, id)
	return c
}

// DiscardCut releases this node's part of a cut, unless it has been claimed.
func (l *Log) DiscardCut(id uint64) {
	if c := l.ClaimCut(id); c != nil {
		c.Close()
	}
}
