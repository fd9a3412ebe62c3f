package session

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/slots"
)

// needsFallbacks reports whether the client's CLUSTER SLOTS may have fallback slots (package slots). They are
// for phpredis, which does not name its library. Nodes of the previous release do not forward them.
func (s *session) needsFallbacks() bool {
	return s.library() == "" && s.srv.member.Supports(meta.FeatureRelease12)
}

// forwardsFallback reports whether this node forwards a slot's commands to its leader instead of redirecting them.
// Every node does so for both fallback slots, because a client may have got its slot map when other members were up.
func (s clusterSession) forwardsFallback(slot int, leader cluster.NodeID) bool {
	if !slots.IsFallback(slot) || !s.needsFallbacks() {
		return false
	}
	for p := range s.cluster.shards.Layout().Count() {
		if s.cluster.shards.Leader(p) != leader {
			return false
		}
	}
	return true
}
