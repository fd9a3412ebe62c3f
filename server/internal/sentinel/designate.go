package sentinel

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// Each node records its Sentinel port in the metadata while it is ready, which makes it a candidate.
// One node, the decider, replaces the designated node when that is no longer a candidate, stops
// responding or is demoted. A single decider keeps two nodes with different links from overruling each other.
// The proposal names the epoch that it replaces, so an outdated proposal has no effect.

// situation is one node's knowledge of the cluster. Its methods are pure functions.
type situation struct {
	state      *meta.State
	metaLeader cluster.NodeID
	soleLeader cluster.NodeID // of the partition, if the cluster has only one
	failed     bool           // the designated node has not responded for failedAfter checks
	responds   func(cluster.NodeID) bool
	demoted    func(cluster.NodeID) bool // reports that a node is unhealthy; may be nil
}

// isCandidate reports whether the metadata allows a node to be designated.
func isCandidate(n *meta.Node) bool {
	return n != nil && n.SentinelPort != 0 && n.State == meta.Active && !n.Stopped
}

func (s situation) isDemoted(id cluster.NodeID) bool { return s.demoted != nil && s.demoted(id) }

// firstCandidate returns the responding candidate with the lowest ID, or "". Healthy nodes come first.
func (s situation) firstCandidate() (first cluster.NodeID) {
	for _, id := range s.state.NodeIDs() {
		switch {
		case !isCandidate(s.state.Nodes[id]) || !s.responds(id):
		case !s.isDemoted(id):
			return id
		case first == "":
			first = id
		}
	}
	return first
}

// decider returns the node that may propose a designation, or "". It is the leader of the metadata
// group, unless that node does not answer Sentinel clients.
func (s situation) decider() cluster.NodeID {
	switch {
	case s.metaLeader == "":
		return ""
	case isCandidate(s.state.Nodes[s.metaLeader]):
		return s.metaLeader
	}
	return s.firstCandidate()
}

// choice returns the node that should be designated. If no node qualifies, the designation stays.
func (s situation) choice() cluster.NodeID {
	current, next := s.state.Designated.Node, ""
	switch {
	case len(s.state.Partitions) == 1:
		if s.state.Nodes[s.soleLeader] != nil && s.responds(s.soleLeader) {
			next = s.soleLeader
		}
	case s.failed || !isCandidate(s.state.Nodes[current]):
		next = s.firstCandidate()
	case s.isDemoted(current):
		if first := s.firstCandidate(); !s.isDemoted(first) {
			next = first
		}
	}
	if next == "" {
		return current
	}
	return next
}
