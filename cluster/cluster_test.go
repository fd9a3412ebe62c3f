package cluster_test

import (
	"context"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestThreeNodesFormByJoin(t *testing.T) {
	t.Parallel()
	a := nodetest.Start(t, cluster.Options{NodeID: "a", Dir: t.TempDir()})
	nodetest.Eventually(t, 5*time.Second, "one node", nodetest.Formed(1, a))
	nodetest.Add(t, []*nodetest.Peer{a}, 3, "x")
	b := nodetest.Start(t, cluster.Options{NodeID: "b", Dir: t.TempDir(), Join: []string{a.Addr()}})
	c := nodetest.Start(t, cluster.Options{NodeID: "c", Dir: t.TempDir(), Join: []string{a.Addr()}})
	all := []*nodetest.Peer{a, b, c}
	nodetest.Eventually(t, 20*time.Second, "three nodes", nodetest.Formed(3, all...))
	nodetest.Add(t, all, 3, "x")
	if got := nodetest.Read(t, all, 3, "x"); got != 2 {
		t.Errorf("x is %d after two increments", got)
	}
	for p := range 16 {
		nodetest.Add(t, all, p, "y")
		if got := nodetest.Read(t, all, p, "y"); got != 1 {
			t.Errorf("partition %d: y is %d", p, got)
		}
	}
	if got, err := nodetest.Call(a, "c", "hello"); err != nil || got != "a says hello" {
		t.Errorf("call: %q, %v", got, err)
	}
}

func TestThreeNodesFormWithoutAFirst(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		net := nodetest.Network(t)
		list := []string{net.Addr("c"), net.Addr("a"), net.Addr("b")}
		var all []*nodetest.Peer
		for i, id := range []string{"c", "a", "b"} {
			all = append(all, nodetest.Start(t, cluster.Options{NodeID: id, Dir: t.TempDir(), Join: list, BootstrapExpect: 3}))
			if i == 1 {
				time.Sleep(10 * time.Second)
				if all[0].Meta().Born() {
					t.Fatal("two of three expected nodes formed a cluster")
				}
			}
		}
		nodetest.Eventually(t, 20*time.Second, "three nodes", nodetest.Formed(3, all...))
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

func TestAFourthNodeTakesItsShare(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{}))
		nodetest.Fill(t, all)
		d := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[1].Addr()}}))
		all = append(all, d)
		nodetest.Eventually(t, 20*time.Second, "four nodes", func() string {
			if got := d.Meta().Carries("d"); got != 12 {
				return "d carries " + strconv.Itoa(got)
			}
			return nodetest.Formed(3, all...)()
		})
		nodetest.CheckKept(t, all, 1)
	})
}

func TestADeadNodeIsReplaced(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{}))
		all = append(all, nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}})))
		nodetest.Eventually(t, 20*time.Second, "four nodes", nodetest.Formed(3, all...))
		nodetest.Fill(t, all)
		all[0].Close() // with no word
		rest := all[1:]
		nodetest.Eventually(t, 30*time.Second, "three nodes carry all", func() string {
			if got := rest[0].Meta().Carries("a"); got > 0 {
				return "a carries " + strconv.Itoa(got)
			}
			return nodetest.Formed(3, rest...)()
		})
		nodetest.CheckKept(t, rest, 1)
	})
}

// TestRestartedEmptyNeverCounts is the restart trap: a node that comes back
// empty at the same address, twice in a row, under writes.
func TestRestartedEmptyNeverCounts(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		for round := range 2 {
			all[2].Close()
			all[2] = nodetest.Again(t, all[2], all[0])
			nodetest.Eventually(t, 20*time.Second, "c is back", nodetest.Formed(3, all...))
			nodetest.CheckKept(t, all, 1+round)
			nodetest.Fill(t, all)
		}
		nodetest.CheckKept(t, all, 3)
	})
}

// TestRollingRestartInMemory: three nodes, three copies, no disk for values:
// one after the other is drained and restarted, and nothing is lost.
func TestRollingRestartInMemory(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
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
			all[i] = nodetest.Again(t, all[i], all[(i+1)%3])
			nodetest.Eventually(t, 20*time.Second, all[i].ID()+" is back", nodetest.Formed(3, all...))
		}
		nodetest.CheckKept(t, all, 1)
		for p, part := range all[0].Meta().Partitions {
			if part.Epoch != 1 {
				t.Errorf("partition %d was recreated", p)
			}
		}
	})
}

// TestAllRestartInMemory: the same cluster comes back by itself, empty, and says so.
func TestAllRestartInMemory(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{}))
		nodetest.Fill(t, all)
		id := all[0].Topology().ClusterID
		for _, n := range all {
			n.Close()
		}
		for i, n := range all {
			o := n.Opts
			o.Join = nil // the dir knows the others; ports are kept here
			_, port, _ := net.SplitHostPort(n.Addr())
			o.BusPort, _ = strconv.Atoi(port)
			all[i] = nodetest.Start(t, o)
		}
		nodetest.Eventually(t, 30*time.Second, "all are back", nodetest.Formed(3, all...))
		if all[0].Topology().ClusterID != id {
			t.Error("another cluster")
		}
		nodetest.CheckKept(t, all, 0)
		if got := len(all[0].Meta().Lost); got < 16 {
			t.Errorf("%d of 16 partitions are told to be lost", got)
		}
	})
}
