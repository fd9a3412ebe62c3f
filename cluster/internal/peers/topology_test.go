package peers_test

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
)

// TestANodeThatLosesAReplicaKnowsTheLeaders: of the partition itself, though its replica hears
// nobody any more as it is closed, and of all others, however long it takes to empty it.
func TestANodeThatLosesAReplicaKnowsTheLeaders(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{}))
		n := all[2]
		p := 0
		var wasLeader cluster.NodeID
		var wasTerm uint64
		nodetest.Eventually(t, 5*time.Second, "another leads a partition", func() string { // leaders may be moving yet
			p = (p + 1) % 16
			if wasLeader, wasTerm = n.Peers.KnownLeader(p); wasLeader == "" || wasLeader == n.ID() {
				return "not partition " + strconv.Itoa(p)
			}
			return ""
		})
		other := (p + 1) % 16
		slow := make(chan struct{})
		defer close(slow)
		dropped := n.Toy.DelayDrops(slow)
		n.Broken(p, errors.New("for the test"))
		nodetest.Eventually(t, 20*time.Second, "the replica is being emptied", func() string {
			if n.Toy.DropCount() == dropped {
				return "not yet"
			}
			return ""
		})
		if leader, term := n.Peers.KnownLeader(p); leader == "" && term == wasTerm {
			t.Errorf("nobody leads in term %d, in which %s led", term, wasLeader)
		}
		_, term := n.Peers.KnownLeader(other)
		newLeader, newTerm := all[0].ID(), term+100 // an unknown node counts as alive only just after startup
		n.Peers.SetLeader(other, 1, newTerm, newLeader)
		n.Proc.ReconcileSoon()
		nodetest.Eventually(t, 5*time.Second, "who leads another partition is told meanwhile", func() string {
			if got := n.Topology().Partitions[other]; got.Leader != newLeader || got.Term != newTerm {
				return "the leader is " + got.Leader + " in term " + strconv.FormatUint(got.Term, 10)
			}
			return ""
		})
	})
}

// TestALeaderThatRespondsLeadsThoughGossipHasLostIt: a suspicion from an outage that has ended may
// run out before it is refuted. Calls must go to that node all the same.
func TestALeaderThatRespondsLeadsThoughGossipHasLostIt(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{}))
		n, leader := all[0], all[1]
		p := 0
		nodetest.Eventually(t, 5*time.Second, "the second node leads a partition", func() string {
			p = (p + 1) % 16
			if known, _ := n.Peers.KnownLeader(p); n.Topology().Partitions[p].Leader != leader.ID() || known != leader.ID() {
				return "not partition " + strconv.Itoa(p)
			}
			return ""
		})
		n.Peers.Book().Missed(leader.ID(), leader.Incarnation())
		if got := n.Peers.BuildTopology(n.Meta()).Partitions[p].Leader; got != leader.ID() {
			t.Errorf("partition %d is led by %q, want %q", p, got, leader.ID())
		}
	})
}
