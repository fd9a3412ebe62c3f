package quorum

import (
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

// TestLeavingWaitsForAMajorityOfTheOthers: a is to leave; c has come back since its
// copy was made where its lineage is 2.
func TestLeavingWaitsForAMajorityOfTheOthers(t *testing.T) {
	voter := func(node meta.NodeID) meta.Replica { return meta.Replica{Node: node, Lineage: 1, Role: meta.Voter} }
	learner := meta.Replica{Node: "c", Lineage: 2, Role: meta.Learner}
	as := func(role meta.Role, node meta.NodeID) meta.Replica {
		return meta.Replica{Node: node, Lineage: 1, Role: role}
	}
	for name, x := range map[string]struct {
		members  []meta.NodeID
		lineageC uint64
		copies   []meta.Replica
		there    map[meta.NodeID]uint64
		mayGo    bool
	}{
		"all are there":                             {[]meta.NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), voter("c")}, map[meta.NodeID]uint64{"b": 1, "c": 1}, true},
		"one is dead":                               {[]meta.NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), voter("c")}, map[meta.NodeID]uint64{"b": 1}, false},
		"it is back, its copy is not out yet":       {[]meta.NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), voter("b"), voter("c")}, map[meta.NodeID]uint64{"b": 1, "c": 2}, false},
		"its copy is out, the next not there yet":   {[]meta.NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), voter("b")}, map[meta.NodeID]uint64{"b": 1, "c": 2}, false},
		"the next is being filled":                  {[]meta.NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), voter("b"), learner}, map[meta.NodeID]uint64{"b": 1, "c": 2}, false},
		"the next is about to get its vote":         {[]meta.NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), as(meta.Promoting, "c")}, map[meta.NodeID]uint64{"b": 1, "c": 1}, false},
		"the second is about to get its vote":       {[]meta.NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), as(meta.Promoting, "b")}, map[meta.NodeID]uint64{"b": 1, "c": 1}, false},
		"its stand-in votes, one is on its way out": {[]meta.NodeID{"a", "b", "c", "d"}, 1, []meta.Replica{voter("a"), voter("b"), as(meta.Expelling, "c"), voter("d")}, map[meta.NodeID]uint64{"b": 1, "c": 1, "d": 1}, true},
		"one is on its way out without a stand-in":  {[]meta.NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("a"), voter("b"), as(meta.Expelling, "c")}, map[meta.NodeID]uint64{"b": 1, "c": 1}, false},
		"of two nodes one waits for the other":      {[]meta.NodeID{"a", "b"}, 0, []meta.Replica{voter("a"), voter("b")}, map[meta.NodeID]uint64{"b": 1}, true},
		"of two nodes the other is not there":       {[]meta.NodeID{"a", "b"}, 0, []meta.Replica{voter("a"), voter("b")}, nil, false},
		"it has the only replica":                   {[]meta.NodeID{"a", "b", "c"}, 2, []meta.Replica{voter("a"), learner}, map[meta.NodeID]uint64{"b": 1, "c": 2}, false},
		"it has no vote, so nothing depends on it":  {[]meta.NodeID{"a", "b", "c"}, 1, []meta.Replica{voter("b"), voter("c")}, nil, true},
	} {
		s := &meta.State{Replicas: 3, Nodes: map[meta.NodeID]*meta.Node{}, Partitions: []*meta.Partition{{Epoch: 1, Replicas: x.copies}}}
		for _, id := range x.members {
			s.Nodes[id] = &meta.Node{ID: id, Lineage: 1, State: meta.Active}
		}
		if c := s.Nodes["c"]; c != nil {
			c.Lineage = x.lineageC
		}
		if why := Short(s, "a", x.there); (why == "") != x.mayGo {
			t.Errorf("%s: %q", name, why)
		}
	}
}

// The learner on a replaces the voter on d. If both exited and a was then promoted, only two of four voters would be running.
func TestLearnerThatReplacesAMissingVoterCountsAsAVoter(t *testing.T) {
	for name, x := range map[string]struct {
		retired, running []meta.NodeID
		mayGo            bool
	}{
		"the retired node has exited": {[]meta.NodeID{"d"}, []meta.NodeID{"b", "c"}, false},
		"the retired node is running": {[]meta.NodeID{"d"}, []meta.NodeID{"b", "c", "d"}, true},
		"the voter has crashed":       {nil, []meta.NodeID{"b", "c"}, false},
		"all voters are running":      {nil, []meta.NodeID{"b", "c", "d"}, true},
		"the learner is also retired": {[]meta.NodeID{"a", "d"}, []meta.NodeID{"b", "c"}, true},
	} {
		part := &meta.Partition{Epoch: 1}
		s := &meta.State{Replicas: 3, Nodes: map[meta.NodeID]*meta.Node{}, Partitions: []*meta.Partition{part}}
		for id, role := range map[meta.NodeID]meta.Role{"a": meta.Learner, "b": meta.Voter, "c": meta.Voter, "d": meta.Leaving} {
			s.Nodes[id] = &meta.Node{ID: id, Lineage: 1, State: meta.Active}
			part.Replicas = append(part.Replicas, meta.Replica{Node: id, Lineage: 1, Role: role})
		}
		for _, id := range x.retired {
			s.Nodes[id].State, s.Nodes[id].Retired = meta.Draining, true
		}
		there := map[meta.NodeID]uint64{}
		for _, id := range x.running {
			there[id] = 1
		}
		if why := Short(s, "a", there); (why == "") != x.mayGo {
			t.Errorf("%s: got %q, want mayGo = %v", name, why, x.mayGo)
		}
	}
}

func TestLeavingWaitsForTheMetaGroup(t *testing.T) {
	there := map[meta.NodeID]uint64{"b": 1, "c": 1}
	for _, x := range []struct {
		electorate []meta.NodeID
		mayGo      bool
	}{
		{[]meta.NodeID{"a"}, true},
		{[]meta.NodeID{"a", "b"}, true}, // one of them is about to lose its vote
		{[]meta.NodeID{"a", "d"}, false},
		{[]meta.NodeID{"a", "b", "c"}, true},
		{[]meta.NodeID{"a", "b", "d"}, false},
		{[]meta.NodeID{"b", "d", "e"}, true}, // it has no vote
		{[]meta.NodeID{"a", "b", "c", "d", "e"}, false},
		{nil, true},
	} {
		if why := ShortOfVotes(x.electorate, "a", there); (why == "") != x.mayGo {
			t.Errorf("%v vote: %q", x.electorate, why)
		}
	}
}
