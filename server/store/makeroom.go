package store

// This file frees memory for a running command. The command may hold stripes, so nothing here waits
// for a stripe, and the keys of a locked stripe are neither evicted nor moved.

// SetMakeRoom sets the function behind MakeRoom. It must be called before commands run.
func (ks *Keyspace) SetMakeRoom(f func(coming int64, wait bool) (missing int64)) { ks.makeRoom = f }

// MakeRoom asks the keyspace's owner to free memory for running commands and for coming more bytes.
// It returns the bytes that could not be freed.
func (ks *Keyspace) MakeRoom(coming int64, wait bool) (missing int64) {
	if ks.makeRoom == nil {
		return 0
	}
	return ks.makeRoom(coming, wait)
}

// EvictUnlocked evicts from unlocked stripes until it has freed the given bytes or the keyspace is within
// maxmemory. It stops if most stripes are locked, because the rest would lose their hot keys.
func (ks *Keyspace) EvictUnlocked(bytes int64) {
	locked := map[*stripe]bool{}
	evict := func(p pool) bool {
		for 2*len(locked) <= len(ks.stripes) {
			s, g, next := ks.coldest(p, locked)
			if s == nil {
				break
			}
			if !s.mu.TryLock() {
				locked[s] = true
				continue
			}
			before := s.dataset - s.saved
			evicted := s.evictLocked(g, next)
			bytes -= before - (s.dataset - s.saved)
			s.mu.Unlock()
			if evicted {
				return true
			}
		}
		return false
	}
	for bytes > 0 && ks.Over() > 0 && ks.tryPools(evict) {
	}
}

// CompactUnlocked does one step of returning the free memory of unlocked stripes to the system.
// It reports whether another step is useful to make coming more bytes fit.
func (ks *Keyspace) CompactUnlocked(coming int64) (more bool) {
	more, _ = ks.TryCompact(coming)
	return more
}

// TryCompact is like CompactUnlocked, and also reports whether it skipped a locked stripe. The stripe with the
// most to release is often locked, because background maintenance is working on it.
func (ks *Keyspace) TryCompact(coming int64) (more, skipped bool) {
	if limit := ks.maxMemory.Load(); limit == 0 || ks.resident()+coming < limit {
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
