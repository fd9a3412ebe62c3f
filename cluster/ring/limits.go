package ring

// Limits restricts the replicas that nodes receive. The zero value restricts nothing.
type Limits struct {
	Sizes []int64          // bytes by partition
	Room  map[NodeID]int64 // the bytes that a node can hold; a node that is not listed has no limit

	// Capped nodes do not exceed their proportional share of the replicas for the sake of the zones.
	Capped map[NodeID]bool
}

// filter reports whether a node may receive a replica of partition p.
type filter func(p, node int) bool

// fits reports whether a node has room for p in addition to its other replicas.
func (pl *placement) fits(p, node int) bool {
	room, limited := pl.limits.Room[pl.nodes[node].ID]
	if !limited {
		return true
	}
	for _, q := range pl.carried[node] {
		room -= pl.limits.Sizes[q]
	}
	return pl.limits.Sizes[p] <= room
}

// accepts reports whether p fits on a node that has not reached its cap.
func (pl *placement) accepts(p, node int) bool {
	return (!pl.limits.Capped[pl.nodes[node].ID] || len(pl.carried[node]) < pl.share[node]) && pl.fits(p, node)
}

// candidates returns the strictest filter that leaves a node for a missing replica of p.
func (pl *placement) candidates(p int) filter {
	for _, allowed := range []filter{pl.accepts, pl.fits} {
		if pl.leastCrowd(p, allowed) < len(pl.nodes) {
			return allowed
		}
	}
	return func(int, int) bool { return true }
}
