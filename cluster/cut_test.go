package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestOneOfTwoRestarts: of two copies in memory one comes back empty: the other
// has all that was acknowledged and goes on.
func TestOneOfTwoRestarts(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		o := fast(Options{DeadAfter: time.Minute})
		o.Dir, o.NodeID = t.TempDir(), "a"
		a := start(t, o)
		o.Dir, o.NodeID, o.Join = t.TempDir(), "b", []string{a.Addr()}
		b := start(t, o)
		all := []*peer{a, b}
		eventually(t, 20*time.Second, "two nodes", formed(2, all...))
		fill(t, all)
		b.Close()
		all[1] = again(t, b, a)
		eventually(t, 20*time.Second, "b is back", formed(2, all...))
		checkKept(t, all, 1)
	})
}

// TestTwoOfFiveCutOff: two nodes that hold a majority of some partitions lose
// the other three and the meta group. Nothing is recreated, nothing is lost, and
// each partition goes on where its majority is, and only there.
func TestTwoOfFiveCutOff(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		net := network(t)
		var all []*peer
		names := []string{"a", "b", "c", "d", "e"}
		for _, id := range names {
			o := fast(Options{NodeID: id, Dir: t.TempDir(), DeadAfter: time.Minute})
			if id != "a" {
				o.Join = []string{net.Addr("a")}
			}
			all = append(all, start(t, o))
		}
		eventually(t, 30*time.Second, "five nodes", formed(3, all...))
		fill(t, all)
		net.Partition([]string{"a", "b", "c"}, []string{"d", "e"})
		three, two := all[:3], all[3:]
		minority := map[int][]*peer{}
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
			add(t, side, p, "during")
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
		eventually(t, 30*time.Second, "healed", formed(3, all...))
		checkKept(t, all, 1)
	})
}

// TestRecoverBeforeTheLeaderKnows: the node that is left leads the meta group, and has not noticed
// yet that its majority is gone. What it proposes until then counts, and is no fault.
func TestRecoverBeforeTheLeaderKnows(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		at := slices.IndexFunc(all, func(n *peer) bool { return n.metadata.leads() })
		if at < 0 {
			t.Fatal("nobody leads the metadata")
		}
		left := all[at]
		var lost []NodeID
		for _, n := range all {
			if n != left {
				n.Close()
				lost = append(lost, n.ID())
			}
		}
		if left.metadata.leader() != left.ID() {
			t.Fatal("it knows already")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := left.Recover(ctx, lost); err != nil {
			t.Fatal(err)
		}
		eventually(t, 20*time.Second, "one node serves", formed(1, left))
	})
}

// TestRecover: two of three nodes are gone for good, disks and all.
func TestRecover(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		fill(t, all)
		all[1].Close()
		all[2].Close()
		eventually(t, 10*time.Second, "the metadata has no leader", func() string { return all[0].metadata.leader() })
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := all[0].Recover(ctx, []NodeID{"b", "c"}); err != nil {
			t.Fatal(err)
		}
		eventually(t, 20*time.Second, "one node serves", formed(1, all[0]))
		add(t, all[:1], 0, "after")
		if len(all[0].Meta().Lost) != 16 {
			t.Errorf("%d of 16 partitions are told to be lost", len(all[0].Meta().Lost))
		}
	})
}
