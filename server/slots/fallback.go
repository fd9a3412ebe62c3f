package slots

import "github.com/cachedserver/cached/cluster"

// Some clients learn of a failover only from another master in CLUSTER SLOTS. They ask neither replicas nor
// their seeds, so they never recover from the loss of the only master. If one member owns all slots, CLUSTER
// SLOTS therefore names up to two other members as the masters of some fallback slots, whose commands they
// forward. The leader serves those slots too, so the map in CLUSTER NODES and SHARDS, which omits them, is also valid.

// Fallbacks is the number of slots that each fallback master gets.
type Fallbacks int

// lastSlot is not a fallback slot, because its master is documented as the owner of colocated keys.
const lastSlot = cluster.Slots - 1

func (f Fallbacks) first() int { return lastSlot - 2*int(f) }

// Has reports whether CLUSTER SLOTS may assign a slot to a member that does not lead it.
func (f Fallbacks) Has(slot int) bool { return f.first() <= slot && slot < lastSlot }

// withFallbacks returns the ranges for CLUSTER SLOTS. A fallback slot has no replicas, because a replica has only one master.
func (v *View) withFallbacks() []Range {
	if len(v.Ranges) != 1 || v.Nodes[v.Ranges[0].Master].Slots != cluster.Slots {
		return v.Ranges
	}
	before, after := v.Ranges[0], v.Ranges[0]
	after.First = v.fallbacks.first()
	before.Last = after.First - 1
	ranges := []Range{before}
	for i := range v.Members {
		if i != before.Master && v.Nodes[i].Up && v.fallbacks.Has(after.First) {
			ranges = append(ranges, Range{First: after.First, Last: after.First + int(v.fallbacks) - 1, Master: i})
			after.First += int(v.fallbacks)
		}
	}
	if len(ranges) == 1 {
		return v.Ranges
	}
	return append(ranges, after)
}
