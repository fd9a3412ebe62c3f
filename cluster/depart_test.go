package cluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// TestLeavingWaitsForAMajorityOfTheOthers: a is to leave; c has come back since its
// copy was made where its lineage is 2.
func TestLeavingWaitsForAMajorityOfTheOthers(t *testing.T) {
	voter := func(node NodeID) meta.Replica { return meta.Replica{Node: node, Lineage: 1, Role: meta.Voter} }
	learner := meta.Replica{Node: "c", Lineage: 2, Role: meta.Learner}
	as := func(role meta.Role, node NodeID) meta.Replica {
		return meta.Replica{Node: node, Lineage: 1, Role: role}
	}
	for name, x := range map[string]struct {
		members  []NodeID
		lineageC uint64
		copies   []meta.Replica
		there    map[NodeID]uint64
		mayGo    bool
	}{
		"all are there":                             {[]NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), voter("c")}, map[NodeID]uint64{"b": 1, "c": 1}, true},
		"one is dead":                               {[]NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), voter("c")}, map[NodeID]uint64{"b": 1}, false},
		"it is back, its copy is not out yet":       {[]NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), voter("b"), voter("c")}, map[NodeID]uint64{"b": 1, "c": 2}, false},
		"its copy is out, the next not there yet":   {[]NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), voter("b")}, map[NodeID]uint64{"b": 1, "c": 2}, false},
		"the next is being filled":                  {[]NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), voter("b"), learner}, map[NodeID]uint64{"b": 1, "c": 2}, false},
		"the next is about to get its vote":         {[]NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), as(meta.Promoting, "c")}, map[NodeID]uint64{"b": 1, "c": 1}, false},
		"the second is about to get its vote":       {[]NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), as(meta.Promoting, "b")}, map[NodeID]uint64{"b": 1, "c": 1}, false},
		"its stand-in votes, one is on its way out": {[]NodeID{"a", "b", "c", "d"}, 1, []meta.Replica{voter("a"), voter("b"), as(meta.Expelling, "c"), voter("d")}, map[NodeID]uint64{"b": 1, "c": 1, "d": 1}, true},
		"one is on its way out without a stand-in":  {[]NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), as(meta.Expelling, "c")}, map[NodeID]uint64{"b": 1, "c": 1}, false},
		"of two nodes one waits for the other":      {[]NodeID{"a", "b"}, 0, []meta.Replica{voter("a"), voter("b")}, map[NodeID]uint64{"b": 1}, true},
		"of two nodes the other is not there":       {[]NodeID{"a", "b"}, 0, []meta.Replica{voter("a"), voter("b")}, nil, false},
		"it has the only replica":                   {[]NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), learner}, map[NodeID]uint64{"b": 1, "c": 2}, false},
		"it has no vote, so nothing depends on it":  {[]NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("b"), voter("c")}, nil, true},
	} {
		s := &meta.State{Replicas: 3, Nodes: map[NodeID]*meta.Node{}, Partitions: []*meta.Partition{{Epoch: 1, Replicas: x.copies}}}
		for _, id := range x.members {
			s.Nodes[id] = &meta.Node{ID: id, Lineage: 1, State: meta.Active}
		}
		if c := s.Nodes["c"]; c != nil {
			c.Lineage = x.lineageC
		}
		if why := short(s, "a", x.there); (why == "") != x.mayGo {
			t.Errorf("%s: %q", name, why)
		}
	}
}

