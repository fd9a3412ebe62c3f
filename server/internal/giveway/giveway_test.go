package giveway

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/store"
)

type fakeNode struct {
	*Guard
	measured budget.Pressure
	conns    []*fakeConn
	feeds    int64
	fixed    int64
	applied  Restrictions
	output   strings.Builder
}

type fakeConn struct {
	Client
	closed  bool
	garbage int64 // what a collection frees after the close
}

func (c *fakeConn) Evict()       { c.closed = true }
func (c *fakeConn) Addr() string { return "client" }

func (n *fakeNode) Pressure() budget.Pressure  { return n.measured }
func (n *fakeNode) Accounts() reserve.Balances { return reserve.Balances{reserve.Heap: 1} }
func (n *fakeNode) FixedBytes() int64          { return n.fixed }
func (n *fakeNode) Squeeze(int64)              {}
func (n *fakeNode) Restrict(r Restrictions)    { n.applied = r }

// Collect takes the memory of closed clients out of the shortage, if a test has asked for that.
func (n *fakeNode) Collect() {
	for _, c := range n.conns {
		if c.closed {
			n.measured.Shortage, c.garbage = max(n.measured.Shortage-c.garbage, 0), 0
		}
	}
}

func (n *fakeNode) closed() (count int) {
	open, _ := n.Clients()
	return len(n.conns) - len(open)
}

func (n *fakeNode) ShedFeeds(int64) (freed int64) {
	freed, n.feeds = n.feeds, 0
	return freed
}

func (n *fakeNode) Clients() (open []Client, _ int64) {
	for _, c := range n.conns {
		if !c.closed {
			open = append(open, c.Client)
		}
	}
	return open, 0
}

func (n *fakeNode) connect(count int, like Client) (last *fakeConn) {
	for range count {
		last = &fakeConn{Client: like}
		last.Conn, n.conns = last, append(n.conns, last)
	}
	return last
}

func (n *fakeNode) runFor(d time.Duration) {
	for range d / Interval {
		n.Run(time.Now())
		time.Sleep(Interval)
	}
}

// write sets 4 MB of keys, and returns their database.
func (n *fakeNode) write() *store.DB {
	db := n.ks.View()
	db.Begin(1, false)
	for i := range 1000 {
		db.SetString(fmt.Append(nil, i), make([]byte, 4000), 0)
	}
	return db
}

// withBlockedNode runs a test on a node whose writes are blocked, and that has an open snapshot.
func withBlockedNode(t *testing.T, test func(*testing.T, *fakeNode, *store.Snapshot)) {
	synctest.Test(t, func(t *testing.T) {
		ks, err := store.Open(store.Options{Stripes: 1, Databases: 1, MaxMemory: 256 << 20, Policy: "allkeys-lru"})
		if err != nil {
			t.Fatal(err)
		}
		defer ks.Close()
		ks.SetFloor(func(limit int64) int64 { return reserve.Floor(limit, true) })
		n := &fakeNode{measured: budget.Pressure{Shortage: 5 << 20, Blocked: true, Outlier: true}}
		n.Guard = New(n, ks, slog.New(slog.NewTextHandler(&n.output, nil)))
		n.write()
		sn, err := ks.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		defer sn.Close()
		test(t, n, sn)
	})
}

func TestStepsAreTakenInOrderAndLoggedWithTheirCause(t *testing.T) {
	withBlockedNode(t, func(t *testing.T, n *fakeNode, sn *store.Snapshot) {
		n.write().FlushAll(true)
		n.feeds = 4 << 20
		small := n.connect(100, Client{Bytes: 1000})
		n.connect(12, Client{Bytes: 1 << 20})
		n.runFor(2*reliefDelay + time.Second)
		steps := "(?s)garbage.*aborting snapshots.*change feed.*largest clients.*leadership.*giving up the replicas"
		log := n.output.String()
		if !regexp.MustCompile(steps).MatchString(log) || strings.Count(log, "cause=heap") != strings.Count(log, "\n") {
			t.Errorf("log:\n%s", log)
		}
		if held := n.ks.ChargedTo(reserve.Snapshots); held != 0 || small.closed || n.applied.Relief != placement.ShedReplicas {
			t.Errorf("the snapshot holds %d bytes, a small client is closed: %t, restrictions: %+v", held, small.closed, n.applied)
		}
		n.measured = budget.Pressure{}
		if n.runFor(2 * refusalTime); n.applied != (Restrictions{}) {
			t.Errorf("after the shortage: %+v", n.applied)
		}
	})
}

