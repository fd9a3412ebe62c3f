package meta

import "github.com/cachedserver/cached/internal/errtext"

// joiningMemory returns the Memory to store for a node that joins.
func (s *State) joiningMemory(n *Node) int64 {
	switch old := s.Nodes[n.ID]; {
	case n.Version < FeatureRelease6, s.Feature < FeatureRelease6 && len(s.Nodes) > 0:
		return 0 // older members would not store it
	case old != nil && old.Incarnation == n.Incarnation:
		return old.Memory // only SetMemory changes it for a running node
	}
	return n.Memory
}

func (s *State) setMemory(c *Command) error {
	n := s.Nodes[c.ID]
	switch {
	case s.Feature < FeatureRelease6:
		return errtext.Reword(ErrRefused, "cannot balance replicas by memory size until all nodes are upgraded")
	case n == nil || n.Incarnation != c.Generation:
		return errtext.Reword(ErrStale, "node %s has been restarted or removed", c.ID)
	}
	next := *n
	next.Memory = c.Memory
	s.Nodes[c.ID] = &next
	return nil
}
