package meta

// With two replicas, a partition cannot commit while one of its voters restarts, and fencing that voter
// would discard its log. So a node that shuts down with a WAL stands by: its replicas become learners
// before it exits, and are promoted again when they have caught up. See ../ARBITRATION.md.

// StandsBy reports whether a node that was shut down keeps its replicas until dead-after. A second shutdown
// ends that, because the cluster is then being stopped.
func (s *State) StandsBy(id NodeID) bool {
	n := s.Nodes[id]
	if n == nil || !n.KeepsLog || n.State != Active || n.Silent || !s.Arbitrates() {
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
	if r == nil || s.Dead(r) || p.Fenced != 0 || !s.StandsBy(id) {
		return false
	}
	return r.Generation == p.Demoting || len(p.Replicas) == 2 && p.Resting()
}
