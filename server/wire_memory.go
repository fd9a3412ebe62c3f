package server

import (
	"github.com/cachedserver/cached/server/internal/giveway"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/budget"
)

// adoptFloor derives the floor from the settings. An operator who grants clients or replicas more memory than they
// have by default lowers it by the difference.
func (srv *Server) adoptFloor() error {
	cfg, clustered := srv.config, srv.clustered()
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

func (n guardedNode) Pressure() budget.Pressure {
	srv, ks := n.srv, n.srv.ks
	var p budget.Pressure
	switch {
	case n.shards != nil:
		p = n.shards.Pressure()
	case srv.isReplica() && srv.config.Bool("replica-ignore-maxmemory"):
		return p
	default:
		p = budget.Pressure{Shortage: ks.Room(ks.Capacity(), 0).Shortage, Blocked: ks.AwaitsSnapshots()}
	}

	// Writes fail once the evictable keys are gone, so other memory must give way before that.
	p.Blocked = p.Blocked || p.Shortage > 0 && ks.Evictable() < min(p.Shortage, reserve.WriteWindow.Of(ks.MaxMemory()))
	return p
}

func (n guardedNode) Accounts() reserve.Balances {
	accounts := n.srv.ks.Memory().Accounts
	accounts.Attribute(reserve.Heap, n.srv.heapOwners())
	accounts[reserve.Snapshots] += n.srv.ks.FlushedInSnapshots()
	return accounts
}

func (n guardedNode) Squeeze(bytes int64) { n.srv.heap.Squeeze(bytes) }

func (n guardedNode) Collect() { n.srv.heap.Release() }

func (n guardedNode) ShedFeeds(limit int64) int64 {
	return n.srv.feeds.Shed(limit) + n.srv.replicas.Shed(limit)
}

func (n guardedNode) Restrict(r giveway.Restrictions) {
	n.srv.sessions.LimitTables(r.SmallTables)
	if n.shards != nil {
		n.shards.RequestRelief(r.Relief)
	}
}

func (n guardedNode) Clients() (clients []giveway.Client, message int64) {
	return n.srv.sessions.GiveWayClients(), n.srv.net.LargestMessage()
}

func (n guardedNode) FixedBytes() int64 {
	return n.srv.net.FixedMemory() + int64(n.srv.net.Len())*session.Size
}

// reclaimer is the node's reserve.Reclaimer. It keeps the heap account from evicting while that is not allowed.
type reclaimer struct {
	*goheap.Account
	srv *Server
}

// replays reports whether the node applies writes from its files or from a master, for which it does not evict.
func (r reclaimer) replays() bool { return r.srv.loads() || r.srv.isReplica() }

func (r reclaimer) Evictable() int64 {
	if r.replays() || r.srv.pauses.On() {
		return 0
	}
	return r.srv.ks.Evictable()
}

func (r reclaimer) Reclaim(coming int64, evict bool) {
	if !r.replays() {
		r.Account.Reclaim(coming, evict && !r.srv.engine.EvictionPaused())
	}
}

// Collect also wakes the cron goroutine, which can wait for locked stripes and then wakes the queue.
func (r reclaimer) Collect() {
	r.Account.Collect()
	r.srv.cron.wakeNow()
}

func (r reclaimer) Evict() (again bool) { return !r.srv.engine.EvictionPaused() && r.Account.Evict() }

// backlogs implements network.Limits.Backlogs.
func (srv *Server) backlogs() (bytes int64, expected bool) {
	feeds, retained := srv.ks.ChargedTo(reserve.Feeds), srv.replicas.Retained()
	behind := max(feeds-retained, 0) // kept only because replicas or change feeds are behind
	return behind + srv.ks.ChargedTo(reserve.Snapshots), retained > 0 || feeds > 0
}

// Reservations returns the statistics of the memory that is reserved for requests.
func (srv *Server) Reservations() reserve.Stats { return srv.ks.Reservations().Stats() }
