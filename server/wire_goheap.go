package server

import (
	"github.com/cachedserver/cached/server/internal/goheap"
)

func (m *standaloneMode) newHeapAccount() *goheap.Account {
	return goheap.NewStandalone(m.srv.ks, m.srv.started)
}

func (m *clusterMode) newHeapAccount() *goheap.Account {
	return goheap.NewClustered(m.srv.ks, m.shards, m.srv.started)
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
