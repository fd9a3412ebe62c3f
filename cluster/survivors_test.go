package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// replicated waits until all nodes have what fill has written: a majority suffices for it.
func replicated(t *testing.T, all []*nodetest.Peer) {
	t.Helper()
	nodetest.Eventually(t, 10*time.Second, "all copies have everything", func() string {
		for _, n := range all {
			for p := range 16 {
				if n.Toy.Get(p, "kept") != 1 {
					return fmt.Sprintf("%s lacks partition %d's", n.ID(), p)
				}
			}
		}
		return ""
	})
}

// TestRecoveryBeginsWithTheSurvivor: two of three nodes are dead for good, and the one that is
// left goes on with all that it has, in memory or on disk, under a new epoch.
func TestRecoveryBeginsWithTheSurvivor(t *testing.T) {
	for name, o := range map[string]cluster.Options{"memory": {}, "disk": {Durable: true, Sync: "always"}} {
		t.Run(name, func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				o.DeadAfter = time.Minute
				all := nodetest.Trio(t, nodetest.Fast(o))
				nodetest.Fill(t, all)
				replicated(t, all)
				all[0].Close()
				all[1].Close()
				if err := all[2].Recover(t.Context(), []cluster.NodeID{"a", "b"}); err != nil {
					t.Fatal(err)
				}
				left := all[2:]
				nodetest.Eventually(t, 30*time.Second, "the survivor goes on", nodetest.Formed(1, left...))
				nodetest.CheckKept(t, left, 1)
				for p, part := range left[0].Meta().Partitions {
					if part.Epoch != 2 || left[0].Meta().Lost[p].From != "c" {
						t.Errorf("partition %d: epoch %d, from %q", p, part.Epoch, left[0].Meta().Lost[p].From)
					}
				}
				d := nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{left[0].Addr()}, DeadAfter: time.Minute, Durable: o.Durable}))
				left = append(left, d)
				nodetest.Eventually(t, 30*time.Second, "a new node is filled", nodetest.Formed(2, left...))
				nodetest.Fill(t, left)
				nodetest.CheckKept(t, left, 2)
			})
		})
	}
}

// TestTheLastCopyOutlivesRestarts: one node is killed, one restarted with an empty memory; what
// the third has is continued from once the first is given up.
func TestTheLastCopyOutlivesRestarts(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		replicated(t, all)
		all[0].Close()
		all[1].Close()
		all[1] = nodetest.Again(t, all[1], all[2])
		left := all[1:]
		nodetest.Eventually(t, 20*time.Second, "the one that was restarted is a member", func() string {
			if !left[0].Metadata.IsMember() {
				return "not yet"
			}
			return ""
		})
		nodetest.Eventually(t, 20*time.Second, "both know that nobody leads", func() string {
			for _, n := range left {
				if f := n.Figures(); f.Leaderless != 16 {
					return fmt.Sprintf("%s counts %d partitions without a leader", n.ID(), f.Leaderless)
				}
			}
			return ""
		})
		nodetest.Eventually(t, 10*time.Second, "the third is given up", func() string {
			if err := left[0].Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.GiveUp, ID: "a"}); err != nil {
				return err.Error()
			}
			return ""
		})
		nodetest.Eventually(t, 30*time.Second, "both go on", nodetest.Formed(2, left...))
		nodetest.CheckKept(t, left, 1)
	})
}

// TestADeadLeaderIsNotInTheTopology: one of four nodes is killed, one restarted with an empty memory.
// Some partitions have no leader then, and all nodes know how many, also those that have no
// copy of them and were told of a leader once.
func TestADeadLeaderIsNotInTheTopology(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		all = append(all, nodetest.Start(t, nodetest.Fast(cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, DeadAfter: time.Minute})))
		nodetest.Eventually(t, 30*time.Second, "four nodes", func() string {
			if got := all[3].Meta().Carries("d"); got != 12 {
				return fmt.Sprintf("d carries %d", got)
			}
			return nodetest.Formed(3, all...)()
		})
		all[1].Close()
		all[2].Close()
		all[2] = nodetest.Again(t, all[2], all[0])
		all = []*nodetest.Peer{all[0], all[2], all[3]}
		nodetest.Eventually(t, 30*time.Second, "all know which partitions have no leader", func() string {
			led := map[int]bool{}
			for _, n := range all {
				for p := range 16 {
					led[p] = led[p] || n.Readable(p)
				}
			}
			none := 0
			for p := range 16 {
				if !led[p] {
					none++
				}
			}
			if none == 0 || none == 16 {
				return fmt.Sprintf("%d have none", none)
			}
			for _, n := range all {
				if f := n.Figures(); f.Leaderless != none {
					return fmt.Sprintf("%s counts %d, there are %d", n.ID(), f.Leaderless, none)
				}
			}
			return ""
		})
	})
}

func TestRecoverAfterARestartWithoutAMajority(t *testing.T) {
	for name, x := range map[string]struct {
		options cluster.Options
		save    bool
		want    int
	}{
		"memory": {},
		"saved":  {save: true, want: 1},
		"WAL":    {options: cluster.Options{Durable: true}, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := nodetest.SavingTrio(t, x.options)
				time.Sleep(time.Second) // every follower receives the write
				if x.save {
					nodetest.SaveAndStop(t, all[0])
				}
				nodetest.StopWithoutSaving(all...)
				nodetest.RestartAll(t, all[:1])
				st := all[0].Status(t.Context())
				if !strings.Contains(st.Problems[0].Remedy, "cached recover --lost b,c") || (st.Partitions[0].Copy != nil) != (x.want > 0) {
					t.Fatal(nodetest.DescribeStatus(st))
				}
				if err := all[0].Recover(t.Context(), []cluster.NodeID{"b", "c"}); err != nil {
					t.Fatal(err)
				}
				nodetest.WantCounter(t, all[:1], x.want)
			})
		})
	}
}
