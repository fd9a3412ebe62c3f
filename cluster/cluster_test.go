package cluster

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestThreeNodesFormByJoin(t *testing.T) {
	t.Parallel()
	a := start(t, Options{NodeID: "a", Dir: t.TempDir()})
	eventually(t, 5*time.Second, "one node", formed(1, a))
	add(t, []*peer{a}, 3, "x")
	b := start(t, Options{NodeID: "b", Dir: t.TempDir(), Join: []string{a.Addr()}})
	c := start(t, Options{NodeID: "c", Dir: t.TempDir(), Join: []string{a.Addr()}})
	all := []*peer{a, b, c}
	eventually(t, 20*time.Second, "three nodes", formed(3, all...))
	add(t, all, 3, "x")
	if got := read(t, all, 3, "x"); got != 2 {
		t.Errorf("x is %d after two increments", got)
	}
	for p := range 16 {
		add(t, all, p, "y")
		if got := read(t, all, p, "y"); got != 1 {
			t.Errorf("partition %d: y is %d", p, got)
		}
	}
	if got, err := call(a, "c", "hello"); err != nil || got != "a says hello" {
		t.Errorf("call: %q, %v", got, err)
	}
}

func TestThreeNodesFormWithoutAFirst(t *testing.T) {
	virtual(t, func(t *testing.T) {
		net := network(t)
		list := []string{net.Addr("c"), net.Addr("a"), net.Addr("b")}
		var all []*peer
		for i, id := range []string{"c", "a", "b"} {
			all = append(all, start(t, Options{NodeID: id, Dir: t.TempDir(), Join: list, BootstrapExpect: 3}))
			if i == 1 {
				time.Sleep(10 * time.Second)
				if all[0].Meta().Born() {
					t.Fatal("two of three expected nodes formed a cluster")
				}
			}
		}
		eventually(t, 20*time.Second, "three nodes", formed(3, all...))
		for _, n := range all {
			if n.Topology().ClusterID != all[0].Topology().ClusterID {
				t.Error("two clusters")
			}
		}
		for p, part := range all[0].Meta().Partitions {
			if part.Epoch != 1 || part.Replicas[0].Generation > 48 {
				t.Errorf("partition %d was moved though all nodes were there at birth: %+v", p, part.Replicas)
			}
		}
	})
}

// fast are options with which silence is noticed in seconds.
func fast(o Options) Options {
	o.Heartbeat = 150 * time.Millisecond
	if o.DeadAfter == 0 {
		o.DeadAfter = 4 * time.Second
	}
	return o
}

// trio starts three nodes that form a cluster; the options may name the first and its dir.
func trio(t *testing.T, o Options) []*peer {
	t.Helper()
	o.Dir, o.NodeID = cmp.Or(o.Dir, t.TempDir()), cmp.Or(o.NodeID, "a")
	all := []*peer{start(t, o)}
	o.Join = []string{all[0].Addr()}
	for _, id := range []string{"b", "c"} {
		o.Dir, o.NodeID = t.TempDir(), id
		all = append(all, start(t, o))
	}
	eventually(t, 20*time.Second, "three nodes", formed(cmp.Or(o.Replicas, 3), all...))
	return all
}

// again starts a closed node anew: the same dir, an empty memory.
func again(t *testing.T, n *peer, known *peer) *peer {
	t.Helper()
	o := n.opts
	o.Join = []string{known.Addr()}
	return start(t, o)
}

func fill(t *testing.T, all []*peer) {
	t.Helper()
	for p := range 16 {
		add(t, all, p, "kept")
	}
}

func checkKept(t *testing.T, all []*peer, want int) {
	t.Helper()
	for p := range 16 {
		if got := read(t, all, p, "kept"); got != want {
			t.Errorf("partition %d: %d where %d was acknowledged", p, got, want)
		}
	}
}

func TestAFourthNodeTakesItsShare(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{}))
		fill(t, all)
		d := start(t, fast(Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[1].Addr()}}))
		all = append(all, d)
		eventually(t, 20*time.Second, "four nodes", func() string {
			if got := d.Meta().Carries("d"); got != 12 {
				return "d carries " + strconv.Itoa(got)
			}
			return formed(3, all...)()
		})
		checkKept(t, all, 1)
	})
}

