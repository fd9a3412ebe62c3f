package cluster_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

// This file has the cluster and the clients of the simulations in cache_simulation_test.go.

const (
	resyncTime  = 2 * time.Minute // of each partition
	cleanupTime = 3 * time.Second // the longest that a partition needs
	clientEvery = 400 * time.Millisecond
	simLogBytes = 1 << 20
)

// cacheWorld is a cacheCluster whose nodes each have a client. The clients check all that they read.
type cacheWorld struct {
	*cacheCluster
	rand      *rand.Rand
	padding   atomic.Int64 // bytes per write; with many, the log moves on while a replica is away
	processes map[cluster.NodeID]*process
	clients   sync.WaitGroup
	filled    atomic.Bool // the setup is over, so clients run and resyncs are slow

	mu      sync.Mutex         // guards the fields below
	newest  map[int]version    // by partition: the newest that was acknowledged or read
	cleaned map[int]int        // by partition: State.CacheResets at its last cleanup
	orders  map[int][]takeOver // by partition: the takeovers that a controller could have ordered
}

// version is the value of a partition's key. Each write overwrites it, and an emptied partition has deleted it.
type version struct {
	epoch  uint64
	writes int
}

func (v version) before(other version) bool {
	return v.epoch < other.epoch || v.epoch == other.epoch && v.writes < other.writes
}

type takeOver struct {
	survivor *nodetest.Peer
	order    wire.Order
}

// newCacheWorld starts a cluster with a page in each cache partition.
func newCacheWorld(t *testing.T, seed uint64, nodes int, split bool) *cacheWorld {
	w := &cacheWorld{
		cacheCluster: &cacheCluster{T: t, net: nodetest.Network(t)}, rand: rand.New(rand.NewPCG(seed, 0)),
		processes: map[cluster.NodeID]*process{}, newest: map[int]version{}, cleaned: map[int]int{}, orders: map[int][]takeOver{},
	}
	t.Cleanup(w.clients.Wait)
	w.form("abcdefghijkl"[:nodes], func(o *cluster.Options) { o.LogBytes, o.LogFS, o.KeepQuorum = simLogBytes, simdisk.New(), true }, w.start)

	// The log must lose its first entries, or a new replica would need no snapshot.
	for range 4 {
		w.awaitWrite(cachePartition, simLogBytes/16)
	}
	if split {
		w.split()
	}

	time.Sleep(3*time.Second + w.upTo(time.Second)) // a new follower's election timeout is random
	w.filled.Store(true)
	return w
}

func (w *cacheWorld) logf(format string, args ...any) {
	w.Helper()
	w.Logf("%s %s", time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}

func (w *cacheWorld) upTo(limit time.Duration) time.Duration {
	return time.Duration(w.rand.Int64N(int64(limit)))
}

func (w *cacheWorld) partitions() []int {
	return slices.Collect(w.nodes[0].Meta().Layout().Cache().All())
}

// start starts a node and its client.
func (w *cacheWorld) start(t *testing.T, o cluster.Options) (n *nodetest.Peer) {
	w.processes[o.NodeID] = &process{}
	sim.RunIn(w.processes[o.NodeID], func() {
		n = nodetest.StartWrapped(t, o, func(toy *nodetest.Toy) cluster.Machine { return &slowMachine{Toy: toy, w: w} })
		w.clients.Go(func() { w.runClient(n) })
	})
	return n
}

// runClient reads and overwrites the key of each partition that its node leads.
func (w *cacheWorld) runClient(n *nodetest.Peer) {
	for ; n.Proc.Context().Err() == nil; n.Proc.SleepOrStop(clientEvery) {
		if !w.filled.Load() || n.Meta().Cache.First == 0 {
			continue
		}

		leaderless := false
		for p := range n.Meta().Layout().Cache().All() {
			if n.Readable(p) {
				w.read(n, p)
				w.write(n, p, int(w.padding.Load()), func(error) {})
			}
			leaderless = leaderless || n.Replicas.Hosts(p) && n.Topology().Partitions[p].Leader != n.ID()
		}
		if leaderless {
			w.noteTakeOvers(n)
		}
	}
}

// read checks that a node serves nothing older than a version that was acknowledged or read before.
func (w *cacheWorld) read(n *nodetest.Peer, p int) {
	w.mu.Lock()
	floor := w.newest[p]
	w.mu.Unlock()

	got := version{n.Epoch(p), n.Toy.Get(p, "key")}
	if n.Readable(p) && n.LeaseHolds(p) && n.Epoch(p) == got.epoch {
		w.checkRead(n, p, got, floor)
		return
	}

	// A barrier's callback must not wait for the machine.
	n.Barrier(p, func(err error) {
		if err == nil {
			w.clients.Go(func() {
				if got.writes = n.Toy.Get(p, "key"); n.Readable(p) && n.Epoch(p) == got.epoch {
					w.checkRead(n, p, got, floor)
				}
			})
		}
	})
}

func (w *cacheWorld) checkRead(n *nodetest.Peer, p int, got, floor version) {
	if got.before(floor) {
		w.Errorf("%s node %s serves %+v in partition %d after %+v", time.Now().Format("04:05.000"), n.ID(), got, p, floor)
	}
	if floor.epoch != 0 && got.epoch > floor.epoch {
		w.checkCleaned(n.Meta(), p)
	}
	w.noteVersion(p, got)
}

func (w *cacheWorld) write(n *nodetest.Peer, p, padding int, done func(error)) {
	epoch, before := n.Epoch(p), n.Toy.Get(p, "key")
	entry := fmt.Appendf(make([]byte, padding), "key\x00%s%d", n.ID(), rand.Uint64())

	n.Propose(p, entry, func(err error) {
		if err == nil {
			w.noteVersion(p, version{epoch, before + 1})
		}
		done(err)
	})
}

// awaitWrite returns when a partition has acknowledged a write.
func (w *cacheWorld) awaitWrite(p, padding int) {
	acknowledged := make(chan error)
	w.write(w.holders(p)[0], p, padding, func(err error) { go func() { acknowledged <- err }() })
	if err := <-acknowledged; err != nil {
		w.Fatal(err)
	}
}

func (w *cacheWorld) noteVersion(p int, v version) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.newest[p].before(v) {
		w.newest[p] = v
	}
}

