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
// keys: those of the node's policy, or of a prefix that has one of its own. It stops early at a key that is much
// warmer than the first: see stepLimit. It locks one stripe at a time, unless db holds them, and calls take in between.
func (db *DB) ChooseVictims(p int, prefix string, bytes int64, max int, take VictimFunc) (chosen int64) {
	var n int
	var key []byte
	return db.eachVictim(p, prefix, bytes, max, func(s *stripe, handle uint32, e entry) {
		if n = s.ids[e.index()].db; n < 0 { // flushed: no replica serves it
			s.evictVictim(handle, Departure{})
			return
		}
		key = append(key[:0], s.key(e)...)
		if p := s.policyOf(handle, e); p != nil { // a sweep has removed it already
			p.Evict(handle, s.sum(key))
		}
		s.addVictim(handle)
	}, func() bool { return n < 0 || take(n, key) })
}

// EvictIn is ChooseVictims that deletes the keys at once. It calls visit with the key's stripe locked.
func (db *DB) EvictIn(p int, prefix string, bytes int64, max int, visit func(db int, key []byte)) (freed int64) {
	return db.eachVictim(p, prefix, bytes, max, func(s *stripe, handle uint32, e entry) {
		if ix := s.ids[e.index()]; ix.db >= 0 {
			visit(ix.db, s.key(e))
		}
		s.evictVictim(handle, db.v.eviction(s, e))
	}, func() bool { return true })
}

// eachVictim has remove take the coldest entries out of their policy, and returns the bytes of those that count.
// remove runs under the lock of the entry's stripe, and counts after it.
func (db *DB) eachVictim(p int, prefix string, bytes int64, max int, remove func(*stripe, uint32, entry), counts func() bool) int64 {
	v, ks := db.v, db.v.ks
	x := victimSearch{part: ks.of(p), group: ks.groups.now.Load().find(prefix)}
	if x.group == nil && prefix != "" {
		return 0 // it was forgotten meanwhile
	}
	v.wrote = true
	if v.sweep != NoSweep {
		return v.eachDue(x.part, bytes, max, remove, counts)
	}

	for i := range x.part {
		v.step(x.part[i].number, func(s *stripe) {
			s.endCopies()
			s.victimOf(x.group)
		})
	}
	for ; max > 0 && x.sum < bytes && !x.warm; max-- {
		s := ks.coldestIn(x.part, x.group)
		if s == nil {
			break
		}
		var size int64
		if v.step(s.number, func(s *stripe) { size = x.removeNext(s, remove) }); size > 0 && counts() {
			x.sum += size
		}
	}
	for _, c := range slices.Backward(x.captured) {
		v.step(c.s.number, func(s *stripe) { s.spareVictim(c.handle) })
	}
	for i := range x.part {
		v.step(x.part[i].number, (*stripe).tell)
	}
	return x.sum
}

// victimSearch is the state of eachVictim. Reads and writes may change a stripe between two of its victims.
type victimSearch struct {
	part  []stripe
	group *prefixGroup // nil for the node's policy

	sum      int64  // bytes so far
	limit    uint64 // see stepLimit
	warm     bool   // the next victim is below the limit
	captured []capturedEntry
}

// capturedEntry is out of its policy until the search ends, so that the policy names the next victim.
type capturedEntry struct {
	s      *stripe
	handle uint32
}

