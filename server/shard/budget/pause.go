package budget

import (
	"slices"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// While a snapshot holds a node's memory, room appears only as fast as the snapshot is read. Cache writes wait for it,
// and leave half of the reserve free. Protected writes take that half, and then overdraw the limit. If that is not
// enough either, their leader reports it, and the node spills the snapshot's copies to a file.

// hold is the state of a node whose snapshots keep evictions from making room.
type hold struct {
	at       int64 // ms; when they last did so; 0: never
	borrowed int64 // the part of the node's excess that this leader has admitted for protected writes
}

// borrow adds an admitted write to borrowed, and subtracts the bytes that evictions have repaid.
func (h *hold) borrow(bytes int64, l *limit) {
	h.borrowed = min(h.borrowed+bytes, max(-l.room()-l.overdraft, 0))
}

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
// Call it after each Update.
func (pl *Planner) Pause(paused bool) {
	pl.self.paused, pl.self.urgent = paused, false
	if !slices.ContainsFunc(pl.local.Groups, func(g store.Group) bool { return !g.Evicts }) {
		return // all writes are cache writes
	}

	for i := range pl.limits {
		l := &pl.limits[i]
		if l.node == "" {
			continue
		}

		l.owner.hold.borrow(0, l)
		if l.total.Evictable > 0 && (pl.pausedBy(l.owner) || pl.blocked(l)) {
			l.owner.hold.at = pl.local.Now
			w := pl.self.announced
			pl.self.urgent = pl.self.urgent || w.Protected && l.bytesOf(w) > max(l.protectedRoom(), 0)
		}
	}
}

// MustYield reports whether a protected write on some leader waits for this node's snapshots.
func (pl *Planner) MustYield() bool {
	return pl.self.hold.at == pl.local.Now && slices.ContainsFunc(pl.nodes, func(n *node) bool { return n.urgent && !pl.overdue(n.heardAt) })
}

// roomFor returns the largest write like w that a limit admits, if so many leaders share the given room. A hold outlasts
// its pause briefly, because a reader that keeps pace pauses evictions again and again.
func (pl *Planner) roomFor(w Write, l *limit, room, leaders int64) int64 {
	switch {
	case l.node == "" || l.owner.hold.at == 0 || pl.overdue(l.owner.hold.at):
		return room / leaders
	case w.Protected:
		return max(room/leaders, min(l.protectedRoom(), l.total.Evictable))
	}
	return (room - l.reserve/2) / leaders
}

// protectedRoom returns the largest protected write that fits into a node's overdraft. Each leader keeps its share
// of the overdraft if other memory has caused the excess.
func (l *limit) protectedRoom() int64 {
	overdraft := reserve.ProtectedOverdraft.Of(l.owner.maxMemory)
	return max(l.room()+l.overdraft+overdraft, overdraft/l.leaders-l.owner.hold.borrowed)
}

// Paused reports whether any node has paused its evictions.
func (pl *Planner) Paused() bool { return slices.ContainsFunc(pl.nodes, pl.pausedBy) }

// pausedBy ignores an old report, so that a node that hangs delays no writes. Evicting for it is safe, because
// its shortfall only returns with a new report.
func (pl *Planner) pausedBy(n *node) bool { return n.paused && !pl.overdue(n.heardAt) }
