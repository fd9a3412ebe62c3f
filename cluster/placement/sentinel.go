package placement

import (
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
	SoleLeader NodeID // of the partition, if the cluster has only one
	Failed     bool   // the designated node has not responded for several checks
	Responds   func(NodeID) bool
	Demoted    func(NodeID) bool // reports that a node is unhealthy; may be nil
}

// isSentinelCandidate reports whether the metadata allows a node to be designated.
func isSentinelCandidate(n *meta.Node) bool {
	return n != nil && n.SentinelPort != 0 && n.State == meta.Active && !n.Stopped
}

func (s SentinelView) isDemoted(id NodeID) bool { return s.Demoted != nil && s.Demoted(id) }

// FirstCandidate returns the responding candidate with the lowest ID, or "". Healthy nodes come first.
func (s SentinelView) FirstCandidate() (first NodeID) {
	for _, id := range s.State.NodeIDs() {
		switch {
		case !isSentinelCandidate(s.State.Nodes[id]) || !s.Responds(id):
		case !s.isDemoted(id):
			return id
		case first == "":
			first = id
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
	switch {
	case len(s.State.Partitions) == 1:
		if s.State.Nodes[s.SoleLeader] != nil && s.Responds(s.SoleLeader) {
			next = s.SoleLeader
		}
	case s.Failed || !isSentinelCandidate(s.State.Nodes[current]):
		next = s.FirstCandidate()
	case s.isDemoted(current):
		if first := s.FirstCandidate(); !s.isDemoted(first) {
			next = first
		}
	}
	if next == "" {
		return current
	}
	return next
}
