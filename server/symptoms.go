package server

import (
	"github.com/cachedserver/cached/cluster/symptom"
	"github.com/cachedserver/cached/server/config"
)

// countSymptom returns how often a symptom has occurred on this node.
func (srv *Server) countSymptom(name string) (n uint64) {
	switch name {
	case symptom.MaxClients:
		return uint64(srv.net.Stats().Rejected)
	case symptom.EvictedQueues:
		return srv.evictedQueues()
	case symptom.Quota:
		if srv.ks.Bounded() {
			for _, u := range srv.ks.PrefixUses() {
				n += uint64(u.Refused)
			}
		}
		return n
	}
	return srv.stats.Errors.Of(name)
}

// evictedQueues returns the number of evicted keys that may have been queues.
func (srv *Server) evictedQueues() uint64 {
	if srv.config.Evict() == config.EvictAll {
		return 0
	}
	return srv.ks.EvictedQueues()
}
