package meta

import "github.com/cachedserver/cached/internal/errtext"

// A node that shuts down cleanly is marked Stopped, which moves nothing. It remains a member until an operator
// removes it. Only releases up to 0.8.0 propose Retire, which drains a stopped node, and Depart, which then removes
// it. Stored logs and clusters that are being upgraded contain both commands. A restart undoes Stop and Retire.

// canRetire reports whether a node is stopped and active, and at least keep other active nodes exist.
func (s *State) canRetire(id NodeID, keep int) bool {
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

// IsReplaced reports whether a stopped member has stayed away for dead-after, and other nodes have taken over all of
// its replicas. The other nodes can then restart as if it were not a member.
func (s *State) IsReplaced(id NodeID) bool {
	return s.IsStopped(id) && s.Nodes[id].Silent && s.Carries(id) == 0
}

// IsRetired reports whether a member is being drained because of Retire.
func (s *State) IsRetired(id NodeID) bool { return s.Nodes[id] != nil && s.Nodes[id].Retired }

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
	case c.Kind == Retire && s.canRetire(c.ID, c.Keep):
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
