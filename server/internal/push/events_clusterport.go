package push

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/slots"
)

// followedMaster is the member that the replica port follows in one topology and database.
type followedMaster struct {
	topology *cluster.Topology
	db       int
	id       cluster.NodeID
}

// SetScope applies cluster-port-events.
func (e *Events) SetScope(setting string) { e.local.Store(setting == "local") }

// keyEventFilter returns the filter for a subscriber's keyspace notifications, or nil if it receives all.
func (p *Client) keyEventFilter() func(origin cluster.NodeID) bool {
	if !p.caller.OnClusterPort() {
		return nil
	}
	return p.acceptsKeyEvent
}

// acceptsKeyEvent reports whether a subscriber on the cluster port or the replica port receives a
// notification that the node origin produced. The origin is empty for this node. The key's current leader
// does not matter, because it may have changed since.
func (p *Client) acceptsKeyEvent(origin cluster.NodeID) bool {
	scope := p.srv.o.Events
	switch {
	case !scope.local.Load():
		return true
	case !p.caller.OnReplicaPort() || !p.srv.o.Shards.Up():
		return origin == ""
	}
	t, db := p.srv.o.Member.Node().Topology(), p.caller.DB()
	master := scope.followed.Load()
	if master == nil || master.topology != t || master.db != db {
		master = &followedMaster{t, db, slots.MasterOf(t, db)}
		scope.followed.Store(master)
	}
	return origin == master.id || origin == "" && master.id == t.Self
}
