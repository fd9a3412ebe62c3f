package store

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/prefetch"
)

// In a cluster the leader's policy chooses what is evicted, and the log tells all replicas. Until that entry
// is committed a key must not seem to be gone, for the next leader might still have it. So there are two steps:
//
//	ChooseVictims   takes keys out of their policy, so that it names the next ones; they are served as before
//	Evicted         deletes one, on every replica
//
// A victim that is written meanwhile goes back to its policy, and so do those that are left at SpareVictims.

// VictimFunc is told of a key that a policy lets go. False: it stays, and does not count.
type VictimFunc func(db int, key []byte) bool

// ChooseVictims names the coldest keys of a partition until they have so many bytes of dataset, at most max
// keys: those of the node's policy, or of a prefix that has one of its own. Its stripes must be locked by db.
// It stops early at a key that is much warmer than the first: see stepLimit.
func (db *DB) ChooseVictims(p int, prefix string, bytes int64, max int, take VictimFunc) (chosen int64) {
	return db.eachVictim(p, prefix, bytes, max, func(s *stripe, handle uint32, e entry) bool {
		ix := s.ids[e.index()]
		if ix.db < 0 { // flushed: no replica serves it
			s.evictVictim(handle, Departure{})
			return true
		}
		s.policyOf(handle, e).Evict(handle, s.sum(s.key(e)))
		if s.victims == nil {
			s.victims = map[uint32]bool{}
		}
		s.victims[handle] = true
		return take(ix.db, s.key(e))
	})
}

// EvictIn is ChooseVictims that deletes the keys at once.
func (db *DB) EvictIn(p int, prefix string, bytes int64, max int, visit func(db int, key []byte)) (freed int64) {
	return db.eachVictim(p, prefix, bytes, max, func(s *stripe, handle uint32, e entry) bool {
		if ix := s.ids[e.index()]; ix.db >= 0 {
			visit(ix.db, s.key(e))
		}
		s.evictVictim(handle, db.v.eviction(s, e))
		return true
	})
}

// eachVictim has remove take the coldest entries out of their policy, and returns the bytes of those that count.
func (db *DB) eachVictim(p int, prefix string, bytes int64, max int, remove func(*stripe, uint32, entry) (counts bool)) (sum int64) {
	ks, part := db.v.ks, db.v.ks.of(p)
	g := ks.groups.now.Load().find(prefix)
	if g == nil && prefix != "" {
		return 0 // it was forgotten meanwhile
	}
	db.v.wrote = true
	for i := range part {
		part[i].endCopies()
		part[i].victimOf(g)
	}
	var limit uint64
	for ; max > 0 && sum < bytes; max-- {
		s := ks.coldestIn(part, g)
		if s == nil {
			break
		}
		if g != nil && s.flushedSize > 0 { // flushed keys count against their quota until they are freed
			before := ks.bytesIn(g, p)
			s.freeGarbage()
			sum += before - ks.bytesIn(g, p)
			continue
		}
		handle, cold := s.victimOf(g)
		if handle == 0 {
			continue // another stripe's, then
		}
		if sum == 0 {
			limit = ks.stepLimit(g, cold)
		} else if cold < limit {
			break
		}
		e := entry(s.heap.Bytes(handle))
		if s.isCaptured(e) {
			defer s.setAside(handle, e)()
			s.victimOf(g)
			continue
		}
		size := s.charge(e)
		if g == nil { // quotas count uncompressed bytes
			size -= s.saving(e)
		}
		if remove(s, handle, e) {
			sum += size
		}
		s.victimOf(g)
	}
	for i := range part {
		part[i].tell()
	}
	return sum
}

// setAside takes an entry out of its policy, so that the policy names the next victim, until back is called.
func (s *stripe) setAside(handle uint32, e entry) (back func()) {
	hash := s.sum(s.key(e))
	s.policyOf(handle, e).Remove(handle)
	if s.victims == nil {
		s.victims = map[uint32]bool{}
	}
	s.victims[handle] = true // so that a change of policy does not add it meanwhile
	return func() { s.track(handle, hash, nil) }
}

// coldestIn is the stripe with the coldest victim, as far as they have been asked; nil:
// none has any.
func (ks *Keyspace) coldestIn(part []stripe, g *prefixGroup) (best *stripe) {
	most := uint64(0)
	for i := range part {
		if c := ks.coldOf(g, part[i].number).Load(); c > most && c != coldnessUnknown {
			best, most = &part[i], c
		}
	}
	return best
}

// evictVictim deletes the entry that its policy names as the victim.
func (s *stripe) evictVictim(handle uint32, why Departure) {
	prefetch.Line(s.removals)
	e := entry(s.heap.Bytes(handle))
	ix := s.ids[e.index()]
	s.removed(ix, e, Evicted)
	hash := s.sum(s.key(e))
	s.recordRemoval(ix, e, hash, why)
	s.drop(ix, handle, hash, true)
}

// SetEvictionCause names the limit for which EvictIn and Evicted remove keys: CauseMaxMemory, CauseQuota or CauseUnknown.
func (db *DB) SetEvictionCause(c Cause) { db.v.evictsFor = c }

func (v *view) eviction(s *stripe, e entry) Departure {
	switch {
	case v.evictsFor == CauseMaxMemory || v.evictsFor == CauseQuota:
		return Departure{v.evictsFor, v.access}
	case s.quotaRule(s.key(e)) == nil:
		return Departure{CauseMaxMemory, v.access}
	}
	return Departure{CauseEvicted, v.access}
}

// Evicted deletes a key that the leader's policy has let go, also one that commands do not see, such as a stale value.
func (db *DB) Evicted(key []byte) {
	hash := db.v.hashOf(key)
	s := db.v.ks.stripe(hash)
	handle := s.find(s.dbs[db.n], hash, key)
	if handle == 0 {
		return
	}
	e := entry(s.heap.Bytes(handle))
	s.removed(s.ids[e.index()], e, Evicted)
	s.recordRemoval(s.ids[e.index()], e, hash, db.v.eviction(s, e))
	if p := s.policyOf(handle, e); p != nil {
		p.Victim() // a follower's policy ages its entries as the leader's did
	}
	db.v.wrote = true
	s.endCopies()
	s.drop(s.ids[e.index()], handle, hash, true)
}

// SpareVictims gives the victims of a partition that are still there back to their policies.
func (ks *Keyspace) SpareVictims(p int) { ks.eachOf(p, (*stripe).spareVictims) }

func (s *stripe) spareVictims() {
	victims := s.victims
	s.victims = nil
	for _, handle := range slices.Sorted(maps.Keys(victims)) {
		s.track(handle, s.sum(s.key(s.heap.Bytes(handle))), nil)
	}
}

// forgetVictim notes that an entry is written or deleted.
func (s *stripe) forgetVictim(handle uint32) {
	if s.victims != nil {
		delete(s.victims, handle)
	}
}
