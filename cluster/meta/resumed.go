package meta

import "slices"

// Superseded reports whether w is a resumed replica that must not recover p automatically. A replica
// that has lost its data may have acknowledged later writes, so w could bring back old values.
// An operator who declares the other nodes dead accepts that risk.
func (s *State) Superseded(p *Partition, w LogEnd) bool {
	return w.Resumed && !w.endedQuorum(p) && slices.ContainsFunc(p.Replicas, func(r Replica) bool {
		n := s.Nodes[r.Node]
		return r.Role != Learner && s.Dead(&r) && n != nil && n.State != Removed
	})
}

// endedQuorum reports whether p had no majority left once w had stopped, so that it accepted no later write.
func (w *LogEnd) endedQuorum(p *Partition) bool {
	if len(w.Outlived) == 0 || !p.Resting() || len(p.Replicas) != len(w.Voters) {
		return false
	}
	remaining := 0
	for _, r := range p.Replicas {
		if !slices.Contains(w.Voters, r.Generation) {
			return false // the voters have changed without w
		}
		if r.Generation != w.Generation && !slices.Contains(w.Outlived, r.Generation) {
			remaining++
		}
	}
	return remaining <= len(p.Replicas)/2
}

// DiscardsSaved reports whether p has superseded replicas, and may give up all of them without an operator.
func (s *State) DiscardsSaved(p *Partition, ends []LogEnd) bool {
	superseded := slices.DeleteFunc(slices.Clone(ends), func(w LogEnd) bool { return !s.Superseded(p, w) })
	return len(superseded) > 0 && !slices.ContainsFunc(superseded, func(w LogEnd) bool { return !w.Optional })
}

// SavedCopy returns the most complete superseded replica of p, if p has lost its majority and has
// no other copy. An operator must then choose between that replica and an empty partition.
// Otherwise, or if DiscardsSaved makes that choice, SavedCopy returns nil.
func (s *State) SavedCopy(p *Partition, ends []LogEnd) (best *LogEnd) {
	lost := s.QuorumLost(p) || s.QuorumLostBy(p, ends)
	if !lost || s.SoleLives(p) || s.Survivor(p, ends) != nil || s.CopyMayLive(p, ends, true) || s.DiscardsSaved(p, ends) {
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