func TestSnapshotIsAbortedOnlyAfterALongStall(t *testing.T) {
	withBlockedNode(t, func(t *testing.T, n *fakeNode, sn *store.Snapshot) {
		n.write()
		for range 20 {
			n.runFor(sn.StallTimeout() / 2)
			if _, err := sn.Watch(io.Discard).Write(make([]byte, 1<<20)); err != nil || n.applied.Relief != placement.NoRelief {
				t.Fatalf("after a brief stall: %v, %+v", err, n.applied)
			}
		}
		if n.runFor(2 * sn.StallTimeout()); !errors.Is(sn.Err(), store.ErrNoRoom) || sn.Copies() != 0 {
			t.Errorf("after a long stall: %v, with %d bytes of copies", sn.Err(), sn.Copies())
		}
	})
}

func TestLargestRequestIsNotClosed(t *testing.T) {
	withBlockedNode(t, func(t *testing.T, n *fakeNode, _ *store.Snapshot) {
		second, first := n.connect(1, Client{Bytes: 20 << 20, Request: 20 << 20}), n.connect(1, Client{Bytes: 30 << 20, Request: 30 << 20})
		if n.runFor(time.Second); first.closed || !second.closed || n.ks.Exemption() != 30<<20 {
			t.Errorf("closed: %t and %t, exempt: %d bytes", first.closed, second.closed, n.ks.Exemption())
		}
	})
}

func TestFollowerClosesOnlyLargeWaitsForItsLeader(t *testing.T) {
	withBlockedNode(t, func(t *testing.T, n *fakeNode, _ *store.Snapshot) {
		n.measured = budget.Pressure{LeaderShortage: 64 << 20}
		reader, worker := n.connect(20, Client{Bytes: 1 << 20}), n.connect(5000, Client{Bytes: 1000, Waits: 1000})
		large := n.connect(10, Client{Bytes: 100 << 10, Waits: 100 << 10})
		if n.runFor(time.Second); reader.closed || worker.closed || !large.closed || n.applied != (Restrictions{SmallTables: true}) {
			t.Errorf("closed: %t, %t and %t, restrictions: %+v", reader.closed, worker.closed, large.closed, n.applied)
		}
	})
}

func TestIdleClientsLowerTheFloorAndAreNotClosed(t *testing.T) {
	withBlockedNode(t, func(t *testing.T, n *fakeNode, _ *store.Snapshot) {
		const fixed, wait = 7 << 10, 2 << 10
		floor := n.ks.Floor()
		n.connect(2000, Client{})
		n.connect(4000, Client{Bytes: wait + 100, Request: 100, Tables: wait, Waits: wait})
		n.fixed = 6000 * fixed
		n.runFor(time.Second)
		if lowered := floor - n.ks.Floor(); n.closed() > 0 || lowered < n.fixed+4000*wait {
			t.Errorf("%d clients were closed, and the floor fell by %d bytes", n.closed(), lowered)
		}

		n.measured, n.conns, n.fixed = budget.Pressure{}, nil, 100*fixed
		n.runFor(2 * recountInterval)
		if n.ks.Floor() != floor {
			t.Errorf("with few clients, the floor is %d instead of %d", n.ks.Floor(), floor)
		}
	})
}

func TestOnlyTheClientsThatAShortageNeedsAreClosed(t *testing.T) {
	withBlockedNode(t, func(t *testing.T, n *fakeNode, _ *store.Snapshot) {
		const size = 64 << 10
		want := int(n.measured.Shortage / size)
		for range 1000 {
			n.connect(1, Client{Bytes: size}).garbage = size
		}
		n.runFor(3 * time.Second)
		if n.closed() != want {
			t.Errorf("%d clients were closed, want %d", n.closed(), want)
		}
	})
}

func TestFollowerLetsItsLeaderCollectBeforeItClosesMoreWaits(t *testing.T) {
	withBlockedNode(t, func(t *testing.T, n *fakeNode, _ *store.Snapshot) {
		const size, want = 64 << 10, 10
		n.measured = budget.Pressure{LeaderShortage: reserve.WriteWindow.Of(n.ks.MaxMemory()) + want*waitCopies*size}
		n.connect(1000, Client{Bytes: size, Tables: size, Waits: size})
		n.runFor(leaderCollectTime - Interval)
		if n.closed() != want {
			t.Errorf("%d clients were closed, want %d", n.closed(), want)
		}

		n.runFor(leaderCollectTime)
		if n.closed() != 2*want {
			t.Errorf("%d clients were closed for a lasting shortage, want %d", n.closed(), 2*want)
		}
	})
}
