package cluster_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestOneOfTwoRestarts: of two copies in memory one comes back empty: the other
// has all that was acknowledged and goes on.
func TestOneOfTwoRestarts(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		o := nodetest.Fast(cluster.Options{DeadAfter: time.Minute})
		o.Dir, o.NodeID = t.TempDir(), "a"
		a := nodetest.Start(t, o)
		o.Dir, o.NodeID, o.Join = t.TempDir(), "b", []string{a.Addr()}
		b := nodetest.Start(t, o)
		all := []*nodetest.Peer{a, b}
		nodetest.Eventually(t, 20*time.Second, "two nodes", nodetest.Formed(2, all...))
		nodetest.Fill(t, all)
		b.Close()
		all[1] = nodetest.Again(t, b, a)
		nodetest.Eventually(t, 20*time.Second, "b is back", nodetest.Formed(2, all...))
		nodetest.CheckKept(t, all, 1)
	})
}

// TestTwoOfFiveCutOff: two nodes that hold a majority of some partitions lose
// the other three and the meta group. Nothing is recreated, nothing is lost, and
// each partition goes on where its majority is, and only there.
func TestTwoOfFiveCutOff(t *testing.T) {
	suite.Long(t)
	nodetest.Virtual(t, func(t *testing.T) {
		net := nodetest.Network(t)
		var all []*nodetest.Peer
		names := []string{"a", "b", "c", "d", "e"}
		for _, id := range names {
			o := nodetest.Fast(cluster.Options{NodeID: id, Dir: t.TempDir(), DeadAfter: time.Minute})
			if id != "a" {
				o.Join = []string{net.Addr("a")}
			}
			all = append(all, nodetest.Start(t, o))
		}
		nodetest.Eventually(t, 30*time.Second, "five nodes", nodetest.Formed(3, all...))
		nodetest.Fill(t, all)
		net.Partition([]string{"a", "b", "c"}, []string{"d", "e"})
		three, two := all[:3], all[3:]
		minority := map[int][]*nodetest.Peer{}
		for p, part := range all[0].Meta().Partitions {
			far := 0
			for _, r := range part.Replicas {
				if r.Node == "d" || r.Node == "e" {
					far++
				}
			}
			side := three
			minority[p] = two
			if far == 2 {
				side, minority[p] = two, three
			}
			nodetest.Add(t, side, p, "during")
		}
		time.Sleep(10 * time.Second)
		for p, part := range all[0].Meta().Partitions {
			if part.Epoch != 1 {
				t.Errorf("partition %d was recreated while its majority lives elsewhere", p)
			}
			for _, n := range minority[p] {
				if n.Readable(p) {
					t.Errorf("%s leads partition %d without a majority", n.ID(), p)
				}
			}
		}
		net.HealAll()
		nodetest.Eventually(t, 30*time.Second, "healed", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 1)
	})
}

// TestRecoverBeforeTheLeaderKnows: the node that is left leads the meta group, and has not noticed
// yet that its majority is gone. What it proposes until then counts, and is no fault.
func TestRecoverBeforeTheLeaderKnows(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		at := slices.IndexFunc(all, func(n *nodetest.Peer) bool { return n.Metadata.Leads() })
		if at < 0 {
			t.Fatal("nobody leads the metadata")
		}
		left := all[at]
		var lost []cluster.NodeID
		for _, n := range all {
			if n != left {
				n.Close()
				lost = append(lost, n.ID())
			}
		}
		if left.Metadata.Leader() != left.ID() {
			t.Fatal("it knows already")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := left.Recover(ctx, lost); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, 20*time.Second, "one node serves", nodetest.Formed(1, left))
	})
}

// TestRecover: two of three nodes are gone for good, disks and all.
func TestRecover(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		all[1].Close()
		all[2].Close()
		nodetest.Eventually(t, 10*time.Second, "the metadata has no leader", func() string { return all[0].Metadata.Leader() })
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := all[0].Recover(ctx, []cluster.NodeID{"b", "c"}); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, 20*time.Second, "one node serves", nodetest.Formed(1, all[0]))
		nodetest.Add(t, all[:1], 0, "after")
		if len(all[0].Meta().Lost) != 16 {
			t.Errorf("%d of 16 partitions are told to be lost", len(all[0].Meta().Lost))
		}
	})
}
