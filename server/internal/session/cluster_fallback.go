package session

import (
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/slots"
)

// fallbacks returns how many slots each fallback master has in the client's CLUSTER SLOTS (package slots).
func (s *session) fallbacks() (n slots.Fallbacks) {
	switch name, _, _ := strings.Cut(s.library(), "("); name {
	case "": // phpredis does not name itself. It tries every master when one fails.
		n = 1
	case "node-redis": // it needs a MOVED from another master, so one key in 16 goes to one
		n = 512
	}
	if n > 0 && !s.srv.member.Supports(meta.FeatureRelease12) { // the previous release does not forward them
		return 0
	}
	return n
}

// forwardsFallback reports whether this node forwards a slot's commands to its leader instead of redirecting them.
// Every node does so for all fallback slots, because a client may have got its slot map when other members were up.
func (s clusterSession) forwardsFallback(slot int, leader cluster.NodeID) bool {
	if !s.fallbacks().Has(slot) {
		return false
	}
	if s.lossesSeen != s.srv.outages.Losses() && needsSelfRedirect(s.library()) && s.batch.Transaction() == nil {
		return false // one MOVED makes the client reload its slot map
	}
	for p := range s.layout().All() {
		if s.cluster.shards.Leader(p) != leader {
			return false
		}
	}
	return true
}