func TestADeadNodeIsReplaced(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{}))
		all = append(all, start(t, fast(Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}})))
		eventually(t, 20*time.Second, "four nodes", formed(3, all...))
		fill(t, all)
		all[0].Close() // with no word
		rest := all[1:]
		eventually(t, 30*time.Second, "three nodes carry all", func() string {
			if got := rest[0].Meta().Carries("a"); got > 0 {
				return "a carries " + strconv.Itoa(got)
			}
			return formed(3, rest...)()
		})
		checkKept(t, rest, 1)
	})
}

// TestRestartedEmptyNeverCounts is the restart trap: a node that comes back
// empty at the same address, twice in a row, under writes.
func TestRestartedEmptyNeverCounts(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		fill(t, all)
		for round := range 2 {
			all[2].Close()
			all[2] = again(t, all[2], all[0])
			eventually(t, 20*time.Second, "c is back", formed(3, all...))
			checkKept(t, all, 1+round)
			fill(t, all)
		}
		checkKept(t, all, 3)
	})
}

// TestRollingRestartInMemory: three nodes, three copies, no disk for values:
// one after the other is drained and restarted, and nothing is lost.
func TestRollingRestartInMemory(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		fill(t, all)
		for i := range all {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			if err := all[i].Drain(ctx); err != nil {
				t.Errorf("drain of %s: %v", all[i].ID(), err)
			}
			cancel()
			if ok, _ := all[i].Ready(); ok {
				t.Errorf("%s drains and says it is ready", all[i].ID())
			}
			all[i].Close()
			all[i] = again(t, all[i], all[(i+1)%3])
			eventually(t, 20*time.Second, all[i].ID()+" is back", formed(3, all...))
		}
		checkKept(t, all, 1)
		for p, part := range all[0].Meta().Partitions {
			if part.Epoch != 1 {
				t.Errorf("partition %d was recreated", p)
			}
		}
	})
}

// TestADrainedNodeLeadsNothing has the others hand over to a node that begins to leave.
func TestADrainedNodeLeadsNothing(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		fill(t, all)
		if all[0].metadata.leads() {
			slices.Reverse(all) // the meta group is to come to it, too
		}
		leaving := all[0]
		var handing sync.WaitGroup
		hand := func(g *group.Group) {
			for _, s := range g.Configuration().Servers {
				if node, _ := serverOf(s.ID); node == leaving.ID() && g.Readable() {
					handing.Go(func() { g.TransferLeadership(t.Context(), s.ID) }) //nolint:errcheck // it may be refused
				}
			}
		}
		for _, n := range all[1:] {
			n.replicas.each(func(r *replica) {
				hand(r.group)
			})
			hand(n.metadata.raftGroup())
		}
		time.Sleep(5 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := leaving.Drain(ctx); err != nil {
			t.Error(err)
		}
		leaving.replicas.each(func(r *replica) {
			if r.group.Elects() {
				t.Errorf("partition %d is led by a node that may go", r.p)
			}
		})
		if leaving.metadata.raftGroup().Elects() {
			t.Error("the meta group is led by a node that may go")
		}
		handing.Wait()
		checkKept(t, all[1:], 1)
	})
}

// TestAllRestartInMemory: the same cluster comes back by itself, empty, and says so.
func TestAllRestartInMemory(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{}))
		fill(t, all)
		id := all[0].Topology().ClusterID
		for _, n := range all {
			n.Close()
		}
		for i, n := range all {
			o := n.opts
			o.Join = nil // the dir knows the others; ports are kept here
			_, port, _ := net.SplitHostPort(n.Addr())
			o.BusPort, _ = strconv.Atoi(port)
			all[i] = start(t, o)
		}
		eventually(t, 30*time.Second, "all are back", formed(3, all...))
		if all[0].Topology().ClusterID != id {
			t.Error("another cluster")
		}
		checkKept(t, all, 0)
		if got := len(all[0].Meta().Lost); got < 16 {
			t.Errorf("%d of 16 partitions are told to be lost", got)
		}
	})
}
