package placement

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// Each node records its Sentinel port in the metadata while it is ready, which makes it a candidate.
// One node, the decider, replaces the designated node when that is no longer a candidate, stops
// responding or is demoted. A single decider keeps two nodes with different links from overruling each other.
// The proposal names the epoch that it replaces, so an outdated proposal has no effect.

// SentinelView is one node's knowledge of the cluster. It chooses the master for Sentinel clients.
type SentinelView struct {
	State      *meta.State
	MetaLeader NodeID
	SoleLeader NodeID // of the durable partition, if the cluster has only one
	Failed     bool   // the designated node has not responded for several checks
	Responds   func(NodeID) bool
	Demoted    func(NodeID) bool // reports that a node is unhealthy; may be nil
}

// isSentinelCandidate reports whether the metadata allows a node to be designated.
func isSentinelCandidate(n *meta.Node) bool {
	return n != nil && n.SentinelPort != 0 && n.State == meta.Active && !n.Stopped
}

func (s SentinelView) isDemoted(id NodeID) bool { return s.Demoted != nil && s.Demoted(id) }

// FirstCandidate returns the responding candidate with the lowest ID, or "". Healthy nodes come first, then those that
// store the unsplit cache, then those that are large enough for it.
func (s SentinelView) FirstCandidate() (first NodeID) {
	var best []int
	holders, small := CacheHolders(s.State), smallNodes(s.State)
	for _, id := range s.State.NodeIDs() {
		rank := []int{oneIf(!s.isDemoted(id)), oneIf(slices.Contains(holders, id)), oneIf(!small[id])}
		if isSentinelCandidate(s.State.Nodes[id]) && slices.Compare(rank, best) > 0 && s.Responds(id) {
			first, best = id, rank
		}
	}
	return first
}

// Decider returns the node that may propose a designation, or "". It is the leader of the metadata
// group, unless that node does not answer Sentinel clients.
func (s SentinelView) Decider() NodeID {
	switch {
	case s.MetaLeader == "":
		return ""
	case isSentinelCandidate(s.State.Nodes[s.MetaLeader]):
		return s.MetaLeader
	}
	return s.FirstCandidate()
}

// Choice returns the node that should be designated. If no node qualifies, the designation stays.
func (s SentinelView) Choice() NodeID {
	current, next := s.State.Designated.Node, ""
	small := smallNodes(s.State)
	switch sole := len(s.State.DurablePartitions()) == 1; {
	case sole && !small[s.SoleLeader]:
		if s.State.Nodes[s.SoleLeader] != nil && s.Responds(s.SoleLeader) {
			next = s.SoleLeader
		}
	case s.Failed || !isSentinelCandidate(s.State.Nodes[current]):
		next = cmp.Or(s.FirstCandidate(), s.SoleLeader)
	case s.isDemoted(current) || small[current]:
		if first := s.FirstCandidate(); !s.isDemoted(first) {
			next = first
		}
	}
	if next == "" {
		return current
	}
	return next
}
