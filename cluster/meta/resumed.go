package meta

import "slices"

// superseded reports whether w is a resumed replica that must not be used to recover p. A replica
// that has lost its data may have acknowledged later writes, so w could bring back old values.
// An operator who declares the other nodes dead accepts that risk.
func (s *State) superseded(p *Partition, w LogEnd) bool {
	return w.Resumed && slices.ContainsFunc(p.Replicas, func(r Replica) bool {
		n := s.Nodes[r.Node]
		return r.Role != Learner && s.Dead(&r) && n != nil && n.State != Removed
	})
}
