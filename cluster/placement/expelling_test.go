package placement

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// expelling is a partition of three copies at most, led by a, as its leader reports it.
func expelling(roles map[NodeID]meta.Role, idle ...NodeID) (*meta.State, *Observations) {
	s, part, g := meta.New(), &meta.Partition{Epoch: 1}, Group{Leader: "a", Epoch: 1, Term: 1}
	seen := &Observations{Nodes: map[NodeID]Health{}, DeadAfter: time.Minute}
	member := func(id NodeID) {
		s.Nodes[id] = &meta.Node{ID: id, State: meta.Active, Incarnation: 1, Lineage: 1}
		seen.Nodes[id] = Health{Alive: true, MayLead: true}
	}
	for i, id := range []NodeID{"a", "b", "c"} {
		if role, ok := roles[id]; ok {
			member(id)
			part.Replicas = append(part.Replicas, meta.Replica{Node: id, Lineage: 1, Generation: uint64(i + 1), Role: role})
			g.Servers = append(g.Servers, Server{Node: id, Generation: uint64(i + 1), Voter: true, CaughtUp: true, Contact: true})
		}
	}
	for _, id := range idle {
		member(id)
	}
	s.ClusterID, s.Replicas, s.Generation, s.Partitions, seen.Partitions = "c", 3, 3, []*meta.Partition{part}, []Group{g}
	return s, seen
}

func expelled(steps []Step) (all []NodeID) {
	for _, step := range steps {
		if step.Action == Expel {
			all = append(all, step.Replica.Node)
		}
	}
	return all
}

// TestARevertedMoveWaitsForReplicas: b was to leave, which was called off: it goes out and in
// again, but not while a alone would have everything, though three copies are possible.
func TestARevertedMoveWaitsForReplicas(t *testing.T) {
	for name, c := range map[string]func(*meta.State, *Observations){
		"a was silent, and the table does not know yet that it is back": func(s *meta.State, _ *Observations) { s.Nodes["a"].Silent = true },
		"d is silent, and may come back": func(s *meta.State, o *Observations) {
			s.Nodes["d"].Silent, o.Nodes["d"] = true, Health{DeadFor: time.Hour}
		},
	} {
		s, seen := expelling(map[NodeID]meta.Role{"a": meta.Voter, "b": meta.Expelling}, "d")
		c(s, seen)
		if got := expelled(Plan(s, seen)); got != nil {
			t.Errorf("%s: %q is expelled", name, got)
		}
	}
	s, seen := expelling(map[NodeID]meta.Role{"a": meta.Voter, "b": meta.Expelling})
	if got := expelled(Plan(s, seen)); !slices.Equal(got, []NodeID{"b"}) {
		t.Errorf("with two nodes %q is expelled, want b", got)
	}
}

// TestTwoRevertedMovesGoInTurn: each of them stays while the other is out.
func TestTwoRevertedMovesGoInTurn(t *testing.T) {
	s, seen := expelling(map[NodeID]meta.Role{"a": meta.Voter, "b": meta.Expelling, "c": meta.Expelling})
	if got := expelled(Plan(s, seen)); !slices.Equal(got, []NodeID{"b"}) {
		t.Fatalf("%q is expelled, want b", got)
	}
	s, seen = expelling(map[NodeID]meta.Role{"a": meta.Voter, "c": meta.Expelling}, "b")
	if got := expelled(Plan(s, seen)); got != nil {
		t.Errorf("%q is expelled before b is back", got)
	}
}

// TestAnOldPlanMakesNobodyAVoter who is being expelled since: voters are surely in their
// group, and one who is not could go on alone without what was acknowledged.
func TestAnOldPlanMakesNobodyAVoter(t *testing.T) {
	s, seen := expelling(map[NodeID]meta.Role{"a": meta.Voter, "b": meta.Leaving, "c": meta.Voter})
	old := Plan(s, seen)[0].Command
	if old.Kind != meta.SetRole || old.ID != "b" || old.Role != meta.Voter {
		t.Fatalf("the plan is %+v", old)
	}
	s, err := meta.Apply(s, meta.Command{Kind: meta.SetRole, ID: "b", Generation: 2, From: meta.Leaving, Role: meta.Expelling})
	if err != nil {
		t.Fatal(err)
	}
	if s, err = meta.Apply(s, old); !errors.Is(err, meta.ErrStale) || s.Partitions[0].Find("b").Role != meta.Expelling {
		t.Errorf("%v: b is a %v", err, s.Partitions[0].Find("b").Role)
	}
}
