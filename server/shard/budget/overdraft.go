package budget

import (
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// overdraft lets writes continue while evictions make room for a node's new replicas or waiting reservations.
// Both count against the node's limit immediately, but use no memory until the evictions are done. At least
// half of the freed memory repays the overdraft, so that writes cannot delay them indefinitely.
type overdraft struct {
	bytes     int64  // by which writes may exceed the limit
	total     int64  // the usage at the last update
	reserving int64  // the waiting reservations at the last update
	covers    []bool // the node's partitions at the last update
}

// updateOverdraft recalculates the overdraft of l, which is the maxmemory limit of n.
func (pl *Planner) updateOverdraft(n *node, l *limit) {
	o, total := &n.overdraft, l.total.Size()
	needed, incoming := l.reserve-l.room(), n.reserving
	bytes := o.bytes - max(o.total-total, 0)/2 + max(n.reserving-o.reserving, 0)
	for p, part := range pl.local.Topology.Partitions {
		if !slices.Contains(part.Replicas, cluster.Replica{Node: n.id, Role: meta.Learner}) {
			continue
		}
		for _, u := range pl.parts[p].groups {
			incoming += u.Stored
		}
		if o.covers != nil && !o.covers[p] {
			bytes = needed
		}
	}
	if needed <= l.total.Evictable {
		l.overdraft = max(min(bytes, needed, incoming), 0)
	}
	*o = overdraft{bytes: l.overdraft, total: total, reserving: n.reserving, covers: l.covers}
}
