package budget

import "math"

// MaxWrite returns the size of the largest write to a partition that fits after evictions:
// into the quota of a prefix, or for "" into the memory of all replicas.
func (pl *Planner) MaxWrite(p int, prefix string) int64 {
	most := int64(math.MaxInt64)
	for i := range pl.limits {
		if l := &pl.limits[i]; l.prefix == prefix && l.covers[p] {
			most = min(most, l.maxWrite())
		}
	}
	return most
}

// LargestEviction returns the most that every replica of a partition evicts for one write.
func (pl *Planner) LargestEviction(p int) int64 {
	most := int64(math.MaxInt64)
	for i := range pl.limits {
		if l := &pl.limits[i]; l.prefix == "" && l.covers[p] {
			most = min(most, l.largest)
		}
	}
	return most
}

// Feasible reports whether evictions can make room for a write.
func (pl *Planner) Feasible(w Write) bool {
	return pl.within(w, (*limit).maxWrite)
}

// Admit takes room for a write if that is safe without asking the other leaders.
func (pl *Planner) Admit(w Write) bool {
	return pl.take(w, func(l *limit) int64 {
		hidden := max(l.unreported, 0) + l.admitted // the other leaders may be as far ahead of their reports
		room := l.room() + l.overdraft - (l.leaders-1)*hidden
		for _, n := range pl.nodes {
			room -= pl.announcedBy(n, l)
		}
		return pl.roomFor(w, l, room, l.leaders)
	})
}

// Repayable reports whether evictions can make room for a write after it has been applied.
func (pl *Planner) Repayable(w Write) bool {
	return pl.within(w, func(l *limit) int64 {
		return min(l.maxWrite(), max((l.room()+l.withheld())/l.leaders, 0)+l.total.Evictable)
	})
}

// Overdraw takes room for a repayable write, unless a limit is already exceeded by half of its largest eviction.
func (pl *Planner) Overdraw(w Write) bool {
	return pl.take(w, func(l *limit) int64 {
		if l.room()+l.overdraft < -l.largest/2 {
			return 0
		}
		return math.MaxInt64
	})
}

// Announce asks the other leaders to make room for a write that has waited since the given
// time, in ms. It replaces the previous announcement.
func (pl *Planner) Announce(w Write, since int64) {
	pl.self.announced, pl.self.since = w, since
	pl.announcedWith = pl.Ask()
}

// Withdraw cancels the announcement.
func (pl *Planner) Withdraw() {
	pl.self.announced, pl.self.urgent, pl.mustReport = Write{}, false, true
}

// WaitsSince reports whether some node has announced a write that began to wait by the given time, in ms.
func (pl *Planner) WaitsSince(t int64) bool {
	for _, n := range pl.nodes {
		if n.announced.Bytes > 0 && n.since <= t && pl.parts[n.announced.Partition].leader == n {
			return true
		}
	}
	return false
}

// AdmitAnnounced takes room for the announced write, if the other leaders have acknowledged it
// and it fits beside their older announcements. The caller must then call Withdraw.
func (pl *Planner) AdmitAnnounced() bool {
	return pl.Answered(pl.announcedWith) && pl.take(pl.self.announced, func(l *limit) int64 {
		room := l.room() + l.overdraft
		for _, n := range pl.nodes {
			if n.since < pl.self.since || n.since == pl.self.since && n.id < pl.self.id {
				room -= pl.announcedBy(n, l)
			}
		}
		return pl.roomFor(pl.self.announced, l, room, 1)
	})
}

// announcedBy returns how many bytes of a node's announced write count against a limit.
func (pl *Planner) announcedBy(n *node, l *limit) int64 {
	if pl.parts[n.announced.Partition].leader != n {
		return 0
	}
	return l.bytesOf(n.announced)
}

// Tolerance returns by how many more bytes this node's partitions may change before Update
// should be called again.
func (pl *Planner) Tolerance() int64 {
	least := int64(math.MaxInt64)
	for i := range pl.limits {
		l := &pl.limits[i]
		least = min(least, l.tolerance()-l.admitted)
	}
	return least
}

// within reports whether a write is at most as large as every limit allows.
func (pl *Planner) within(w Write, allows func(*limit) int64) bool {
	for i := range pl.limits {
		l := &pl.limits[i]
		if bytes := l.bytesOf(w); bytes > 0 && !l.evictsOnly && bytes > allows(l) {
			return false
		}
	}
	return true
}

// take charges a write to all limits, or to none.
func (pl *Planner) take(w Write, allows func(*limit) int64) bool {
	if !pl.within(w, allows) {
		return false
	}
	for i := range pl.limits {
		l := &pl.limits[i]
		l.admitted += l.bytesOf(w)
		if w.Protected && l.owner != nil {
			l.owner.hold.borrow(l.bytesOf(w), l)
		}
	}
	return true
}
