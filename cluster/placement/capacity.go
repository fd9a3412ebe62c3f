package placement

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/ring"
	"github.com/cachedserver/cached/internal/layout"
)

// WhyNoCapacity returns why the cluster could hold as much data without the given node, and what would help.
// It returns "" if the node adds capacity, is needed for the replica count, or waits for a split, and also if the
// partitions differ in size.
func WhyNoCapacity(s *meta.State, m Memory, id NodeID) string {
	if len(s.CachePartitions()) > 1 { // every node adds to a split cache
		return ""
	}
	pl := plannerFor(s, &Observations{Memory: m}, layout.Durable)
	s, m = pl.state, pl.seen.Memory
	nodes := pl.members()
	unknown := slices.ContainsFunc(nodes, func(n ring.Node) bool { return n.Weight == 0 })
	if !s.Born() || s.CanSplit() || s.Surplus != nil || unknown || !pl.mayCarry(id) || len(nodes) <= s.Replicas {
		return ""
	}
	pl.placeWithinRoom()
	reduced := &planner{state: s, seen: &Observations{Memory: m, Nodes: map[NodeID]Health{id: {}}}}
	reduced.placeWithinRoom()
	others := reduced.members()
	partitions := len(s.Partitions)
	with, without := findBottleneck(nodes, pl.desired), findBottleneck(others, reduced.desired)
	if with.bytes > without.bytes {
		return ""
	}
	for i := range nodes {
		nodes[i].Zone = ""
	}
	zoneless := findBottleneck(nodes, ring.Place(partitions, s.Replicas, nodes, pl.desired))
	switch {
	case len(others) >= partitions*s.Replicas:
		return fmt.Sprintf("the cluster has more nodes than its %d replicas. To store more, raise maxmemory", partitions*s.Replicas)
	case s.Nodes[id].Memory <= with.bytes:
		return "its memory is too small for a full partition. Raise its maxmemory"
	case zoneless.bytes > with.bytes && slices.ContainsFunc(others, func(n ring.Node) bool { return n.Zone != s.Nodes[id].Zone }):
		return fmt.Sprintf("replicas are spread over the zones, and zone %q has the least memory for its share. Add nodes or memory until all zones have the same total maxmemory", with.node.Zone)
	}
	return fmt.Sprintf("partitions move as a whole, and node %s still stores %d of %d. To store more, add further nodes or raise maxmemory", with.node.ID, with.replicas, partitions)
}

// bottleneck is the node of a placement that fills up first.
type bottleneck struct {
	node     ring.Node
	replicas int64
	bytes    int64 // of memory per replica
}

func findBottleneck(nodes []ring.Node, table [][]NodeID) (b bottleneck) {
	counts := map[NodeID]int64{}
	for _, id := range slices.Concat(table...) {
		counts[id]++
	}
	for _, n := range nodes {
		if count := counts[n.ID]; count > 0 && (b.replicas == 0 || n.Weight/count < b.bytes) {
			b = bottleneck{n, count, n.Weight / count}
		}
	}
	return b
}
