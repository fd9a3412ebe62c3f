package join_test

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/secret"
)

func TestRefusalPreventsBootstrapUntilThePeerHasNoCluster(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		old := nodetest.Start(t, cluster.Options{NodeID: "a", Partitions: 1, Secrets: secret.Ring{secret.New()}})
		nodetest.Eventually(t, time.Minute, "one node", nodetest.Formed(1, old))
		o := cluster.Options{Partitions: 1, BootstrapExpect: 2, Secrets: secret.Ring{secret.New()},
			Join: []string{old.Addr(), nodetest.Network(t).Addr("b"), nodetest.Network(t).Addr("c")}}
		startAs := func(id cluster.NodeID) *nodetest.Peer { o.NodeID = id; return nodetest.Start(t, o) }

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
		nodetest.Eventually(t, time.Minute, "a new cluster", nodetest.Formed(3, startAs("a"), unaware, refused))
	})
}

func TestFailedJoinPreventsBootstrapUntilTheMemberLosesItsCluster(t *testing.T) {
	for _, id := range [][2]cluster.NodeID{{"x", "y"}, {"y", "x"}} { // x would bootstrap, and y would vote
		t.Run(id[0], func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				old := nodetest.SavingTrio(t, cluster.Options{})
				nodetest.StopWithoutSaving(old[1:]...) // a replies, but cannot accept a join
				o := cluster.Options{Partitions: nodetest.SavedPartitions, BootstrapExpect: 2, Join: []string{old[0].Addr(), nodetest.Network(t).Addr("x"), nodetest.Network(t).Addr("y")}}
				startAs := func(id cluster.NodeID) *nodetest.Peer { o.NodeID = id; return nodetest.Start(t, o) }

				witness := startAs(id[0])
				old[0].Close()
				unaware := startAs(id[1])
				time.Sleep(10 * time.Second)
				if witness.Meta().Born() || unaware.Meta().Born() {
					t.Fatal("a second cluster was bootstrapped")
				}
				nodetest.Eventually(t, time.Minute, "a new cluster", nodetest.Formed(3, startAs("a"), unaware, witness))
			})
		})
	}
}
