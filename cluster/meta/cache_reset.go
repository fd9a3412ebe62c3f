package meta

import (
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// The cache restarts empty in two commits: Reset closes all of its partitions, and Recreate founds them again once no
// old replica can serve. Both commands set Command.Cache. ../CACHE.md has the safety argument.

// CacheLease is a node's promise to stop its cache replicas within Period, unless the lease is renewed or extended.
// A node runs no cache replica before its first renewal, whose Command.Epoch is the value for Resets.
type CacheLease struct {
	Renewal uint64        `json:"renewal"` // the metadata version of the last renewal
	Period  time.Duration `json:"period"`
	Resets  int           `json:"resets,omitempty"` // the node has dropped the replicas that this many resets have closed
}

// CacheClosed reports whether the cache partitions have no replicas, because they are new or were reset.
func (s *State) CacheClosed() bool {
	return s.Cache.First != 0 && len(s.CachePartitions()[0].Founders) == 0
}

// MayFoundCache reports whether the cache is closed, and no node can still serve an old replica. expired has the last
// renewals of the cache leases that have expired.
func (s *State) MayFoundCache(expired map[NodeID]uint64) bool {
	for id, n := range s.Nodes { // order: any
		if l := n.Lease.Cache; n.State != Removed && l.Resets != s.CacheResets && l.Renewal != expired[id] {
			return false
		}
	}
	return s.CacheClosed()
}

// closeCache needs no proof of a failure, because an empty cache is always correct.
func (s *State) closeCache(c *Command) error {
	cache := s.CachePartitions()
	if len(cache) == 0 || s.CacheClosed() || cache[0].Epoch != c.Epoch {
		return errtext.Reword(ErrStale, "the cache has already been emptied")
	}

	for i := range cache {
		cache[i] = &Partition{Epoch: c.Epoch + 1, Cache: true}
	}
	s.CacheResets++
	return nil
}

// foundCache keeps the epoch that closeCache has begun, because no replica has run in it.
func (s *State) foundCache(c *Command) error {
	cache := s.CachePartitions()
	if !s.MayFoundCache(c.Expired) || cache[0].Epoch != c.Epoch || len(c.Table) != len(cache) {
		return errtext.Reword(ErrStale, "the cache was not started, because it is running or a node may still serve its old keys")
	}

	for i, row := range c.Table {
		if err := s.begin(s.Cache.First+i, row); err != nil {
			return err
		}
		cache[i].Epoch = max(c.Epoch, 1)
	}
	return nil
}
