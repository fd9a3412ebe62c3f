package meta

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// A cache partition restarts empty in several commits. Reset closes it. Once no old replica can serve, BeginCleanup has
// the open partitions remove whatever depends on its keys, and each confirms that with FinishCleanup. Recreate then
// founds it again. Reset and Recreate set Command.Cache. ../CACHE.md has the safety argument.

// Cleanup is the work that the open cache partitions owe before the closed ones restart. Each settles a prepared
// transaction whose home is closed, and evicts its values in Databases.
type Cleanup struct {
	Databases []int `json:"databases,omitempty"` // those that may have had records in a closed partition
	Begun     bool  `json:"begun,omitempty"`
	Waiting   []int `json:"waiting,omitempty"` // the partitions that have not finished since it began
}

// CacheLease is a node's promise to stop its cache replicas within Period, unless the lease is renewed or extended.
// A node runs no cache replica before its first renewal, whose Command.Epoch is the value for Resets.
type CacheLease struct {
	Renewal uint64        `json:"renewal"` // the metadata version of the last renewal
	Period  time.Duration `json:"period"`
	Resets  int           `json:"resets,omitempty"` // the node has dropped the replicas that this many resets have closed
}

// Closed reports whether p is a cache partition without replicas, because it is new or was reset.
func (p *Partition) Closed() bool { return p.Cache && len(p.Founders) == 0 }

// CacheClosed reports whether any cache partition is closed.
func (s *State) CacheClosed() bool {
	return slices.ContainsFunc(s.CachePartitions(), (*Partition).Closed)
}

// CacheIsClean reports whether no open cache partition has anything left that depends on a closed one.
func (s *State) CacheIsClean() bool {
	return len(s.openCachePartitions()) == 0 || s.Cache.Cleanup.Begun && len(s.Cache.Cleanup.Waiting) == 0
}

func (s *State) openCachePartitions() (open []int) {
	for i, p := range s.CachePartitions() {
		if !p.Closed() {
			open = append(open, s.Cache.First+i)
		}
	}
	return open
}

// KnowsRecords reports whether a reset of partition p would cover records in the given databases. Until a split, no
// other partition could keep their values, and before FeatureRelease13 a reset empties all partitions.
func (s *State) KnowsRecords(p int, databases []int) bool {
	part := s.Partition(p)
	if !part.Cache || len(s.CachePartitions()) == 1 || s.Feature < FeatureRelease13 {
		return true
	}
	return part.RecordsKnown && len(union(part.RecordDatabases, databases)) == len(part.RecordDatabases)
}

// union returns the numbers of two lists in ascending order, each once.
func union(a, b []int) []int {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func (s *State) noteRecords(c *Command) error {
	p, err := s.change(c)
	if err != nil {
		return err
	}
	if p.Epoch != c.Epoch || p.Closed() {
		return errtext.Reword(ErrStale, "partition %d was recreated while the request was in progress", c.Partition)
	}

	p.RecordDatabases, p.RecordsKnown = union(p.RecordDatabases, c.Databases), true
	return nil
}

// MayFoundCache reports whether a cache partition is closed, and no node can still serve an old replica. expired has the last
// renewals of the cache leases that have expired.
func (s *State) MayFoundCache(expired map[NodeID]uint64) bool {
	for id, n := range s.Nodes { // order: any
		if l := n.Lease.Cache; n.State != Removed && l.Resets != s.CacheResets && l.Renewal != expired[id] {
			return false
		}
	}
	return s.CacheClosed()
}

// closeCache closes Command.Partition. It needs no proof of a failure, because an empty cache is always correct.
// Before FeatureRelease13, the command names no partition and closes all, which then have the same epoch.
func (s *State) closeCache(c *Command) error {
	cache := s.CachePartitions()
	if c.Partition > 0 && s.Partition(c.Partition).Cache {
		cache = s.Partitions[c.Partition : c.Partition+1]
	}
	if len(cache) == 0 || cache[0].Closed() || cache[0].Epoch != c.Epoch {
		return errtext.Reword(ErrStale, "the cache partition has already been emptied")
	}

	// A cleanup that has begun must start over, because it has not waited for this partition to stop.
	if c.Partition != 0 {
		databases := cache[0].RecordDatabases
		if !cache[0].RecordsKnown {
			databases = s.Cache.Databases
		}
		s.Cache.Cleanup = Cleanup{Databases: union(s.Cache.Cleanup.Databases, databases)}
	}

	for i, p := range cache {
		cache[i] = &Partition{Epoch: p.Epoch + 1, Cache: true, ResetAt: c.At}
	}
	s.CacheResets++
	return nil
}

func (s *State) applyCleanup(c *Command) error {
	x := &s.Cache.Cleanup

	switch {
	case c.Attempt != uint64(s.CacheResets):
	case c.Kind == BeginCleanup && !x.Begun && s.MayFoundCache(c.Expired):
		x.Begun, x.Waiting = true, s.openCachePartitions()
		return nil
	case c.Kind == FinishCleanup && slices.Contains(x.Waiting, c.Partition):
		x.Waiting = slices.DeleteFunc(slices.Clone(x.Waiting), func(p int) bool { return p == c.Partition })
		return nil
	}
	return errtext.Reword(ErrStale, "the cache has changed since the cleanup after a reset was planned")
}

// foundCache starts the closed partitions. They keep the epochs that closeCache has begun, because no replica has run
// in them. Command.Table has a row for each cache partition, and Command.Epoch is that of the first.
func (s *State) foundCache(c *Command) error {
	cache := s.CachePartitions()
	stale := c.Attempt != 0 && c.Attempt != uint64(s.CacheResets)
	if stale || !s.MayFoundCache(c.Expired) || !s.CacheIsClean() || cache[0].Epoch != c.Epoch || len(c.Table) != len(cache) {
		return errtext.Reword(ErrStale, "the cache was not started, because it is running or a node may still serve its old keys")
	}

	for i, row := range c.Table {
		closed := cache[i]
		if !closed.Closed() {
			continue
		}

		if err := s.begin(s.Cache.First+i, row); err != nil {
			return err
		}
		cache[i].Epoch, cache[i].ResetAt = max(closed.Epoch, 1), closed.ResetAt
		cache[i].RecordsKnown = len(cache) > 1 && s.Feature >= FeatureRelease13
	}
	s.Cache.Cleanup = Cleanup{}
	return nil
}
