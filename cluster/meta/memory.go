package meta

import (
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
)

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
	case c.Cache:
		s.DurableBytes = c.Memory
		return nil
	case n == nil || n.Incarnation != c.Generation:
		return errtext.Reword(ErrStale, "node %s has been restarted or removed", c.ID)
	}
	next := *n
	next.Memory = c.Memory
	s.Nodes[c.ID] = &next
	return nil
}

func (s *State) setSurplus(surplus []int64) error {
	switch {
	case s.Feature < FeatureRelease10:
		return errtext.Reword(ErrRefused, "cannot balance replicas by partition size until all nodes are upgraded")
	case len(surplus) != len(s.Partitions) || len(surplus) == 0 || slices.Min(surplus) < 0:
		return errtext.Reword(ErrStale, "the sizes do not match the partitions")
	case slices.Max(surplus) == 0:
		surplus = nil
	}
	s.Surplus = surplus
	return nil
}
