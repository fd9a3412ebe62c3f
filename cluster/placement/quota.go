package placement

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/cluster/ring"
)

// This file keeps replicas off a node on which they would exceed a percentage quota. While the partitions are equal,
// each node's share of a prefix follows its memory. A surplus or colocated keys can concentrate the prefix on a node.

// quotaLimits returns a limit for each percentage quota, in bytes of maxmemory. Like memory in spaceOn, a quota needs no
// headroom if a node of the same size holds as much, and does not hold up a node that only restores missing replicas.
func (pl *planner) quotaLimits(restores func(NodeID) bool) (quotas []ring.Quota) {
	s, m := pl.state, pl.seen.Memory
	if s.Surplus == nil && s.Colocation.Rules == nil {
		return nil
	}
	needs := map[string][]int64{}
	for p := range s.Partitions {
		for prefix, bytes := range m.QuotaNeeds[p] { // order: fills a map
			if needs[prefix] == nil {
				needs[prefix] = make([]int64, len(s.Partitions))
			}
			needs[prefix][p] = bytes
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(needs)) {
		q, held := ring.Quota{Sizes: needs[prefix], Room: map[NodeID]int64{}}, pl.heldByVoters(needs[prefix])
		for _, id := range s.NodeIDs() {
			limit := m.Room[id].MaxMemory
			if limit == 0 || restores(id) {
				continue
			}
			q.Room[id] = limit - limit/headroomShare
			for other, bytes := range held { // order: the maximum
				if size := m.Room[other].MaxMemory; 0 < size && size <= limit {
					q.Room[id] = max(q.Room[id], min(bytes, limit))
				}
			}
		}
		quotas = append(quotas, q)
	}
	return quotas
}

// quotaExcess returns the maxmemory that a node lacks for its quotas if it stores the given partitions.
func (pl *planner) quotaExcess(id NodeID, stores func(p int) bool) (most int64) {
	for _, q := range pl.limits.Quotas {
		room, limited := q.Room[id]
		var bytes, added int64
		for p, size := range q.Sizes {
			if stores(p) {
				bytes += size
				if !pl.holds(p, id) {
					added += size
				}
			}
		}
		if limited && added > 0 {
			most = max(most, bytes-room)
		}
	}
	return most
}
