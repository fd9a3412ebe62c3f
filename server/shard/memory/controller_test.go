package memory

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/store"
)

const (
	maxMemory = 16 << 20
	maxWait   = time.Second
)

// node is a cluster of one node that leads one partition. It is also that partition and its queue.
type node struct {
	sync.Mutex
	waiting, applying int64 // guarded by the mutex
	beforeTx          int64 // likewise

	ks        *store.Keyspace
	c         *Controller
	topology  *cluster.Topology
	evictions chan *Eviction
	follows   atomic.Bool
	paused    atomic.Bool
	expires   atomic.Bool
	recovers  atomic.Bool
}

func (n *node) ID() cluster.NodeID                 { return "a" }
func (n *node) Topology() *cluster.Topology        { return n.topology }
func (n *node) Starting() bool                     { return n.recovers.Load() }
func (n *node) Recovering() bool                   { return n.recovers.Load() }
func (n *node) Applied(int) uint64                 { return 0 }
func (n *node) Cast(cluster.NodeID, uint8, []byte) {}
func (n *node) Partition(int) Partition            { return n }
func (n *node) EvictionPaused(int64, bool) bool    { return n.paused.Load() }
func (n *node) ExpiryFreesMemory(int64) bool       { return n.expires.Load() }
func (n *node) Flush()                             {}
func (n *node) Leads() bool                        { return !n.follows.Load() }
func (n *node) LockQueue() Queue                   { n.Lock(); return n }
func (n *node) CanEvict(int64) bool                { return true }
func (n *node) Evict(x *Eviction)                  { n.evictions <- x }
func (n *node) Pending(string) (int64, int64)      { return n.waiting, n.applying }
func (n *node) SizeBeforeTx() (int64, bool)        { return n.beforeTx, n.beforeTx > 0 }

func (n *node) setPending(waiting, applying int64) {
	n.Lock()
	defer n.Unlock()
	n.waiting, n.applying = waiting, applying
}

// store adds keys directly to the keyspace.
func (n *node) store(prefix string, bytes int) {
	db, value := n.ks.View(), make([]byte, 8<<10)
	db.LockAll()
	defer db.Unlock()
	db.Begin(nowMs(), false)
	for i := range bytes / len(value) {
		db.SetString(fmt.Append(nil, prefix, i), value, 0)
	}
}

// fill queues as many bytes as fit, apart from a margin that needs no eviction.
func (n *node) fill() {
	n.setPending(n.ks.Capacity()-n.ks.PartitionSize(0)-maxMemory/8, 0)
	n.c.Broadcast()
}

// withNode runs a test in virtual time on a node that stores a quarter of maxmemory.
func withNode(t *testing.T, policy string, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		ks, err := store.Open(store.Options{Partitions: 1, Seed: 7})
		if err != nil {
			t.Fatal(err)
		}
		defer ks.Close()
		if err := ks.SetPolicy(policy); err != nil {
			t.Fatal(err)
		}
		ks.SetMaxMemory(maxMemory)
		n := &node{ks: ks, evictions: make(chan *Eviction, maxEvictions), topology: &cluster.Topology{
			Nodes:      []cluster.NodeInfo{{ID: "a"}},
			Partitions: []cluster.Partition{{Leader: "a", Replicas: []cluster.Replica{{Node: "a"}}}},
		}}
		n.store("old", maxMemory/4)
		n.c = New(Options{Keyspace: ks, Host: n, Origin: 1, MaxWait: maxWait})
		n.c.Join(n)
		n.c.Start()
		n.c.Broadcast()
		var running sync.WaitGroup
		running.Go(n.c.Run)
		defer running.Wait()
		defer n.c.Close()
		test(t, n)
	})
}

// write records how its wait ends.
type write struct {
	need      budget.Write
	trimmed   atomic.Bool
	abandoned atomic.Bool
	resumed   chan Verdict
}

func (w *write) Trim(Plan) budget.Write { w.trimmed.Store(true); return w.need }
func (w *write) Resume(v Verdict)       { w.resumed <- v }
func (w *write) Protected() bool        { return false }
func (w *write) Abandon()               { w.abandoned.Store(true) }

// hold submits a write that must wait, and lets the controller react to it.
func (n *node) hold(t *testing.T, bytes int64) *write {
	t.Helper()
	w := &write{need: budget.Write{Bytes: bytes}, resumed: make(chan Verdict, 1)}
	if n.c.Account(0).Admit(w, w.need) {
		t.Fatalf("a write of %d bytes was admitted immediately", bytes)
	}
	synctest.Sleep(2 * pollInterval)
	return w
}

const largeWrite = maxMemory * 3 / 16 // does not fit after fill

func TestAdmissionDoesNotAllocate(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		w := new(write)
		for _, bytes := range []int64{100, maxCredit + 1} { // with and without credit
			if got := testing.AllocsPerRun(5, func() {
				if !n.c.Account(0).Admit(w, budget.Write{Bytes: bytes}) {
					t.Errorf("a write of %d bytes waits", bytes)
				}
			}); got != 0 {
				t.Errorf("%v allocations for a write of %d bytes", got, bytes)
			}
		}
	})
}

