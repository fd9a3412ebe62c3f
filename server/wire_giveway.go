package server

import (
	"errors"

	"github.com/cachedserver/cached/server/internal/giveway"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/budget"
)

var errGaveWay = errors.New("client evicted because memory is full and the keys are at their floor")

// adoptFloor derives the floor from the settings. An operator who grants clients or replicas more memory than they
// have by default lowers it by the difference.
func (srv *Server) adoptFloor() error {
	cfg, clustered := srv.config, srv.mode.hasCluster()
	granted := []int64{cfg.MaxMemoryClients()}
	if !clustered {
		granted = append(granted, cfg.Int("repl-backlog-size"))
	}
	limits, defaults := srv.networkLimits().Output, network.DefaultLimits().Output
	for _, class := range []network.Class{network.Replica, network.PubSub} {
		if hard := limits[class].Hard; hard == 0 {
			granted = append(granted, cfg.Int("maxmemory"))
		} else if hard != defaults[class].Hard {
			granted = append(granted, int64(hard))
		}
	}
	srv.ks.SetFloor(func(maxMemory int64) int64 { return reserve.Floor(maxMemory, clustered, granted...) })
	return nil
}

// guardedNode implements giveway.Node.
type guardedNode struct {
	srv    *Server
	shards *shard.Log // nil on a standalone node
}

func (m *standaloneMode) guardedNode() guardedNode { return guardedNode{srv: m.srv} }
func (m *clusterMode) guardedNode() guardedNode    { return guardedNode{m.srv, m.shards} }

func (n guardedNode) Pressure() budget.Pressure {
	srv := n.srv
	switch {
	case n.shards != nil:
		return n.shards.Pressure()
	case srv.isReplica() && srv.config.Bool("replica-ignore-maxmemory"):
		return budget.Pressure{}
	}
	return budget.Pressure{Shortage: srv.ks.Room(srv.ks.Capacity(), 0).Shortage, Blocked: srv.engine.BlockedAtFloor()}
}

func (n guardedNode) Accounts() reserve.Balances {
	accounts := n.srv.ks.Memory().Accounts
	accounts.Attribute(reserve.Heap, n.srv.heapOwners())
	accounts[reserve.Snapshots] += n.srv.ks.FlushedInSnapshots()
	return accounts
}

func (n guardedNode) Clients() (clients []giveway.Client, message int64) {
	srv := n.srv
	clients = make([]giveway.Client, 0, srv.net.Len())
	tls, pinned := srv.net.TLSMemory()/int64(max(srv.net.Len(), 1)), srv.ks.ChargedTo(reserve.Pinned)
	srv.net.Each(func(conn *network.Conn) {
		s, ok := conn.Session.(*session)
		if !ok {
			return
		}
		c := giveway.Client{Request: s.requestBytes() + s.caller.Reservation().Charged() + min(pinned, int64(conn.OutputSize()))}
		if w := s.blockedIn(); w != nil {
			c.Waits = blockingBytes(w.args)
		}
		c.Tables = c.Waits + s.push.SubscriptionBytes()
		if c.Bytes = sessionSize + tls + c.Request + c.Tables; conn.Class() != network.Normal {
			c.Request = 0 // other clients cause its output
		}
		if !s.caller.Settings().NoEvict() && conn.Class() != network.Replica {
			c.Conn = evictable{s}
		}
		clients = append(clients, c)
	})
	return clients, srv.net.LargestMessage()
}

func (n guardedNode) Squeeze(bytes int64) { n.srv.heap.Squeeze(bytes) }

func (n guardedNode) ShedFeeds(limit int64) int64 {
	return n.srv.feeds.Shed(limit) + n.srv.replicas.Shed(limit)
}

func (n guardedNode) Restrict(r giveway.Restrictions) {
	n.srv.net.CapClients(r.MaxClients)
	n.srv.clientMemory.smallTables.Store(r.SmallTables)
	// A cluster node uses its engine's eviction only for an import, which has no reason to wait.
	if n.srv.engine.FailAtFloor(r.FailWrites || n.shards != nil); n.shards != nil {
		n.shards.RequestRelief(r.Relief)
	}
}

// evictable implements giveway.Conn.
type evictable struct{ s *session }

func (e evictable) Addr() string { return e.s.conn.RemoteAddr() }

func (e evictable) Evict() {
	e.s.srv.clientMemory.evicted.Add(1)
	e.s.conn.Kill(errGaveWay)
}
