package meta

import (
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
)

// Anchor returns the node on which the leader of partition p is gathered with others, or "".
func (s *State) Anchor(p int) NodeID {
	if p < len(s.Anchors) {
		return s.Anchors[p]
	}
	return ""
}

func (s *State) setAnchors(anchors []NodeID) error {
	if s.Feature < FeatureRelease8 || len(anchors) != 0 && len(anchors) != len(s.Partitions) {
		return errtext.Reword(ErrRefused, "the leader placement does not match the cluster's partitions or protocol version")
	}
	s.Anchors = anchors
	return nil
}

// ShareNode reports whether some node has a replica of each of the partitions, of which there must be at least one.
func (s *State) ShareNode(partitions []int) bool {
	return slices.ContainsFunc(s.Partitions[partitions[0]].Replicas, func(r Replica) bool {
		return !slices.ContainsFunc(partitions, func(p int) bool { return s.Partitions[p].Find(r.Node) == nil })
	})
}
