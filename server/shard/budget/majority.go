package budget

import (
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// majorityLimit returns the highest limit that a majority of a partition's voters can keep. missing stands for the
// limit of a node that reports none.
func (pl *Planner) majorityLimit(part cluster.Partition, limitOf func(*node) int64, missing int64) int64 {
	limits := make([]int64, 0, 8)
	for _, r := range part.Replicas {
		if r.Role == meta.Learner {
			continue
		}

		limit := missing
		if i := slices.IndexFunc(pl.nodes, func(n *node) bool { return n.id == r.Node }); i >= 0 && limitOf(pl.nodes[i]) > 0 {
			limit = limitOf(pl.nodes[i])
		}
		limits = append(limits, limit)
	}
	if len(limits) == 0 {
		return missing
	}

	slices.Sort(limits)
	return limits[(len(limits)-1)/2]
}

// agreedMemory returns the maxmemory of a node, or that of the majority if it is larger in all of the node's partitions.
func (pl *Planner) agreedMemory(n *node) int64 {
	var largest int64
	for _, other := range pl.nodes {
		largest = max(largest, other.maxMemory)
	}

	agreed := largest
	for _, part := range pl.local.Topology.Partitions {
		if agreed > n.maxMemory && Stores(n.id, part) {
			agreed = min(agreed, pl.majorityLimit(part, func(n *node) int64 { return n.maxMemory }, largest))
		}
	}
	return max(agreed, n.maxMemory)
}
