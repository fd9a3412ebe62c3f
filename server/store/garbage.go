package store

import (
	"slices"

	"github.com/cachedserver/cached/server/reserve"
)

// Garbage is the entries of flushed databases and the chunks of deleted collections. It counts as free memory
// immediately, so it causes no eviction and no OOM error. In return, a writer that uses this memory before
// Maintain has freed the garbage frees it itself.

// maxGarbageSteps limits the garbage that one write frees.
const maxGarbageSteps = 1024

// garbageBytes estimates the memory of the stripe's garbage from its charges.
func (s *stripe) garbageBytes() int64 {
	return min(s.deletedSize+s.flushedSize, s.heap.Live()+s.large)
}

// tellGarbage updates the keyspace's sums of garbage, and of flushed or deleted data that is not garbage yet.
func (s *stripe) tellGarbage() {
	if n := s.garbageBytes(); n != s.toldGarbage.Load() {
		s.ks.garbage.Add(n - s.toldGarbage.Swap(n))
	}
	var held, removed int64
	for _, p := range s.snapshots {
		held, removed = max(held, p.flushedBytes()), max(removed, p.removed)
	}
	if held != s.toldHeld {
		s.ks.flushedHeld.Add(held - s.toldHeld)
		s.toldHeld = held
	}
	if removed != s.toldRemoved {
		s.ks.snapshots.removed.Add(removed - s.toldRemoved)
		s.toldRemoved = removed
	}
}

// flushedBytes returns the size of the view's databases that have been flushed since its mark.
func (p *snapshotView) flushedBytes() (bytes int64) {
	for _, d := range p.dbs {
		if d.ix.db < 0 {
			bytes += d.ix.dataset - d.ix.saved
		}
	}
	return bytes
}

// FlushedInSnapshots returns the bytes of flushed keys that become garbage once the snapshots have read them.
func (ks *Keyspace) FlushedInSnapshots() int64 { return ks.flushedHeld.Load() }

// creditFlushed makes a retired index garbage, unless a snapshot may still read it.
func (s *stripe) creditFlushed(ix *index) {
	for _, p := range s.snapshots {
		if slices.ContainsFunc(p.dbs, func(d snapshotIndex) bool { return d.ix == ix }) {
			return
		}
	}
	s.setGarbage(ix, ix.dataset-ix.saved)
}

func (s *stripe) setGarbage(ix *index, bytes int64) {
	s.flushedSize += bytes - ix.garbage
	ix.garbage = bytes
}

// freeGarbage frees some garbage, and returns false if the stripe has none.
func (s *stripe) freeGarbage() bool {
	if len(s.deleted) > 0 {
		s.freeDeleted()
	} else if i := slices.IndexFunc(s.dying, func(ix *index) bool { return ix.garbage > 0 }); i >= 0 {
		s.freeEntries(s.dying[i])
	} else {
		return false
	}
	s.tell()
	return true
}

// freeGarbage frees some garbage of the next stripe that has any, and reports whether it did. v is the view
// that holds the caller's locks, or nil. Only a caller without locks may wait for locked stripes.
func (ks *Keyspace) freeGarbage(v *view, wait bool) (freed bool) {
	if !ks.HasGarbage() {
		return false
	}
	n := uint32(len(ks.stripes))
	for i, first := uint32(0), ks.garbageTurn.Add(1); i < n && !freed; i++ {
		s := &ks.stripes[(first+i)%n]
		switch {
		case s.toldGarbage.Load() == 0:
			continue
		case wait:
			s.mu.Lock()
		case v != nil && v.holds(s, s.number):
			freed = s.freeGarbage()
			continue
		case !s.mu.TryLock():
			continue
		}
		freed = s.freeGarbage()
		s.mu.Unlock()
	}
	return freed
}

// evictFlushed drops some flushed entries even if a snapshot must copy them, and reports whether there were any.
// A node that cannot evict keeps them, because nothing would limit the copies.
func (s *stripe) evictFlushed() bool {
	i := slices.IndexFunc(s.dying, func(ix *index) bool { return ix.keys > 0 })
	if i < 0 || s.policy == nil {
		return false
	}
	s.freeEntries(s.dying[i])
	s.tell()
	return true
}

// evictFlushed calls evictFlushed of the first stripe that has flushed entries. A policy might not name them.
func (ks *Keyspace) evictFlushed() (evicted bool) {
	for i := 0; i < len(ks.stripes) && !evicted && ks.FlushedInSnapshots() > 0 && ks.Evicts(); i++ {
		if s := &ks.stripes[i]; s.mu.TryLock() {
			evicted = s.evictFlushed()
			s.mu.Unlock()
		}
	}
	return evicted
}

// HasGarbage reports whether flushed keys or deleted collections wait to be freed.
func (ks *Keyspace) HasGarbage() bool { return ks.garbage.Load() > 0 }

// FreeGarbage frees some garbage or expired data, and reports whether there was any. It skips locked stripes,
// because an event loop must not wait for a script.
func (ks *Keyspace) FreeGarbage(now int64) bool {
	return ks.freeGarbage(nil, false) || ks.tryExpire(now)
}

// ReclaimGarbage frees garbage until the rest of it fits into maxmemory. It waits for no stripe. Like a write,
// it invalidates the values that the view has returned.
func (db *DB) ReclaimGarbage() {
	ks := db.v.ks
	if !ks.HasGarbage() || ks.MaxMemory() == 0 {
		return
	}

	// The margin is worth only one step, so that no single write pays for all of it.
	margin := reserve.ReturnAhead.Of(ks.MaxMemory())
	for range maxGarbageSteps {
		if ks.Over()+ks.garbage.Load()+ks.Uncollected()+margin <= 0 || !ks.freeGarbage(db.v, false) {
			return
		}
		margin = 0
	}
}

// ReclaimQuota is ReclaimGarbage for the quota of a key in database n, which must have room for growth more bytes.
func (db *DB) ReclaimQuota(n int, key []byte, growth int64) {
	for range maxGarbageSteps {
		if fit, _ := db.v.ks.Fit(n, key, growth); fit == Fits || !db.v.ks.freeGarbage(db.v, false) {
			return
		}
	}
}
