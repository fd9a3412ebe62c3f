package meta

import "slices"

// Superseded reports whether w is a resumed replica that must not recover p automatically. A replica
// that has lost its data may have acknowledged later writes, so w could bring back old values.
// An operator who declares the other nodes dead accepts that risk.
func (s *State) Superseded(p *Partition, w LogEnd) bool {
	return w.Resumed && slices.ContainsFunc(p.Replicas, func(r Replica) bool {
		n := s.Nodes[r.Node]
		return r.Role != Learner && s.Dead(&r) && n != nil && n.State != Removed
	})
}

// SavedCopy returns the most complete superseded replica of p, if p has lost its majority and has
// no other copy. An operator must then choose between that replica and an empty partition.
// Otherwise SavedCopy returns nil.
func (s *State) SavedCopy(p *Partition, ends []LogEnd) (best *LogEnd) {
	lost := s.QuorumLost(p) || s.QuorumLostBy(p, ends)
	if !lost || s.SoleLives(p) || s.Survivor(p, ends) != nil || s.CopyMayLive(p, ends, true) {
		return nil
	}
	for i := range ends {
		w := &ends[i]
		if r := p.Find(w.Node); r != nil && r.Generation == w.Generation && !s.Dead(r) && w.Index > 0 && (best == nil || !w.VotesFor(best)) {
			best = w
		}
	}
	return best
}
