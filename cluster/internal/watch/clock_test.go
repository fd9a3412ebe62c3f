package watch_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/watch"
)

// wallOffset is how far a test's wall clock is ahead of the true time.
type wallOffset struct{ atomic.Int64 }

func (w *wallOffset) set(d time.Duration) { w.Store(int64(d)) }

func (w *wallOffset) newClock() *clock.Clock {
	return clock.New(func() time.Time { return time.Now().Add(time.Duration(w.Load())) })
}

// trioWithClocks starts the nodes a, b and c, and returns their wall clocks.
func trioWithClocks(t *testing.T) ([]*nodetest.Peer, *[3]wallOffset) {
	t.Helper()
	walls := new([3]wallOffset)
	var all []*nodetest.Peer
	var join []string
	for i, id := range []string{"a", "b", "c"} {
		all = append(all, nodetest.Start(t, cluster.Options{NodeID: id, Dir: t.TempDir(), Join: join, Clock: walls[i].newClock()}))
		join = []string{all[0].Addr()}
	}
	nodetest.Eventually(t, 20*time.Second, "three nodes", nodetest.Formed(3, all...))
	return all, walls
}

func checkTimes(t *testing.T, all []*nodetest.Peer, ahead time.Duration) {
	t.Helper()
	for _, n := range all {
		if got := time.Until(n.Proc.Options().Clock.Now()); (got - ahead).Abs() > 10*time.Millisecond {
			t.Errorf("the time of node %s is ahead by %s, want %s", n.ID(), got, ahead)
		}
	}
}

func clockProblems(n *nodetest.Peer) (list []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, p := range n.Status(ctx).Problems {
		if strings.Contains(p.What, "clock") {
			list = append(list, p.What)
		}
	}
	return list
}

func isBarred(n *nodetest.Peer) bool { return n.Watch.ClockIsOff() }

func leadsNothing(n *nodetest.Peer) func() string {
	return func() string {
		if led := n.Figures().Led; led > 0 {
			return fmt.Sprintf("it leads %d partitions", led)
		}
		return ""
	}
}

func TestANodeWhoseClockStepsKeepsItsTimeAndStopsLeading(t *testing.T) {
	for _, step := range []time.Duration{2 * time.Second, 24 * time.Hour, -10 * time.Minute} {
		t.Run(step.String(), func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all, walls := trioWithClocks(t)
				nodetest.Fill(t, all)
				walls[2].set(step)
				time.Sleep(15 * time.Second)
				nodetest.Eventually(t, 30*time.Second, "c leads nothing", leadsNothing(all[2]))
				checkTimes(t, all, 0)
				if got := clockProblems(all[0]); len(got) != 1 || !strings.Contains(got[0], "node c differs") {
					t.Errorf("status reports %q", got)
				}

				all[1].Close() // the clock that has not stepped is right
				time.Sleep(15 * time.Second)
				rest := []*nodetest.Peer{all[0], all[2]}
				checkTimes(t, rest, 0)
				if all[0].Watch.ClockIsOff() || !all[2].Watch.ClockIsOff() {
					t.Errorf("a is barred: %t, c is barred: %t", all[0].Watch.ClockIsOff(), all[2].Watch.ClockIsOff())
				}
				nodetest.CheckKept(t, rest, 1)

				walls[2].set(0)
				time.Sleep(2 * watch.ClockPeriod)
				if got := clockProblems(all[0]); all[2].Watch.ClockIsOff() || len(got) > 0 {
					t.Errorf("after the correction, c is barred: %t, and status reports %q", all[2].Watch.ClockIsOff(), got)
				}
			})
		})
	}
}

func TestANodeThatStartsWithAWrongClockNeverLeads(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all, walls := trioWithClocks(t)
		all[2].Close()
		walls[2].set(2 * time.Hour)
		all[2].Opts.Clock = walls[2].newClock()
		all[2] = nodetest.Again(t, all[2], all[0])
		time.Sleep(30 * time.Second)
		if won := all[2].Figures().Elections; won > 0 || all[2].Figures().Replicas == 0 {
			t.Errorf("c has won %d elections and has %d replicas", won, all[2].Figures().Replicas)
		}
		checkTimes(t, all, 0)
	})
}

func TestAllNodesFollowACommonStepWithoutLosingLeaders(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all, walls := trioWithClocks(t)
		for _, to := range []time.Duration{time.Hour, -time.Hour} {
			for i := range walls {
				walls[i].set(to)
			}
			for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				if n := all[0].Figures().Leaderless; n > 0 {
					t.Fatalf("%d partitions have no leader", n)
				}
			}
			checkTimes(t, all, to)
			if slices.ContainsFunc(all, isBarred) {
				t.Error("a node is still barred")
			}
		}
	})
}

func TestASlowNetworkStillChecksClocks(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all, _ := trioWithClocks(t)
		nodetest.Network(t).Set(sim.Options{MinDelay: 130 * time.Millisecond, MaxDelay: 200 * time.Millisecond, Loss: 0.1})
		for range 100 {
			time.Sleep(300 * time.Millisecond)
			if slices.ContainsFunc(all, isBarred) {
				t.Fatal("a node with a correct clock is barred")
			}
		}
		checkTimes(t, all, 0)
	})
}

// The first check must not make partitions wait for an election timeout.
func TestAClusterFormsWithoutWaitingForTheClockLoop(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		list := []string{nodetest.Network(t).Addr("a"), nodetest.Network(t).Addr("b"), nodetest.Network(t).Addr("c")}
		var all []*nodetest.Peer
		for _, id := range []string{"a", "b", "c"} {
			all = append(all, nodetest.Start(t, cluster.Options{NodeID: id, Join: list, BootstrapExpect: 3}))
		}
		for end := time.Now().Add(time.Minute); all[0].Figures().Nodes == 0 || all[0].Figures().Led == 0; time.Sleep(time.Millisecond) {
			for _, n := range all {
				if n.Figures().Replicas > 0 && n.Watch.ClockIsOff() {
					t.Fatalf("node %s has opened replicas before its clock was checked", n.ID())
				}
			}
			if time.Now().After(end) {
				t.Fatal("the cluster did not form")
			}
		}
	})
}

func TestStatusReportsPartitionsInTheFuture(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, cluster.Options{NodeID: "a", Replicas: 1, TimeAhead: func(p int) time.Duration {
			return map[int]time.Duration{3: time.Hour, 4: time.Minute}[p]
		}})
		nodetest.Eventually(t, 5*time.Second, "one node", nodetest.Formed(1, a))
		got := clockProblems(a)
		if len(got) != 1 || !strings.Contains(got[0], "2 of 16 partitions (3-4) is up to 1h0m0s in the future") || a.Figures().FuturePartitions != 2 {
			t.Errorf("status reports %q, and the metric is %d", got, a.Figures().FuturePartitions)
		}
	})
}
