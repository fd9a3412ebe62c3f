package cluster

import (
	"errors"
	"strconv"
	"testing"
	"time"
)

// TestANodeThatLosesAReplicaKnowsTheLeaders: of the partition itself, though its replica hears
// nobody any more as it is closed, and of all others, however long it takes to empty it.
func TestANodeThatLosesAReplicaKnowsTheLeaders(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{}))
		n := all[2]
		p := 0
		var was leadership
		eventually(t, 5*time.Second, "another leads a partition", func() string { // leaders may be moving yet
			p = (p + 1) % 16
			if was = n.peers.leaders.get(p); was.node == "" || was.node == n.ID() {
				return "not partition " + strconv.Itoa(p)
			}
			return ""
		})
		other := (p + 1) % 16
		slow := make(chan struct{})
		defer close(slow)
		n.toy.mu.Lock()
		n.toy.slow = slow
		dropped := n.toy.drops
		n.toy.mu.Unlock()
		n.Broken(p, errors.New("for the test"))
		eventually(t, 20*time.Second, "the replica is being emptied", func() string {
			n.toy.mu.Lock()
			defer n.toy.mu.Unlock()
			if n.toy.drops == dropped {
				return "not yet"
			}
			return ""
		})
		if got := n.peers.leaders.get(p); got.node == "" && got.term == was.term {
			t.Errorf("who leads: %+v, before: %+v", got, was)
		}
		news := leadership{1, n.peers.leaders.get(other).term + 100, all[0].ID()} // an unknown node counts as alive only just after startup
		n.peers.leaders.set(other, news)
		n.proc.reconcileSoon()
		eventually(t, 5*time.Second, "who leads another partition is told meanwhile", func() string {
			if got := n.Topology().Partitions[other]; got.Leader != news.node || got.Term != news.term {
				return "the leader is " + got.Leader + " in term " + strconv.FormatUint(got.Term, 10)
			}
			return ""
		})
	})
}

// TestALeaderThatRespondsLeadsThoughGossipHasLostIt: a suspicion from an outage that has ended may
// run out before it is refuted. Calls must go to that node all the same.
func TestALeaderThatRespondsLeadsThoughGossipHasLostIt(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{}))
		n, leader := all[0], all[1]
		p := 0
		eventually(t, 5*time.Second, "the second node leads a partition", func() string {
			if p = (p + 1) % 16; n.Topology().Partitions[p].Leader != leader.ID() || n.peers.leaders.get(p).node != leader.ID() {
				return "not partition " + strconv.Itoa(p)
			}
			return ""
		})
		n.peers.Book().missed(leader.ID(), leader.Incarnation())
		if got := n.peers.buildTopology(n.Meta()).Partitions[p].Leader; got != leader.ID() {
			t.Errorf("partition %d is led by %q, want %q", p, got, leader.ID())
		}
	})
}

func TestTheTableOfLeadersGoesToEachPeerInTurn(t *testing.T) {
	got := ""
	for turn := range 5 {
		got += string(peerInTurn([]NodeID{"e", "a", "d", "b"}, "c", turn))
	}
	if got != "deabd" {
		t.Errorf("c sends to %s", got)
	}
}