// checkCleaned is called when a partition serves in a new epoch. All that were never emptied must have cleaned up.
func (w *cacheWorld) checkCleaned(s *meta.State, founded int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, part := range s.All() {
		if part.Cache && part.ResetAt == 0 && !s.CacheClosed() && w.cleaned[p] != s.CacheResets {
			w.Errorf("partition %d serves again, but partition %d has not cleaned up", founded, p)
		}
	}
}

// noteTakeOvers records the orders that a controller could base on a node's report.
func (w *cacheWorld) noteTakeOvers(n *nodetest.Peer) {
	report, _ := n.Replicas.Report()
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, r := range report.LogEnds {
		part := n.Meta().Partition(r.Partition)
		for _, peer := range part.VotersExcept(r.Generation) {
			if part.Cache && slices.Contains(r.Voters, r.Generation) && slices.Contains(r.Voters, peer.Generation) {
				peer.Kept = true
				order := wire.Order{Action: placement.TakeOver, Partition: r.Partition, Epoch: r.Epoch, Replica: peer, Survivors: part.VotersExcept(peer.Generation), End: r.LogEnd}
				w.orders[r.Partition] = append(w.orders[r.Partition], takeOver{n, order})
			}
		}
	}
}

// deliverLateOrders checks that no takeover of the past demotes a replica that votes now.
func (w *cacheWorld) deliverLateOrders() {
	for _, p := range w.partitions() {
		w.mu.Lock()
		late := w.orders[p]
		w.mu.Unlock()

		for _, x := range late {
			votes := func(generation uint64) bool {
				return slices.ContainsFunc(x.survivor.Meta().Partition(p).Replicas, func(r meta.Replica) bool { return r.Generation == generation && r.Role == meta.Voter })
			}
			if !slices.Contains(w.nodes, x.survivor) || !votes(x.order.Replica.Generation) || !votes(x.order.End.Generation) {
				continue
			}
			x.survivor.Replicas.Execute(x.order, func(err error) {
				if err == nil {
					w.Errorf("node %s has accepted the late order %+v", x.survivor.ID(), x.order)
				}
			})
		}
	}
}

// process is a sim.Process that can be suspended.
type process struct{ resumeAt atomic.Int64 }

func (p *process) Wake() {
	for time.Now().UnixNano() < p.resumeAt.Load() {
		time.Sleep(time.Until(time.Unix(0, p.resumeAt.Load())))
	}
}

func (*process) DiskOp(_, _ string) error { return nil }

// slowMachine is a Toy that stands for gigabytes of keys. It ignores the zeros at the start of an entry.
type slowMachine struct {
	*nodetest.Toy
	w         *cacheWorld
	cleanedAt sync.Map // [2]int{partition, State.CacheResets}: time.Time
}

func (m *slowMachine) Apply(p int, index, term uint64, entry []byte) {
	m.Toy.Apply(p, index, term, bytes.TrimLeft(entry, "\x00"))
}

func (m *slowMachine) Snapshot(p int) (cluster.Snapshot, error) {
	s, err := m.Toy.Snapshot(p)
	if p >= cachePartition && m.w.filled.Load() {
		s = slowSnapshot{s}
	}
	return s, err
}

// Restore replaces the keys only when the whole snapshot has arrived.
func (m *slowMachine) Restore(p int, r io.Reader) error {
	snapshot, err := io.ReadAll(io.LimitReader(r, 1<<18))
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	if err != nil {
		return err
	}
	return m.Toy.Restore(p, bytes.NewReader(snapshot))
}

func (*slowMachine) RecordDatabases(int) []int { return nil }

func (*slowMachine) Abandon(int, *meta.State) func(*meta.State) { return nil }

// CleanUp takes a time that differs between partitions.
func (m *slowMachine) CleanUp(p int, s *meta.State) (done, lost bool) {
	at, _ := m.cleanedAt.LoadOrStore([2]int{p, s.CacheResets}, time.Now().Add(cleanupTime*time.Duration(p%4)/3))
	if time.Now().Before(at.(time.Time)) {
		return false, false
	}

	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.w.cleaned[p] = max(m.w.cleaned[p], s.CacheResets)
	return true, false
}

// slowSnapshot appends zeros for resyncTime, often enough to keep its stream alive.
type slowSnapshot struct{ cluster.Snapshot }

var ballast [256 << 10]byte

func (s slowSnapshot) WriteTo(w io.Writer) (int64, error) {
	const every = 4 * time.Second
	n, err := s.Snapshot.WriteTo(w)
	for left := resyncTime; left > 0 && err == nil; left -= every {
		time.Sleep(every)
		_, err = w.Write(ballast[:])
		n += int64(len(ballast))
	}
	return n, err
}
