package cluster_test

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

func TestRestartedVoterIsReadyOnlyAfterCatchingUp(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		var all []*nodetest.Peer
		join := []string{nodetest.Network(t).Addr("a"), nodetest.Network(t).Addr("b"), nodetest.Network(t).Addr("c")}
		for _, id := range []cluster.NodeID{"a", "b", "c"} {
			all = append(all, nodetest.Start(t, cluster.Options{NodeID: id, Dir: t.TempDir(), Join: join, BootstrapExpect: 3,
				Partitions: 1, Durable: true, Sync: "always", LogFS: simdisk.New()}))
		}
		nodetest.Eventually(t, time.Minute, "three nodes", nodetest.Formed(3, all...))
		all[2].Close()
		const writes = 100
		for range writes {
			nodetest.Add(t, all[:2], 0, "missed")
		}
		c := nodetest.Start(t, all[2].Opts)
		nodetest.Eventually(t, time.Minute, "readiness", c.UnreadyReason)
		if got := c.Toy.Get(0, "missed"); got != writes {
			t.Errorf("ready with %d of %d writes", got, writes)
		}
	})
}

func TestReachesMajorityUntilMostNodesAreGone(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{}))
		all[0].Close()
		for range 100 {
			if !all[1].ReachesMajority() || !all[2].ReachesMajority() {
				t.Fatal("a survivor considers itself isolated during the elections")
			}
			time.Sleep(10 * time.Millisecond)
		}
		all[1].Close()
		nodetest.Eventually(t, time.Minute, "isolation", func() string {
			if all[2].ReachesMajority() {
				return "the last node reaches a majority"
			}
			return ""
		})
	})
}

// TestAllNodesAreReadyOnlyWhenPartitionsHaveLeaders starts each node when the one before it is ready, and
// waits so long that commands would get no extra time for the cluster to form.
func TestAllNodesAreReadyOnlyWhenPartitionsHaveLeaders(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		join := []string{nodetest.Network(t).Addr("a"), nodetest.Network(t).Addr("b"), nodetest.Network(t).Addr("c")}
		startAs := func(id cluster.NodeID) *nodetest.Peer {
			return nodetest.Start(t, cluster.Options{NodeID: id, Join: join, BootstrapExpect: 3})
		}
		for _, id := range []cluster.NodeID{"a", "b"} {
			n := startAs(id)
			time.Sleep(15 * time.Second)
			if ready, why := n.Ready(); !ready {
				t.Fatalf("%s is not ready while it waits for the next node: %s", id, why)
			}
		}
		last := startAs("c")
		for end := time.Now().Add(time.Minute); last.UnreadyReason() != ""; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("the last node is not ready: ", last.UnreadyReason())
			}
		}
		if !last.Meta().Born() {
			t.Fatal("all nodes are ready before the cluster exists")
		}
		for p := range last.Meta().Partitions {
			if leader, _ := last.Peers.LeaderOf(p); leader == "" {
				t.Fatalf("all nodes are ready before partition %d has a leader", p)
			}
		}
	})
}

func TestFounderIsReadyAgainIfAnExpectedNodeStopsBeforeJoining(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		o := cluster.Options{Partitions: 1, Join: []string{nodetest.Network(t).Addr("a"), nodetest.Network(t).Addr("b")}, BootstrapExpect: 2}
		startAs := func(id cluster.NodeID) *nodetest.Peer { o.NodeID = id; return nodetest.Start(t, o) }
		other := startAs("b")
		founder := startAs("a")
		for end := time.Now().Add(time.Minute); founder.Proc.Bus().ClusterID() == "" && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		other.Close()
		nodetest.Eventually(t, time.Minute, "readiness", founder.UnreadyReason)
		if s := founder.Meta(); !s.Born() || s.Partitions[0].Epoch != 0 {
			t.Fatal("the founder does not wait for the missing node")
		}
		nodetest.Eventually(t, time.Minute, "two nodes", nodetest.Formed(2, founder, startAs("b")))
	})
}
