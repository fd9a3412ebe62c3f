package budget

import (
	"math"
	"slices"
)

// During a shortage, a node limits its data to the size that it had, and the leaders evict for all further growth. The
// node cannot take that size from its replicas. They may be resyncing, and they shrink while the leaders make room for
// a large write. The limit would follow them down, and cause further evictions.

// expectation is the size that this node's replicas will have when they have applied all writes.
type expectation struct {
	bytes      int64
	at         int64 // ms; when bytes was set
	known      bool  // all of their leaders have reported
	partitions int   // that this node stores
	gained     bool  // the last Update found more partitions than the one before
}

// Expected returns the size of this node's replicas with the admitted and announced writes, after compression.
// It is math.MaxInt64/4 while a leader has not reported. gained reports whether the last Update added a replica.
func (pl *Planner) Expected() (bytes int64, gained bool) {
	x := &pl.expectation
	if !x.known {
		return math.MaxInt64 / 4, x.gained
	}
	return x.bytes, x.gained
}

func (pl *Planner) updateExpectation() {
	x := &pl.expectation
	i := slices.IndexFunc(pl.limits, func(l limit) bool { return l.node == pl.self.id })
	if i < 0 {
		*x = expectation{}
		return
	}
	l := &pl.limits[i]

	partitions, known := 0, true
	for p, covered := range l.covers {
		if covered {
			partitions++
			known = known && pl.parts[p].leader != nil
		}
	}
	x.gained, x.partitions, x.known = partitions > x.partitions, partitions, known

	var announced int64
	for _, n := range pl.nodes {
		announced = max(announced, pl.announcedBy(n, l))
	}

	// The size falls with a delay, because a write counts nowhere between its admission and its partition's queue.
	bytes := l.total.Size() + announced - l.saved
	if bytes >= x.bytes || pl.overdue(x.at) {
		x.bytes, x.at = bytes, pl.local.Now
	}
}
