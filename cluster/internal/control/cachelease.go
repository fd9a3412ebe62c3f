package control

import (
	"cmp"
	"time"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// seenCacheLease records when the controller first saw a node's cache lease or its lack of one, or last extended it.
type seenCacheLease struct {
	incarnation, renewal uint64
	at                   time.Time
}

// extendCacheLease also extends a lease that has expired. That cannot race with the founding of a new cache, which
// waits only for the leases that precede the last reset.
func (c *Controller) extendCacheLease(id meta.NodeID, incarnation uint64, done func(wire.Extension, error)) {
	s := c.metadata.Meta()
	if !s.MayReturn(id) || s.Nodes[id].Incarnation != incarnation {
		done(wire.Extension{}, meta.ErrStale)
		return
	}

	lease := s.Nodes[id].Lease.Cache
	c.mu.Lock()
	started, valid := !c.since.IsZero(), lease.Renewal != 0 && lease.Resets == s.CacheResets
	if started && valid {
		c.cacheLeases[id] = seenCacheLease{incarnation, lease.Renewal, time.Now()}
	}
	c.mu.Unlock()

	switch {
	case !started:
		done(wire.Extension{}, wire.ErrNotLeader)
	case !valid:
		done(wire.Extension{Resets: s.CacheResets}, nil)
	default:
		c.metadata.Group().Barrier(func(err error) { done(wire.Extension{Granted: true, Resets: c.metadata.Meta().CacheResets}, err) })
	}
}

// expiredCacheLeases returns placement.Observations.CacheExpired. The caller must hold c.mu, and must have read s before now.
func (c *Controller) expiredCacheLeases(s *meta.State, now time.Time, sinceLapse time.Duration) map[meta.NodeID]uint64 {
	expired := map[meta.NodeID]uint64{}
	for id, n := range s.Nodes { // order: each by itself
		switch seen, lease := c.cacheLeases[id], n.Lease.Cache; {
		case seen.incarnation != n.Incarnation || seen.renewal != lease.Renewal:
			c.cacheLeases[id] = seenCacheLease{n.Incarnation, lease.Renewal, now}
		case sinceLapse != 0 && sinceLapse < c.proc.CacheLeasePeriod(): // the others have had no chance to extend
		case now.Sub(seen.at) >= cmp.Or(lease.Period, c.proc.CacheLeasePeriod()):
			expired[id] = lease.Renewal
		}
	}
	return expired
}
