package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
)

// ZoneStatus reports whether all keys would remain available, and the metadata group would keep its
// majority, if all nodes of a zone failed right now.
type ZoneStatus struct {
	Zone     string        `json:"zone"` // "" for the nodes without a zone
	Nodes    []meta.NodeID `json:"nodes"`
	Survives bool          `json:"survives_loss"`
	Why      string        `json:"why,omitempty"` // set if Survives is false
}

func (g *View) zones() (all []ZoneStatus) {
	nodes := map[string][]meta.NodeID{}
	for _, id := range g.state.NodeIDs() {
		if n := g.state.Nodes[id]; n.State != meta.Removed {
			nodes[n.Zone] = append(nodes[n.Zone], id)
		}
	}
	if g.removed || len(nodes) == 1 && nodes[""] != nil {
		return nil
	}
	for _, zone := range slices.Sorted(maps.Keys(nodes)) {
		why := g.outageWithout(nodes[zone])
		all = append(all, ZoneStatus{Zone: zone, Nodes: nodes[zone], Survives: why == "", Why: why})
	}
	return all
}

// outageWithout returns why the cluster would not survive the failure of the given nodes, or "".
func (g *View) outageWithout(lost []meta.NodeID) string {
	if g.out.State == statusDown {
		return "some keys are already unavailable"
	}
	var reasons []string
	unavailable := 0
	for p := range g.durable() {
		if g.spareReplicas(p, lost...) < 0 {
			unavailable++
		}
	}
	if unavailable > 0 {
		reasons = append(reasons, fmt.Sprintf("%d of %d partitions would lose their quorum", unavailable, g.out.Count))
	}
	m := g.out.Meta
	failed := slices.Concat(lost, g.silent(m.Voters), g.unreliableVoters())
	left := slices.DeleteFunc(slices.Clone(m.Voters), func(id meta.NodeID) bool { return slices.Contains(failed, id) })
	if len(left) < m.Needed {
		reasons = append(reasons, fmt.Sprintf("%d of %d metadata voters would remain", len(left), len(m.Voters)))
	}
	return strings.Join(reasons, " and ")
}
