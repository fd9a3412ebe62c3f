package meta

import "github.com/cachedserver/cached/internal/errtext"

// A node that shuts down cleanly is first marked Stopped, which moves nothing because most
// shutdowns are restarts. If it does not return within dead-after, the node is Retired: it
// is drained, and leaves the table after it has exited. A restart undoes both marks.

// MinNodes returns the number of nodes needed for all replicas and three metadata voters.
func (s *State) MinNodes() int { return max(s.Replicas, 3) }

// CanRetire reports whether a node is stopped and active, and at least keep other active nodes exist.
func (s *State) CanRetire(id NodeID, keep int) bool {
	if s.Importing() && s.Import.Node == id { // its departure would cancel the import
		return false
	}
	others := 0
	for _, n := range s.Nodes { // order: counted
		if n.ID != id && n.State == Active && !n.Silent {
			others++
		}
	}
	n := s.Nodes[id]
	return n != nil && n.Stopped && n.State == Active && others >= max(keep, 1)
}

// IsStopped reports whether a member is shutting down or has shut down cleanly.
func (s *State) IsStopped(id NodeID) bool { return s.Nodes[id] != nil && s.Nodes[id].Stopped }

// IsRetired reports whether a member is being removed by a scale-down.
func (s *State) IsRetired(id NodeID) bool { return s.Nodes[id] != nil && s.Nodes[id].Retired }

// NeedsRetired reports whether a Raft group with these voters has no majority without the retired nodes.
func (s *State) NeedsRetired(voters []NodeID) bool {
	retired := 0
	for _, id := range voters {
		if s.IsRetired(id) {
			retired++
		}
	}
	return retired > 0 && 2*retired >= len(voters)
}

// PartitionNeedsRetired is NeedsRetired for a partition. It assumes the worse case for a replica
// whose vote is changing.
func (s *State) PartitionNeedsRetired(p *Partition) bool {
	var voters []NodeID
	for _, r := range p.Replicas {
		if r.Role == Voter || r.Role == Leaving || r.Role != Learner && s.IsRetired(r.Node) {
			voters = append(voters, r.Node)
		}
	}
	return s.NeedsRetired(voters)
}

// applyShutdown applies Stop, Retire or Depart.
func (s *State) applyShutdown(c *Command) error {
	if s.Feature < FeatureRelease6 {
		return errtext.Reword(ErrRefused, "some nodes do not support automatic scale-down; upgrade all nodes first")
	}
	old := s.Nodes[c.ID]
	if old == nil || old.Incarnation != c.Generation {
		return errtext.Reword(ErrStale, "node %s has been restarted or removed", c.ID)
	}
	n := *old
	switch {
	case c.Kind == Stop:
		n.Stopped, n.KeepsLog = true, c.KeepsLog
	case c.Kind == Retire && s.CanRetire(c.ID, c.Keep):
		n.State, n.Retired = Draining, true
	case c.Kind == Depart && n.Retired && s.Carries(c.ID) == 0:
		n.Remove = true
	default:
		return errtext.Reword(ErrStale, "skipped the automatic removal of node %s, because the cluster has changed since the removal was planned", c.ID)
	}
	s.Nodes[c.ID] = &n
	return nil
}

// InFullStop reports whether a member will be stopped together with the whole cluster.
func (s *State) InFullStop(id NodeID) bool { return s.Nodes[id] != nil && s.Nodes[id].FullStop }

// markFullStop sets or clears FullStop on all members. A restart also clears a member's mark.
func (s *State) markFullStop(on bool) error {
	if s.Feature < FeatureRelease6 {
		return errtext.Reword(ErrRefused, "some nodes run an older release that does not support prepare-stop. You can stop the cluster without running prepare-stop")
	}
	for _, id := range s.NodeIDs() {
		n := *s.Nodes[id]
		n.FullStop = on
		s.Nodes[id] = &n
	}
	return nil
}
