package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// replicated waits until all nodes have what fill has written: a majority suffices for it.
func replicated(t *testing.T, all []*peer) {
	t.Helper()
	eventually(t, 10*time.Second, "all copies have everything", func() string {
		for _, n := range all {
			for p := range 16 {
				if n.toy.get(p, "kept") != 1 {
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
	for name, o := range map[string]Options{"memory": {}, "disk": {Durable: true, Sync: "always"}} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				o.DeadAfter = time.Minute
				all := trio(t, fast(o))
				fill(t, all)
				replicated(t, all)
				all[0].Close()
				all[1].Close()
				if err := all[2].Recover(t.Context(), []NodeID{"a", "b"}); err != nil {
					t.Fatal(err)
				}
				left := all[2:]
				eventually(t, 30*time.Second, "the survivor goes on", formed(1, left...))
				checkKept(t, left, 1)
				for p, part := range left[0].Meta().Partitions {
					if part.Epoch != 2 || left[0].Meta().Lost[p].From != "c" {
						t.Errorf("partition %d: epoch %d, from %q", p, part.Epoch, left[0].Meta().Lost[p].From)
					}
				}
				d := start(t, fast(Options{NodeID: "d", Dir: t.TempDir(), Join: []string{left[0].Addr()}, DeadAfter: time.Minute, Durable: o.Durable}))
				left = append(left, d)
				eventually(t, 30*time.Second, "a new node is filled", formed(2, left...))
				fill(t, left)
				checkKept(t, left, 2)
			})
		})
	}
}

// TestTheLastCopyOutlivesRestarts: one node is killed, one restarted with an empty memory; what
// the third has is continued from once the first is given up.
func TestTheLastCopyOutlivesRestarts(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		fill(t, all)
		replicated(t, all)
		all[0].Close()
		all[1].Close()
		all[1] = again(t, all[1], all[2])
		left := all[1:]
		eventually(t, 20*time.Second, "the one that was restarted is a member", func() string {
			if !left[0].metadata.isMember() {
				return "not yet"
			}
			return ""
		})
		eventually(t, 20*time.Second, "both know that nobody leads", func() string {
			for _, n := range left {
				if f := n.Figures(); f.Leaderless != 16 {
					return fmt.Sprintf("%s counts %d partitions without a leader", n.ID(), f.Leaderless)
				}
			}
			return ""
		})
		eventually(t, 10*time.Second, "the third is given up", func() string {
			if err := left[0].metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.GiveUp, ID: "a"}); err != nil {
				return err.Error()
			}
			return ""
		})
		eventually(t, 30*time.Second, "both go on", formed(2, left...))
		checkKept(t, left, 1)
	})
}

// TestADeadLeaderIsNotInTheTopology: one of four nodes is killed, one restarted with an empty memory.
// Some partitions have no leader then, and all nodes know how many, also those that have no
// copy of them and were told of a leader once.
func TestADeadLeaderIsNotInTheTopology(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		all = append(all, start(t, fast(Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, DeadAfter: time.Minute})))
		eventually(t, 30*time.Second, "four nodes", func() string {
			if got := all[3].Meta().Carries("d"); got != 12 {
				return fmt.Sprintf("d carries %d", got)
			}
			return formed(3, all...)()
		})
		all[1].Close()
		all[2].Close()
		all[2] = again(t, all[2], all[0])
		all = []*peer{all[0], all[2], all[3]}
		eventually(t, 30*time.Second, "all know which partitions have no leader", func() string {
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
		options Options
		save    bool
		want    int
	}{
		"memory": {},
		"saved":  {save: true, want: 1},
		"WAL":    {options: Options{Durable: true}, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				all := savingTrio(t, x.options)
				time.Sleep(time.Second) // every follower receives the write
				if x.save {
					saveAndStop(t, all[0])
				}
				stopWithoutSaving(all...)
				restartAll(t, all[:1])
				st := all[0].Status(t.Context())
				if !strings.Contains(st.Problems[0].Remedy, "cached recover --lost b,c") || (st.Partitions[0].Copy != nil) != (x.want > 0) {
					t.Fatal(describeStatus(st))
				}
				if err := all[0].Recover(t.Context(), []NodeID{"b", "c"}); err != nil {
					t.Fatal(err)
				}
				wantCounter(t, all[:1], x.want)
			})
		})
	}
}