func TestUnreplayedLogIsExpectedToFillTheNode(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		for _, c := range []struct {
			recovers, follows bool
			backlog           int64
		}{{true, true, maxMemory}, {true, false, 0}, {false, true, 0}} {
			n.recovers.Store(c.recovers)
			n.follows.Store(c.follows)
			n.c.Broadcast()
			synctest.Wait()
			if got := n.c.Backlog(); got != c.backlog || len(n.evictions) > 0 {
				t.Errorf("%+v: backlog of %d bytes, %d evictions", c, got, len(n.evictions))
			}
		}
	})
}

func TestLoadBuffersCauseEvictionsOnlyIfTheyPersist(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		evicts := func() bool {
			n.c.Broadcast()
			synctest.Wait()
			return len(n.evictions) > 0
		}
		n.ks.SetCompression(store.CompressionOn, nowMs())
		n.recovers.Store(true)
		n.ks.Charge(reserve.Clients, -n.ks.Over()-maxMemory/64) // leaves less than the margin
		if evicts() {
			t.Fatal("a loading node evicts for its buffers")
		}
		if n.recovers.Store(false); evicts() {
			t.Fatal("a node evicts before its Go heap could shrink")
		}
		if time.Sleep(loadBufferLifetime * time.Millisecond); !evicts() {
			t.Error("the margin is not restored after loading")
		}
	})
}

func TestCreditExpiresWithTheNextMeasurement(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		a := n.c.Account(0)
		if !a.Admit(new(write), budget.Write{Bytes: 1}) || !a.spendCredit(1) {
			t.Fatal("an admitted write left no credit")
		}
		if n.c.Broadcast(); a.spendCredit(1) {
			t.Error("the credit outlived a measurement")
		}
	})
}

func TestWaitingWriteIsAdmittedOnceVictimsAreChosen(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		n.fill()
		w := n.hold(t, largeWrite)
		if len(n.evictions) != 1 || len(w.resumed) != 0 {
			t.Fatalf("%d evictions and %d verdicts, want 1 and 0", len(n.evictions), len(w.resumed))
		}
		n.setPending(0, 0)
		(<-n.evictions).Chosen(largeWrite)
		if v := <-w.resumed; v.Refused || v.Admitted.Bytes != largeWrite {
			t.Errorf("verdict = %+v", v)
		}
	})
}

func TestWriteIsRefusedAfterMaxWait(t *testing.T) {
	for paused, want := range map[bool]time.Duration{false: maxWait, true: slowEvictionFactor * maxWait} {
		withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
			n.paused.Store(paused)
			n.fill()
			start := time.Now()
			v := <-n.hold(t, largeWrite).resumed
			if waited := time.Since(start); !v.Refused || waited < want || waited > want+2*pollInterval {
				t.Errorf("paused %v: verdict = %+v after %s", paused, v, waited)
			}
			if paused && len(n.evictions) != 0 {
				t.Error("an eviction began during the pause")
			}
		})
	}
}

func TestSmallWriteOutwaitsSlowEvictions(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		n.setPending(maxMemory, 0)
		n.c.Broadcast()
		w := n.hold(t, reserve.InFlight.Min())
		time.Sleep(2 * maxWait)
		n.setPending(0, 0)
		if v := <-w.resumed; v.Refused {
			t.Error("the write was refused although keys were evictable")
		}
	})
}

func TestExpiryDelaysAnEvictionForAQuarterOfMaxWait(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		n.expires.Store(true)
		n.fill()
		start := time.Now()
		w := n.hold(t, largeWrite)
		select {
		case <-n.evictions:
			if waited := time.Since(start); waited < maxWait/4 || waited > maxWait/4+2*pollInterval {
				t.Errorf("the eviction began after %s, want %s", waited, maxWait/4)
			}
		case v := <-w.resumed:
			t.Errorf("verdict = %+v without an eviction", v)
		}
	})
}

func TestExpiryDoesNotDelayEvictionsForAQuota(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		n.expires.Store(true)
		db := n.ks.View()
		db.LockAll()
		db.SetPrefix(store.Prefix{Name: "p:", Quota: 1 << 20, Policy: "allkeys-lru"})
		db.Unlock()
		n.store("p:", 1<<20)
		n.c.Broadcast()
		synctest.Sleep(2 * pollInterval)
		if len(n.evictions) == 0 || (<-n.evictions).Prefix != "p:" {
			t.Error("the prefix does not evict")
		}
	})
}

func TestWriteThatCannotFitIsTrimmedAndRefusedImmediately(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		w := n.hold(t, maxMemory)
		if len(w.resumed) != 1 || !(<-w.resumed).Refused || !w.trimmed.Load() || len(n.evictions) != 0 {
			t.Errorf("trimmed: %v, evictions: %d; want a refusal without evictions", w.trimmed.Load(), len(n.evictions))
		}
	})
}

