package quorum

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// Holders returns the sorted nodes whose replicas of a partition vote, and are neither dead nor fenced.
func Holders(s *meta.State, part *meta.Partition) (nodes []meta.NodeID) {
	for i := range part.Replicas {
		if r := &part.Replicas[i]; r.CertainlyVotes() && !s.Dead(r) && r != part.FencedReplica() {
			nodes = append(nodes, r.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}