// removeNext passes the victim of a locked stripe to remove and returns its size, or 0 if it has removed none.
func (x *victimSearch) removeNext(s *stripe, remove func(*stripe, uint32, entry)) (size int64) {
	ks, g := s.ks, x.group
	if g != nil && s.flushedSize > 0 { // flushed keys count against their quota until they are freed
		held := &g.parts[s.number].bytes
		before := held.Load()
		s.freeGarbage()
		x.sum += before - held.Load()
		return 0
	}
	expected := ks.coldOf(g, s.number).Load()
	handle, cold := s.victimOf(g)
	switch {
	case handle == 0, cold < expected && ks.coldestIn(x.part, g) != s: // another stripe's, then
		return 0
	case x.sum == 0:
		x.limit = ks.stepLimit(g, cold)
	case cold < x.limit:
		x.warm = true
		return 0
	}
	if e := entry(s.heap.Bytes(handle)); s.isCaptured(e) {
		s.policyOf(handle, e).Remove(handle)
		s.addVictim(handle) // so that a change of policy does not add it meanwhile
		x.captured = append(x.captured, capturedEntry{s, handle})
	} else {
		if size = s.charge(e); g == nil || ks.quotaOf(g) == 0 { // quotas count uncompressed bytes
			size -= s.saving(e)
		}
		ks.noteVictim(g)
		remove(s, handle, e)
	}
	s.victimOf(g)
	return size
}

// noteVictim records that the policy of a group has chosen a victim. A nil group stands for all other keys.
func (ks *Keyspace) noteVictim(g *prefixGroup) {
	sc := ks.schemeOf(g)
	if last := ks.evictedBy.Load(); sc.kind != "" && (last == nil || last.name != sc.name) {
		ks.evictedBy.Store(sc)
	}
}

// LastEvictionPolicy returns the policy that has chosen the latest victim on this node, or "" if none has.
func (ks *Keyspace) LastEvictionPolicy() string {
	if sc := ks.evictedBy.Load(); sc != nil {
		return sc.name
	}
	return ""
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
	s.stamps.prefetch(handle)
	e := entry(s.heap.Bytes(handle))
	ix := s.ids[e.index()]
	s.noteEvicted(ix, handle)
	s.removed(ix, e, Evicted)
	hash := s.sum(s.key(e))
	s.recordRemoval(ix, e, hash, why)
	s.drop(ix, handle, hash, true)
}

// SetEvictionCause names the reason for which EvictIn and Evicted remove keys: CauseMaxMemory, CauseQuota, CauseCutoff
// or CauseUnknown.
func (db *DB) SetEvictionCause(c Cause) { db.v.evictsFor = c }

func (v *view) eviction(s *stripe, e entry) Departure { return s.departure(e, v.evictsFor, v.access) }

// departure describes the eviction of an entry, and infers the limit if cause does not name it.
func (s *stripe) departure(e entry, cause Cause, at int64) Departure {
	switch {
	case cause == CauseMaxMemory || cause == CauseQuota || cause == CauseCutoff && !e.isRecord():
		return Departure{cause, at}
	case s.quotaRule(s.ids[e.index()].home, s.key(e)) == nil:
		return Departure{CauseMaxMemory, at}
	}
	return Departure{CauseEvicted, at}
}

// Evicted deletes a key that the leader's policy has let go, also one that commands do not see, such as a stale value.
func (db *DB) Evicted(key []byte) {
	hash := db.v.hashOf(key)
	s := db.v.stripe(hash)
	handle := s.find(s.dbs[db.n], hash, key)
	if handle == 0 {
		return
	}
	e := entry(s.heap.Bytes(handle))
	s.now = db.v.now
	s.noteEvicted(s.ids[e.index()], handle)
	s.removed(s.ids[e.index()], e, Evicted)
	s.recordRemoval(s.ids[e.index()], e, hash, db.v.eviction(s, e))
	if p := s.policyOf(handle, e); p != nil {
		if s.recording && !e.isRecord() {
			s.parkRecords(p)
		}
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

// addVictim notes that an entry has left its policy.
func (s *stripe) addVictim(handle uint32) {
	if s.victims == nil {
		s.victims = map[uint32]bool{}
	}
	s.victims[handle] = true
}

// spareVictim gives an entry back to its policy, unless it has been written or deleted since addVictim.
func (s *stripe) spareVictim(handle uint32) {
	if s.victims[handle] {
		s.track(handle, s.sum(s.key(s.heap.Bytes(handle))), nil)
	}
}

// forgetVictim notes that an entry is written or deleted.
func (s *stripe) forgetVictim(handle uint32) {
	if s.victims != nil {
		delete(s.victims, handle)
	}
}