func TestWaitEndsOnCancelStepDownAndClose(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		a := n.c.Account(0)
		n.fill()
		canceled, moved := n.hold(t, largeWrite), n.hold(t, largeWrite)
		if !a.Cancel(canceled) || a.Cancel(canceled) {
			t.Error("Cancel must succeed exactly once")
		}
		n.follows.Store(true)
		if v := <-moved.resumed; v.Refused || v.Admitted.Bytes != 0 {
			t.Errorf("verdict after stepping down = %+v", v)
		}
		synctest.Wait()
		n.follows.Store(false)
		n.fill()
		last := n.hold(t, largeWrite)
		n.c.Close()
		synctest.Wait()
		if !last.abandoned.Load() || canceled.abandoned.Load() || len(canceled.resumed) != 0 {
			t.Error("Close must abandon exactly the waiting write")
		}
		if !a.Admit(last, last.need) {
			t.Error("a write waits after Close")
		}
	})
}

func TestPartitionGivesUpItsTurnAfterAStalledOrFailedEviction(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		a, now := n.c.Account(0), nowMs()
		x := a.BeginEviction(1, "")
		if a.cannotEvict(now+evictionTimeout) || !a.cannotEvict(now+evictionTimeout+1) {
			t.Error("the turn must end after evictionTimeout")
		}
		x.Chosen(1)
		x.End(errors.New("not logged"))
		if !a.cannotEvict(now+evictionBackoff-1) || a.cannotEvict(now+evictionBackoff) {
			t.Error("the turn must return after evictionBackoff")
		}
	})
}

func TestEntryBeingAppliedIsCountedOnce(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		size := func() (bytes int64) {
			n.c.Broadcast()
			n.c.Inspect(func(Plan) { bytes = n.c.Account(0).usage[0].Size() })
			return bytes
		}
		n.setPending(2<<20, 0)
		want := size()
		n.setPending(0, 2<<20)
		n.store("new", 1<<20)
		if got := size(); got != want {
			t.Errorf("size = %d halfway through the entry, want %d", got, want)
		}
	})
}

func TestAnyFullMeasuresAgainBeforeRefusing(t *testing.T) {
	withNode(t, "noeviction", func(t *testing.T, n *node) {
		n.ks.SetMaxMemory(maxMemory / 8)
		if n.c.Broadcast(); !n.c.AnyFull() {
			t.Error("a node above maxmemory is not full")
		}
		if n.ks.SetMaxMemory(maxMemory); n.c.AnyFull() {
			t.Error("the node is still full after maxmemory was raised")
		}
	})
}

func TestWriteWaitsForASnapshotThatHoldsItsMemory(t *testing.T) {
	for _, ends := range []bool{true, false} {
		withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
			n.ks.Charge(reserve.Snapshots, maxMemory)
			n.c.Broadcast()
			w := n.hold(t, 100)
			if len(w.resumed) > 0 {
				t.Fatalf("the write did not wait: %+v", <-w.resumed)
			}
			if ends {
				n.ks.Charge(reserve.Snapshots, -maxMemory)
			}
			if v := <-w.resumed; v.Refused == ends {
				t.Errorf("the snapshot has ended: %v, verdict = %+v", ends, v)
			}
		})
	}
}

func TestLargeWriteOutwaitsOnlyABriefReservation(t *testing.T) {
	for _, ends := range []bool{true, false} {
		withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
			const limit = 8 * maxMemory // a smaller node has almost no floor
			n.ks.SetMaxMemory(limit)
			n.ks.Charge(reserve.Requests, limit)
			n.c.Broadcast()
			w := n.hold(t, 2*reserve.Slack)
			if len(w.resumed) > 0 {
				t.Fatalf("the write did not wait: %+v", <-w.resumed)
			}
			if ends {
				n.ks.Charge(reserve.Requests, -limit)
			}
			if v := <-w.resumed; v.Refused == ends {
				t.Errorf("the reservation has ended: %v, verdict = %+v", ends, v)
			}
		})
	}
}

func TestUncommittedDeletionsCountAsCapacityAfterALossOfLeadership(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		const deleted = 1 << 20
		n.follows.Store(true)
		n.c.mu.Lock()
		defer n.c.mu.Unlock()
		before := n.c.measure(false).Capacity
		n.Lock()
		n.beforeTx = n.ks.PartitionSize(0) + deleted
		n.Unlock()
		if got := n.c.measure(false).Capacity - before; got != deleted {
			t.Errorf("the capacity grew by %d bytes, want %d", got, deleted)
		}
	})
}

func TestReportOfAnotherLayoutIsIgnored(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		current := n.c.o.ReportKind
		for _, kind := range []uint8{current + 1, current} {
			n.c.mu.Lock()
			peer := cluster.NodeID(fmt.Sprint("peer", kind))
			n.topology.Nodes = append(n.topology.Nodes, cluster.NodeInfo{ID: peer})
			report := n.c.planner.Reports(true)[0].Body
			n.c.mu.Unlock()

			n.c.ServeReport(kind, peer, report)
			n.c.mu.Lock()
			if isNews, err := n.c.planner.Receive(peer, report, nowMs()); err != nil || isNews != (kind != current) {
				t.Errorf("a report of kind %d was ignored: %v, %v", kind, isNews, err)
			}
			n.c.mu.Unlock()
		}
	})
}
