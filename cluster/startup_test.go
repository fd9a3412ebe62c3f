package cluster

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

func TestRestartedVoterIsReadyOnlyAfterCatchingUp(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var all []*peer
		join := []string{network(t).Addr("a"), network(t).Addr("b"), network(t).Addr("c")}
		for _, id := range []NodeID{"a", "b", "c"} {
			all = append(all, start(t, Options{NodeID: id, Dir: t.TempDir(), Join: join, BootstrapExpect: 3,
				Partitions: 1, Durable: true, Sync: "always", LogFS: simdisk.New()}))
		}
		eventually(t, time.Minute, "three nodes", formed(3, all...))
		all[2].Close()
		const writes = 100
		for range writes {
			add(t, all[:2], 0, "missed")
		}
		c := start(t, all[2].opts)
		eventually(t, time.Minute, "readiness", c.unreadyReason)
		if got := c.toy.get(0, "missed"); got != writes {
			t.Errorf("ready with %d of %d writes", got, writes)
		}
	})
}

func TestRefusalPreventsBootstrapUntilThePeerHasNoCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		old := start(t, Options{NodeID: "a", Partitions: 1, Secrets: secret.Ring{secret.New()}})
		eventually(t, time.Minute, "one node", formed(1, old))
		o := Options{Partitions: 1, BootstrapExpect: 2, Secrets: secret.Ring{secret.New()},
			Join: []string{old.Addr(), network(t).Addr("b"), network(t).Addr("c")}}
		startAs := func(id NodeID) *peer { o.NodeID = id; return start(t, o) }

		refused := startAs("c")
		if ready, _ := refused.Ready(); ready {
			t.Error("a refused node is ready right after its start")
		}
		old.Close()
		unaware := startAs("b")
		time.Sleep(3 * time.Second)
		if ready, _ := refused.Ready(); ready || refused.Meta().Born() || unaware.Meta().Born() {
			t.Fatal("the refusal was forgotten when the cluster became unreachable")
		}
		eventually(t, time.Minute, "a new cluster", formed(3, startAs("a"), unaware, refused))
	})
}

func TestReachesMajorityUntilMostNodesAreGone(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{}))
		all[0].Close()
		for range 100 {
			if !all[1].ReachesMajority() || !all[2].ReachesMajority() {
				t.Fatal("a survivor considers itself isolated during the elections")
			}
			time.Sleep(10 * time.Millisecond)
		}
		all[1].Close()
		eventually(t, time.Minute, "isolation", func() string {
			if all[2].ReachesMajority() {
				return "the last node reaches a majority"
			}
			return ""
		})
	})
}

func TestFailedJoinPreventsBootstrapUntilTheMemberLosesItsCluster(t *testing.T) {
	for _, id := range [][2]NodeID{{"x", "y"}, {"y", "x"}} { // x would bootstrap, and y would vote
		t.Run(id[0], func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				old := savingTrio(t, Options{})
				stopWithoutSaving(old[1:]...) // a replies, but cannot accept a join
				o := Options{Partitions: savedPartitions, BootstrapExpect: 2, Join: []string{old[0].Addr(), network(t).Addr("x"), network(t).Addr("y")}}
				startAs := func(id NodeID) *peer { o.NodeID = id; return start(t, o) }

				witness := startAs(id[0])
				old[0].Close()
				unaware := startAs(id[1])
				time.Sleep(10 * time.Second)
				if witness.Meta().Born() || unaware.Meta().Born() {
					t.Fatal("a second cluster was bootstrapped")
				}
				eventually(t, time.Minute, "a new cluster", formed(3, startAs("a"), unaware, witness))
			})
		})
	}
}

// TestAllNodesAreReadyOnlyWhenPartitionsHaveLeaders starts each node when the one before it is ready, and
// waits so long that commands would get no extra time for the cluster to form.
func TestAllNodesAreReadyOnlyWhenPartitionsHaveLeaders(t *testing.T) {
	virtual(t, func(t *testing.T) {
		join := []string{network(t).Addr("a"), network(t).Addr("b"), network(t).Addr("c")}
		startAs := func(id NodeID) *peer { return start(t, Options{NodeID: id, Join: join, BootstrapExpect: 3}) }
		for _, id := range []NodeID{"a", "b"} {
			n := startAs(id)
			time.Sleep(15 * time.Second)
			if ready, why := n.Ready(); !ready {
				t.Fatalf("%s is not ready while it waits for the next node: %s", id, why)
			}
		}
		last := startAs("c")
		for end := time.Now().Add(time.Minute); last.unreadyReason() != ""; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("the last node is not ready: ", last.unreadyReason())
			}
		}
		if !last.Meta().Born() {
			t.Fatal("all nodes are ready before the cluster exists")
		}
		for p := range last.Meta().Partitions {
			if leader, _ := last.peers.leaderOf(p); leader == "" {
				t.Fatalf("all nodes are ready before partition %d has a leader", p)
			}
		}
	})
}

func TestFounderIsReadyAgainIfAnExpectedNodeStopsBeforeJoining(t *testing.T) {
	virtual(t, func(t *testing.T) {
		o := Options{Partitions: 1, Join: []string{network(t).Addr("a"), network(t).Addr("b")}, BootstrapExpect: 2}
		startAs := func(id NodeID) *peer { o.NodeID = id; return start(t, o) }
		other := startAs("b")
		founder := startAs("a")
		for end := time.Now().Add(time.Minute); founder.proc.Bus().ClusterID() == "" && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		other.Close()
		eventually(t, time.Minute, "readiness", founder.unreadyReason)
		if s := founder.Meta(); !s.Born() || s.Partitions[0].Epoch != 0 {
			t.Fatal("the founder does not wait for the missing node")
		}
		eventually(t, time.Minute, "two nodes", formed(2, founder, startAs("b")))
	})
}
