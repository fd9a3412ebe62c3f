package cluster

import (
	"cmp"
	"math"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// Capacity estimates how much data the cluster can hold with its current placement, if the keys are
// spread evenly over the partitions. Like DataStatus, it counts one replica of each partition.
type Capacity struct {
	Bytes     int64    `json:"bytes"`
	LimitedBy []NodeID `json:"limited_by"` // the nodes with the least memory per replica
}

// capacity returns nil if the memory of a node with replicas is unknown.
func (g *statusBuilder) capacity() *Capacity {
	return g.capacityWith(int64(len(g.state.Partitions)), g.state.Carries)
}

// capacityWith is capacity for any placement. carries returns the number of replicas on a node.
func (g *statusBuilder) capacityWith(partitions int64, carries func(NodeID) int) (c *Capacity) {
	for _, id := range g.state.NodeIDs() {
		n, replicas := g.state.Nodes[id], int64(carries(id))
		if replicas == 0 || n.Silent || n.State == meta.Removed {
			continue
		}
		memory := cmp.Or(g.accounts[id].Memory, n.Memory)
		switch bytes := min(memory/replicas, math.MaxInt64/partitions) * partitions; {
		case memory == 0:
			return nil
		case c == nil || bytes < c.Bytes:
			c = &Capacity{Bytes: bytes, LimitedBy: []NodeID{id}}
		case bytes == c.Bytes:
			c.LimitedBy = append(c.LimitedBy, id)
		}
	}
	return c
}

// noteNewestNode reports if the member that joined last adds no capacity.
func (g *statusBuilder) noteNewestNode() {
	if len(g.state.Nodes) == 0 {
		return
	}
	newest := slices.MaxFunc(g.state.NodeIDs(), func(a, b NodeID) int { return cmp.Compare(g.state.Nodes[a].Number, g.state.Nodes[b].Number) })
	if why := placement.WhyNoCapacity(g.state, g.memory(), newest); why != "" {
		g.note("node %s adds no capacity, because %s", newest, why)
	}
}
