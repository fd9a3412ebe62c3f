package placement

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestPlanForUnhealthyNodes(t *testing.T) {
	for name, x := range map[string]struct {
		replicas  int
		unhealthy string // node IDs; a leads
		transfer  NodeID
		fence     NodeID
	}{
		"a leader hands over":                    {3, "a", "b", ""},
		"a leader skips an unhealthy follower":   {3, "ab", "c", ""},
		"a leader stays if no other can lead":    {3, "abc", "", ""},
		"one of three replicas is not fenced":    {3, "b", "", ""},
		"one of two replicas is fenced":          {2, "b", "", "b"},
		"a leader hands over before the fence":   {2, "a", "b", ""},
		"the last healthy node does not fence":   {2, "bcd", "", ""},
		"two unhealthy replicas both keep going": {2, "ab", "", ""},
	} {
		s := stateWithRoles(x.replicas, slices.Repeat([]meta.Role{meta.Voter}, x.replicas)...)
		g := Group{Leader: "a", Epoch: 1, Term: 2}
		for _, r := range s.Partitions[0].Replicas {
			g.Servers = append(g.Servers, Server{Node: r.Node, Generation: r.Generation, Voter: true, CaughtUp: true, Contact: true})
		}
		o := &Observations{Nodes: map[NodeID]Health{}, Partitions: []Group{g}}
		for id := range s.Nodes {
			o.Nodes[id] = Health{Alive: true, MayLead: true, Unhealthy: slices.Contains([]byte(x.unhealthy), id[0])}
		}
		var transfer, fence NodeID
		for _, step := range Plan(s, o) {
			if step.Action == Transfer {
				transfer = step.Replica.Node
			} else if step.Command.Kind == meta.FenceReplica {
				fence = step.Command.ID
			}
		}
		if transfer != x.transfer || fence != x.fence {
			t.Errorf("%s: transfer to %q and fence of %q, want %q and %q", name, transfer, fence, x.transfer, x.fence)
		}
	}
}
