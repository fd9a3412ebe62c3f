package store

import "github.com/cachedserver/cached/server/reserve"

// This file frees memory for a running command. The command may hold stripes, so nothing here waits
// for a stripe, and the keys of a locked stripe are neither evicted nor moved.

// Reservations returns the pool from which requests reserve their temporary memory.
func (ks *Keyspace) Reservations() *reserve.Pool { return ks.reservations }

// Evictable returns the bytes that the policies may evict, after compression.
func (ks *Keyspace) Evictable() int64 {
	if !ks.Evicts() {
		return 0
	}
	stored := ks.Dataset()
	uncompressed, protected := stored+ks.Saved(), int64(0)
	for _, g := range ks.Groups() {
		for p := range ks.partitionSizes {
			protected += ks.Protected(p, g.Prefix)
		}
	}
	return max(stored-int64(float64(protected)*float64(stored)/float64(max(uncompressed, 1))), 0)
}

// EvictableEstimate is like Evictable, but is cheap enough for every command. It counts uncompressed bytes.
func (ks *Keyspace) EvictableEstimate() int64 {
	if !ks.Evicts() {
		return 0
	}
	return ks.evictable.Load()
}

// ExpireUnlocked deletes the expired data of unlocked stripes until coming more bytes fit into maxmemory.
func (ks *Keyspace) ExpireUnlocked(now, coming int64) {
	for ks.Over()+coming > 0 {
		if !ks.tryExpire(now) {
			return
		}
	}
}

// tryExpire is expireSome for unlocked stripes. It does nothing in a cluster, where each partition has its own time.
func (ks *Keyspace) tryExpire(now int64) (progressed bool) {
	cutoff := ExpiryCutoff(ks.Version(), now)
	for i := 0; i < len(ks.stripes) && !ks.layout.Partitioned() && !progressed; i++ {
		if s := &ks.stripes[i]; s.due.Load() <= cutoff && s.mu.TryLock() {
			done, handled := s.expireLocked(cutoff, stepEntries)
			s.mu.Unlock()
			progressed = done > 0 || handled >= stepEntries
		}
	}
	return progressed
}

// EvictUnlocked evicts from unlocked stripes until it has freed limit bytes, or coming more bytes fit into
// maxmemory. It stops if most stripes are locked, because the rest would lose their hot keys.
func (ks *Keyspace) EvictUnlocked(limit, coming int64) (freed int64) {
	if ks.o.Clock != nil {
		ks.ExpireUnlocked(ks.o.Clock(), coming)
	}
	locked, why := map[*stripe]bool{}, Departure{CauseMaxMemory, ks.clockTime()}
	needed := func() bool { return ks.Over()+coming > 0 && ks.MaxMemory() > 0 && !ks.AtFloor() }
	evict := func(p pool) bool {
		for 2*len(locked) <= ks.o.Stripes {
			s, g, next := ks.coldest(p, locked)
			if s == nil {
				break
			}
			if !s.mu.TryLock() {
				locked[s] = true
				continue
			}
			before := s.dataset - s.saved
			done := !needed() || s.evictLocked(g, next, why) // see EvictIf
			freed += before - (s.dataset - s.saved)
			s.mu.Unlock()
			if done {
				return true
			}
		}
		return false
	}
	for freed < limit && needed() && ks.tryPools(evict) {
	}
	return freed
}

// TryCompact does one step of returning the free memory of unlocked stripes to the system. It reports whether
// another step is useful to make coming more bytes fit, and whether it skipped a locked stripe. The stripe with the
// most to release is often locked, because background maintenance is working on it.
func (ks *Keyspace) TryCompact(coming int64) (more, skipped bool) {
	ks.limitRetained(coming)
	if limit := ks.maxMemory.Load(); limit == 0 || ks.Resident()+coming < limit {
		return false, false
	}
	ks.updateTight()
	for i := range ks.stripes {
		if s := &ks.stripes[i]; s.mu.TryLock() {
			more = s.maintainLocked(true) || more
			s.mu.Unlock()
		} else {
			skipped = true
		}
	}
	more = ks.empty(pagesStep) || more
	return ks.arena.Release(releaseStep) || more, skipped
}
