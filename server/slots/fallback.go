package slots

import "github.com/cachedserver/cached/cluster"

// When phpredis cannot reach a master, it tries the other masters of CLUSTER SLOTS. It tries neither replicas
// nor its seeds, so it never recovers from the loss of the only master. If one member owns all slots, CLUSTER
// SLOTS therefore names up to two other members as the masters of one fallback slot each. They forward that
// slot's commands. The leader serves it too, so the map in CLUSTER NODES and SHARDS, which omits them, is also valid.

// The last slot is not a fallback slot, because its master is documented as the owner of colocated keys.
const (
	firstFallback = cluster.Slots - 3
	lastFallback  = cluster.Slots - 2
)

// IsFallback reports whether CLUSTER SLOTS may assign a slot to a member that does not lead it.
func IsFallback(slot int) bool { return firstFallback <= slot && slot <= lastFallback }

// withFallbacks returns the ranges for CLUSTER SLOTS. A fallback slot has no replicas, because a replica has only one master.
func (v *View) withFallbacks() []Range {
	if !v.fallbacks || len(v.Ranges) != 1 || v.Nodes[v.Ranges[0].Master].Slots != cluster.Slots {
		return v.Ranges
	}
	before, after := v.Ranges[0], v.Ranges[0]
	before.Last, after.First = firstFallback-1, firstFallback
	ranges := []Range{before}
	for i := range v.Members {
		if i != before.Master && v.Nodes[i].Up && IsFallback(after.First) {
			ranges = append(ranges, Range{First: after.First, Last: after.First, Master: i})
			after.First++
		}
	}
	if len(ranges) == 1 {
		return v.Ranges
	}
	return append(ranges, after)
}
