package ring

// Limits restricts the replicas that nodes receive. The zero value restricts nothing.
type Limits struct {
	Sizes []int64          // bytes by partition
	Room  map[NodeID]int64 // the bytes that a node can hold; a node that is not listed has no limit

	// Capped nodes do not exceed their proportional share of the replicas for the sake of the zones.
	Capped map[NodeID]bool

	// Surplus has the bytes by which each partition exceeds the others, or is nil. They reduce the weight of its nodes.
	Surplus []int64

	Quotas []Quota
}

// Quota is a further limit, on a part of the keys. Its fields are like those of Limits.
type Quota struct {
	Sizes []int64
	Room  map[NodeID]int64
}

// filter reports whether a node may receive a replica of partition p.
type filter func(p, node int) bool

// fits reports whether a node has room for p in addition to its other replicas.
func (pl *placement) fits(p, node int) bool {
	for _, q := range pl.limits.Quotas {
		if q.Sizes[p] > 0 && !pl.fitsInto(q, p, node) {
			return false
		}
	}
	return pl.fitsInto(Quota{pl.limits.Sizes, pl.limits.Room}, p, node)
}

func (pl *placement) fitsInto(limit Quota, p, node int) bool {
	room, limited := limit.Room[pl.nodes[node].ID]
	if !limited {
		return true
	}
	for _, q := range pl.carried[node] {
		room -= limit.Sizes[q]
	}
	return limit.Sizes[p] <= room
}

// accepts reports whether p fits on a node that has not reached its cap.
func (pl *placement) accepts(p, node int) bool {
	return pl.belowCap(p, node) && pl.fits(p, node)
}

func (pl *placement) belowCap(_, node int) bool {
	return !pl.limits.Capped[pl.nodes[node].ID] || len(pl.carried[node]) < pl.share[node]
}

// candidates returns the strictest filter that leaves a node for a missing replica of p. If no node has room,
// the caps spread the evictions, which would otherwise be those that the fullest zone needs.
func (pl *placement) candidates(p int) filter {
	for _, allowed := range []filter{pl.accepts, pl.fits, pl.belowCap} {
		if pl.leastCrowd(p, allowed) < len(pl.nodes) {
			return allowed
		}
	}
	return func(int, int) bool { return true }
}
