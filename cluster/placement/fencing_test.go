package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestFullStopPostponesFencingUntilDeadAfter(t *testing.T) {
	for _, x := range []struct{ fullStop, silent, want bool }{{false, false, true}, {true, false, false}, {true, true, true}} {
		s := stateWithRoles(2, meta.Voter, meta.Voter)
		s.Nodes["a"].FullStop, s.Nodes["a"].Silent = x.fullStop, x.silent
		report := Stalled{meta.LogEnd{Node: "b", Generation: 2, Voters: []uint64{1, 2}, Term: 2, Index: 9}, time.Second}
		steps := Plan(s, &Observations{
			Nodes: map[NodeID]Health{"b": {Alive: true, MayLead: true}}, Stalled: map[int][]Stalled{0: {report}}, FenceAfter: time.Second,
		})
		if fenced := slices.ContainsFunc(steps, func(s Step) bool { return s.Command.Kind == meta.FenceReplica }); fenced != x.want {
			t.Errorf("%+v: steps %+v", x, steps)
		}
	}
}

func TestFenceFollowsTheSymptoms(t *testing.T) {
	well, stuttering := Health{Alive: true, MayLead: true, Heard: true}, Health{Alive: true, MayLead: true, Heard: true, Lapses: 2}
	for name, x := range map[string]struct {
		a, b       Health
		unwell     NodeID
		sinceLapse time.Duration
		want       NodeID
	}{
		"the first replica stutters":           {a: stuttering, b: well, want: "a"},
		"the second replica stutters":          {a: well, b: stuttering, want: "b"},
		"the second replica is unreachable":    {a: stuttering, b: Health{Alive: true, MayLead: true}, want: "b"},
		"the second replica loses packets":     {a: well, b: Health{Alive: true, MayLead: true, Heard: true, Delay: time.Second}, want: "b"},
		"the controller is unwell":             {a: well, b: stuttering, unwell: "c"},
		"the controller's replica stutters":    {a: well, b: stuttering, unwell: "b", want: "b"},
		"all nodes have had the same lapses":   {a: stuttering, b: stuttering, unwell: "b"},
		"the controller has just been cut off": {a: well, b: stuttering, sinceLapse: time.Second},
	} {
		var stalled []Stalled
		for i, id := range []NodeID{"a", "b"} {
			stalled = append(stalled, Stalled{meta.LogEnd{Node: id, Generation: uint64(i + 1), Voters: []uint64{1, 2}, Term: 2, Index: 9}, 3 * time.Second})
		}
		seen := &Observations{
			Nodes: map[NodeID]Health{"a": x.a, "b": x.b}, Stalled: map[int][]Stalled{0: stalled}, FenceAfter: time.Second,
			Unwell: x.unwell, SinceLapse: x.sinceLapse,
		}

		var fenced NodeID
		for _, step := range Plan(stateWithRoles(2, meta.Voter, meta.Voter), seen) {
			if step.Command.Kind == meta.FenceReplica {
				fenced = step.Command.ID
			}
		}
		if fenced != x.want {
			t.Errorf("%s: %q is fenced, want %q", name, fenced, x.want)
		}
	}
}

// After a network blip, healthy nodes have lapses and delays too.
func TestFenceTakesTheNodeThatAllStalledPartitionsShare(t *testing.T) {
	s := stateWithRoles(2, meta.Voter, meta.Voter)
	second := *s.Partitions[0]
	second.Replicas = slices.Clone(second.Replicas)
	second.Replicas[1].Node = "c"
	s.Partitions = append(s.Partitions, &second)

	well := Health{Alive: true, MayLead: true, Heard: true, Lapses: 1, Delay: time.Second}
	seen := &Observations{
		Nodes:   map[NodeID]Health{"a": {Alive: true, MayLead: true, Heard: true}, "b": well, "c": well},
		Stalled: map[int][]Stalled{}, FenceAfter: time.Second,
	}
	for p, part := range s.Partitions {
		for _, r := range part.Replicas {
			end := meta.LogEnd{Node: r.Node, Generation: r.Generation, Voters: []uint64{1, 2}, Term: 2, Index: 9}
			seen.Stalled[p] = append(seen.Stalled[p], Stalled{end, 3 * time.Second})
		}
	}

	var fenced []NodeID
	for _, step := range Plan(s, seen) {
		if step.Command.Kind == meta.FenceReplica {
			fenced = append(fenced, step.Command.ID)
		}
	}
	if !slices.Equal(fenced, []NodeID{"a", "a"}) {
		t.Errorf("the replicas on %q are fenced", fenced)
	}
}

// stateWithRoles returns a cluster of the nodes a to d. Its one partition has replicas with the given
// roles on the first nodes, and their generations start at 1.
func stateWithRoles(replicas int, roles ...meta.Role) *meta.State {
	s := meta.New()
	s.ClusterID, s.Replicas, s.Feature, s.Generation = "c", replicas, meta.OldestProtocol, uint64(len(roles))
	s.Partitions = []*meta.Partition{{Epoch: 1}}
	for i, id := range []NodeID{"a", "b", "c", "d"} {
		s.Nodes[id] = &meta.Node{ID: id, Incarnation: 1, Lineage: 1, Version: meta.OldestProtocol}
		if i < len(roles) {
			s.Partitions[0].Replicas = append(s.Partitions[0].Replicas, meta.Replica{Node: id, Lineage: 1, Generation: uint64(i + 1), Role: roles[i]})
		}
	}
	return s
}
