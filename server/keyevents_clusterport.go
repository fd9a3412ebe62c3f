package server

import (
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/slots"
)

// eventScope implements the setting cluster-port-events.
type eventScope struct {
	local    atomic.Bool
	followed atomic.Pointer[followedMaster] // a cache, because slots.MasterOf visits every partition
}

// followedMaster is the member that the replica port follows in one topology.
type followedMaster struct {
	topology *cluster.Topology
	id       cluster.NodeID
}

func (srv *Server) adoptClusterPortEvents() error {
	srv.eventScope.local.Store(srv.config.String("cluster-port-events") == "local")
	return nil
}

func (m *clusterMode) keyEventFilter(s *session) func(origin cluster.NodeID) bool {
	if !s.caller.OnClusterPort() {
		return nil
	}
	return m.session(s).acceptsKeyEvent
}

// acceptsKeyEvent reports whether a subscriber on the cluster port or the replica port receives a
// notification that the node origin produced. The origin is empty for this node. The key's current leader
// does not matter, because it may have changed since.
func (s clusterSession) acceptsKeyEvent(origin cluster.NodeID) bool {
	scope := &s.srv.eventScope
	switch {
	case !scope.local.Load():
		return true
	case !s.caller.OnReplicaPort() || !s.cluster.shards.Up():
		return origin == ""
	}
	t := s.srv.Node().Topology()
	master := scope.followed.Load()
	if master == nil || master.topology != t {
		master = &followedMaster{t, slots.MasterOf(t)}
		scope.followed.Store(master)
	}
	return origin == master.id || origin == "" && master.id == t.Self
}
