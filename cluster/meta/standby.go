package meta

// With two replicas, a partition cannot commit while one of its voters restarts, and fencing that voter
// would discard its log. So a node that shuts down with a WAL stands by: its replicas become learners
// before it exits, and are promoted again when they have caught up. A cache replica does not
// survive the restart, but stands by too, which avoids the pause of a fence. See ../ARBITRATION.md.

// StandsBy reports whether a node that was shut down keeps its replicas until dead-after. A second shutdown
// ends that, because the cluster is then being stopped.
func (s *State) StandsBy(id NodeID) bool { return s.StandsByIn(s.Partition(0), id) }

// StandsByIn is StandsBy for a partition of either kind.
func (s *State) StandsByIn(p *Partition, id NodeID) bool {
	n := s.Nodes[id]
	if n == nil || !(n.KeepsLog || p.Cache && n.Stopped) || n.State != Active || n.Silent || !s.ArbitratesIn(p) {
		return false
	}
	for _, other := range s.Nodes { // order: any
		if other.ID != id && other.Stopped && !other.Silent {
			return false
		}
	}
	return true
}

// AwaitsDemotion reports whether a node that stands by still has to give up its vote in p.
func (s *State) AwaitsDemotion(p *Partition, id NodeID) bool {
	r := p.Find(id)
	if r == nil || s.Dead(r) || p.Fenced != 0 || !s.StandsByIn(p, id) {
		return false
	}
	return r.Generation == p.Demoting || len(p.Replicas) == 2 && p.Resting()
}
