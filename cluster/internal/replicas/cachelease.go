package replicas

import (
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// cacheLease limits how long the cache replicas run without the metadata group. See cluster/CACHE.md.
type cacheLease struct {
	until   atomic.Int64 // on the clock local.Process.Now
	resets  atomic.Int64 // the replicas that this many resets have closed are dropped
	started bool         // owned by the reconcile loop
}

// followCacheResets is called when the replicas match s. It starts to hold the lease once the cluster has a cache, and
// confirms each reset by a renewal.
func (h *Host) followCacheResets(s *meta.State) {
	l := &h.cacheLease
	switch changed := l.resets.Swap(int64(s.CacheResets)) != int64(s.CacheResets); {
	case s.Cache.First == 0:
	case !l.started:
		l.started = true
		h.proc.Loop(func() {
			for ; h.proc.Context().Err() == nil; h.proc.SleepOrStop(alarm.UntilNext(h.options.Heartbeat)) {
				h.renewCacheLease()
				h.tendCache()
			}
		})
	case changed:
		h.log.Info("a cache partition has lost its replicas, and restarts empty", "resets", s.CacheResets)
		h.renewCacheLease()
	}
}

// renewCacheLease does not wait for the reply. It writes to the metadata log only for the first lease and after a reset.
func (h *Host) renewCacheLease() {
	l, period := &h.cacheLease, h.proc.CacheLeasePeriod()
	resets, until := l.resets.Load(), int64(h.proc.Now()+period/10*7)
	done := func(err error) {
		if err == nil && until > l.until.Load() { // a race between replies can only shorten the lease
			l.until.Store(until)
		}
	}
	h.requestExtension(true, func(e wire.Extension) {
		switch {
		case int64(e.Resets) != resets: // the old replicas must be dropped first
		case e.Granted:
			done(nil)
		default:
			h.metadata.ProposeMeta(meta.Command{Kind: meta.RenewLease, Cache: true, ID: h.me.Node, Generation: h.me.Incarnation, Period: period, Epoch: uint64(resets)}, done)
		}
	})
}
