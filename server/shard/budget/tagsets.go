package budget

import "slices"

// Each limit evicts collections without a TTL last, so that a value never outlives the tag set that would invalidate
// it. That suffices while all nodes run short together. An unsplit durable partition fills only its own nodes, however,
// and would evict their tag sets while a split cache keeps the values on the other nodes. Such a node therefore keeps
// its last collections. Protected writes can fail that much earlier, until the planner has moved the cache replicas away.

const (
	// A node is crowded if keys that cannot be evicted leave less than 1/crowdedShare of its memory.
	crowdedShare = 4
	// A crowded node keeps collections of at most 1/keptShare of its memory. More than that is a cache of collections.
	keptShare = 16
)

func (l *limit) crowded() bool { return l.total.Stored-l.total.Evictable > l.size-l.size/crowdedShare }

// keepTagSets stops crowded nodes from evicting their last collections. All limits must be those of nodes.
func (pl *Planner) keepTagSets() {
	for i := range pl.limits {
		l := &pl.limits[i]
		if !l.crowded() {
			continue
		}

		var collections int64
		for _, u := range pl.candidates(l, nil) {
			if pl.goesLast(u) {
				collections += u.Evictable
			}
		}
		l.keepsLast = collections > 0 && collections <= l.size/keptShare && pl.hasValuesOutOfReach()
		if l.keepsLast {
			l.total.Evictable -= collections
		}
	}
}

// hasValuesOutOfReach reports whether a partition that no crowded node stores may have cached values.
func (pl *Planner) hasValuesOutOfReach() bool {
	isValue := func(u Usage) bool { return u.Evictable > 0 && pl.groupOf(u.Prefix).Tiered && !pl.goesLast(u) }
	for id, p := range pl.parts {
		squeezed := slices.ContainsFunc(pl.limits, func(l limit) bool { return l.covers[id] && l.crowded() })
		if !squeezed && slices.ContainsFunc(p.groups, isValue) {
			return true
		}
	}
	return false
}

// goesLast reports whether the next victim of a group is a collection that must outlast all cached values.
func (pl *Planner) goesLast(u Usage) bool { return pl.groupOf(u.Prefix).GoesLast(u.Coldness) }