// The learner on a replaces the voter on d. If both exited and a was then promoted, only two of four voters would be running.
func TestLearnerThatReplacesAMissingVoterCountsAsAVoter(t *testing.T) {
	for name, x := range map[string]struct {
		retired, running []NodeID
		mayGo            bool
	}{
		"the retired node has exited": {[]NodeID{"d"}, []NodeID{"b", "c"}, false},
		"the retired node is running": {[]NodeID{"d"}, []NodeID{"b", "c", "d"}, true},
		"the voter has crashed":       {nil, []NodeID{"b", "c"}, false},
		"all voters are running":      {nil, []NodeID{"b", "c", "d"}, true},
		"the learner is also retired": {[]NodeID{"a", "d"}, []NodeID{"b", "c"}, true},
	} {
		part := &meta.Partition{Epoch: 1}
		s := &meta.State{Replicas: 3, Nodes: map[NodeID]*meta.Node{}, Partitions: []*meta.Partition{part}}
		for id, role := range map[NodeID]meta.Role{"a": meta.Learner, "b": meta.Voter, "c": meta.Voter, "d": meta.Leaving} {
			s.Nodes[id] = &meta.Node{ID: id, Lineage: 1, State: meta.Active}
			part.Replicas = append(part.Replicas, meta.Replica{Node: id, Lineage: 1, Role: role})
		}
		for _, id := range x.retired {
			s.Nodes[id].State, s.Nodes[id].Retired = meta.Draining, true
		}
		there := map[NodeID]uint64{}
		for _, id := range x.running {
			there[id] = 1
		}
		if why := short(s, "a", there); (why == "") != x.mayGo {
			t.Errorf("%s: got %q, want mayGo = %v", name, why, x.mayGo)
		}
	}
}

func TestLeavingWaitsForTheMetaGroup(t *testing.T) {
	there := map[NodeID]uint64{"b": 1, "c": 1}
	for _, x := range []struct {
		electorate []NodeID
		mayGo      bool
	}{
		{[]NodeID{"a"}, true},
		{[]NodeID{"a", "b"}, true}, // one of them is about to lose its vote
		{[]NodeID{"a", "d"}, false},
		{[]NodeID{"a", "b", "c"}, true},
		{[]NodeID{"a", "b", "d"}, false},
		{[]NodeID{"b", "d", "e"}, true}, // it has no vote
		{[]NodeID{"a", "b", "c", "d", "e"}, false},
		{nil, true},
	} {
		if why := shortOfVotes(x.electorate, "a", there); (why == "") != x.mayGo {
			t.Errorf("%v vote: %q", x.electorate, why)
		}
	}
}

// TestAllMembersMayLeaveAtOnce: nobody is left who could take anything over, so nobody waits.
func TestAllMembersMayLeaveAtOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		fill(t, all)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		var leaving sync.WaitGroup
		for _, n := range all {
			leaving.Go(func() {
				if err := n.Drain(ctx); err != nil {
					t.Errorf("drain of %s: %v", n.ID(), err)
				}
				n.Close()
			})
		}
		leaving.Wait()
	})
}

func TestARestartedNodeIsNotLeaving(t *testing.T) {
	var d departure
	others := []NodeID{"b", "c"}
	for _, step := range []struct {
		node  NodeID
		stage uint8
		all   bool
	}{{"b", leaving, false}, {"c", gone, true}, {"b", staying, false}, {"b", leaving, true}} {
		d.mu.Lock()
		d.hear(step.node, step.stage)
		d.mu.Unlock()
		if got := len(d.notLeaving(others)) == 0; got != step.all {
			t.Errorf("after %s at stage %d: all leave %v", step.node, step.stage, got)
		}
	}
}

func TestLastLiveNodesStopWithoutWaiting(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: time.Minute}))
		all[2].Close()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		drained := make(chan error, 2)
		go func() { drained <- all[0].Drain(ctx) }()
		if time.Sleep(12 * time.Second); len(drained) > 0 {
			t.Fatal("a took the majority from b, which stays")
		}
		go func() { drained <- all[1].Drain(ctx) }()
		for range 2 {
			if err := <-drained; err != nil {
				t.Errorf("a node waited for the drain timeout: %v", err)
			}
		}
	})
}

func TestKeepQuorumHoldsAStoppingNodeUntilItsPeerReturns(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, fast(Options{DeadAfter: 20 * time.Second, DrainTimeout: 5 * time.Second, KeepQuorum: true}))
		all[2].Close()
		drained := make(chan error, 1)
		go func() { drained <- all[0].Drain(t.Context()) }()
		if time.Sleep(30 * time.Second); len(drained) > 0 {
			t.Fatalf("the node left while the quorum needed it: %v", <-drained)
		}
		fill(t, all[:2])
		again(t, all[2], all[1])
		if err := <-drained; err != nil {
			t.Errorf("after the peer returned: %v", err)
		}
	})
}
