package budget

import "slices"

// NeedsEviction reports whether some leader should be evicting for this node's maxmemory.
func (pl *Planner) NeedsEviction() bool {
	for i := range pl.limits {
		if l := &pl.limits[i]; l.owner == pl.self {
			return pl.shortfall(l) > 0 && l.total.Evictable > 0
		}
	}
	return false
}

// Pause stops or resumes the evictions of all leaders for this node's maxmemory. A node pauses them while a snapshot
// would keep the victims in its memory, because its shortfall would otherwise last until no key is left.
func (pl *Planner) Pause(paused bool) { pl.self.paused = paused }

// Paused reports whether any node has paused its evictions.
func (pl *Planner) Paused() bool { return slices.ContainsFunc(pl.nodes, pl.pausedBy) }

// pausedBy ignores an old report, so that a node that hangs delays no writes. Evicting for it is safe, because
// its shortfall only returns with a new report.
func (pl *Planner) pausedBy(n *node) bool { return n.paused && !pl.overdue(n.heardAt) }
