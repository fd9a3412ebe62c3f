package meta

import "testing"

// stateWithRoles returns a cluster of the nodes a to d. Its one partition has replicas with the given
// roles on the first nodes, and their generations start at 1.
func stateWithRoles(replicas int, roles ...Role) *State {
	s := New()
	s.ClusterID, s.Replicas, s.Feature, s.Generation = "c", replicas, FeatureRelease6, uint64(len(roles))
	s.Partitions = []*Partition{{Epoch: 1}}
	for i, id := range []NodeID{"a", "b", "c", "d"} {
		s.Nodes[id] = &Node{ID: id, Incarnation: 1, Lineage: 1, Version: FeatureRelease6}
		if i < len(roles) {
			s.Partitions[0].Replicas = append(s.Partitions[0].Replicas, Replica{Node: id, Lineage: 1, Generation: uint64(i + 1), Role: roles[i]})
		}
	}
	return s
}

var fenceA = Command{Kind: FenceReplica, ID: "a", Generation: 1}

func TestFenceNeedsAVoterThatKeptItsState(t *testing.T) {
	for name, change := range map[string]func(*State){
		"the survivor is a learner":          func(s *State) { s.Partitions[0].Replicas[1].Role = Learner },
		"the survivor may not vote yet":      func(s *State) { s.Partitions[0].Replicas[1].Role = Promoting },
		"the survivor may have been removed": func(s *State) { s.Partitions[0].Replicas[1].Role = Expelling },
		"the survivor restarted empty":       func(s *State) { s.Nodes["b"].Lineage++ },
		"the replica continues alone":        func(s *State) { s.Partitions[0].Sole = 1 },
		"three replicas":                     func(s *State) { s.Replicas = 3 },
		"two nodes":                          func(s *State) { delete(s.Nodes, "c"); delete(s.Nodes, "d") },
		"rolling upgrade":                    func(s *State) { s.Feature = FeatureRelease5 },
	} {
		s := stateWithRoles(2, Voter, Voter)
		if _, err := Apply(s, fenceA); err != nil {
			t.Fatal(err)
		}
		change(s)
		if _, err := Apply(s, fenceA); err == nil {
			t.Errorf("%s: the fence was accepted", name)
		}
	}
}

func TestFenceFreezesTheSurvivors(t *testing.T) {
	s, err := Apply(stateWithRoles(2, Voter, Voter, Expelling, Learner), fenceA)
	if err != nil {
		t.Fatal(err)
	}
	promote := Command{Kind: SetRole, ID: "d", Generation: 4, Role: Promoting}
	for _, c := range []Command{
		{Kind: FenceReplica, ID: "b", Generation: 2},
		{Kind: FenceReplica, ID: "c", Generation: 3},
		{Kind: SetRole, ID: "a", Generation: 1, Role: Voter},
		{Kind: SetRole, ID: "b", Generation: 2, Role: Expelling},
		{Kind: Unassign, ID: "c", Generation: 3},
		promote,
	} {
		if _, err := Apply(s, c); err == nil {
			t.Errorf("%s of %s was accepted during the fence", c.Kind, c.ID)
		}
	}
	if _, err := Apply(s, Command{Kind: Many, Batch: []Command{{Kind: Unassign, ID: "a", Generation: 1}, promote}}); err != nil {
		t.Errorf("after the fence: %v", err)
	}
}

func TestFencedReplicaNeverContinuesInTheSameEpoch(t *testing.T) {
	s, err := Apply(stateWithRoles(2, Voter, Voter), fenceA)
	if err != nil {
		t.Fatal(err)
	}
	s.Nodes["b"].Lineage++
	ends := []LogEnd{{Node: "a", Generation: 1, Voters: []uint64{1, 2}, Term: 2, Index: 9}}
	if _, err := Apply(s, Command{Kind: PromoteSurvivor, Epoch: 1, ID: "a", Generation: 1, LogEnds: ends}); err == nil {
		t.Error("the fenced replica became the survivor")
	}
}

func TestOnlyAKeptReplicaEndsItsFenceAsALearner(t *testing.T) {
	for _, keep := range []bool{false, true} {
		fence := fenceA
		fence.Demote = keep
		s, err := Apply(stateWithRoles(2, Voter, Voter), fence)
		if err != nil {
			t.Fatal(err)
		}

		setRole := Command{Kind: SetRole, ID: "a", Generation: 1, Role: Learner}
		if s, err = Apply(s, setRole); (err == nil) != keep {
			t.Fatalf("keep %t: the demotion returns %v", keep, err)
		}
		if !keep {
			continue
		}
		if p := s.Partitions[0]; p.Fenced != 0 || !p.Replicas[0].Kept {
			t.Errorf("after the demotion: %+v", p)
		}

		setRole.Role = Promoting
		if s, err = Apply(s, setRole); err != nil || s.Partitions[0].Replicas[0].Kept {
			t.Errorf("the promotion returns %v, and leaves %+v", err, s.Partitions[0])
		}
	}
}
