package store

// coldnessUnknown is the coldness of a stripe that was not asked yet.
const coldnessUnknown = ^uint64(0)

// Evict frees some garbage or due entries if there are any, and otherwise removes the coldest
// victim of all stripes. false means that nothing may go.
//
// A stripe's coldness is remembered when it is looked at. Accesses make a
// victim warmer only, so that what is remembered is a bound from above: the
// stripe that seems coldest is asked again, and if it disappoints, the next. One
// stripe is asked anew at each call, for policies that may go the other way.
//
// Where prefixes have policies of their own, the pool is drawn first: see group.
func (ks *Keyspace) Evict(now int64) bool { return ks.EvictIf(now, always) }

func always() bool { return true }

// EvictIf is like Evict, but keeps the victim and returns true if needed returns false.
//
// needed must take no lock, because it runs with the victim's stripe locked. The stripe's policy cannot
// change meanwhile, so a shortage under an earlier limit never evicts a key under a later policy.
func (ks *Keyspace) EvictIf(now int64, needed func() bool) bool {
	ks.RankAt(now)
	return ks.FreeDead(now) || ks.evictWithCutoffs(nil, now, needed, func() bool {
		return ks.tryPools(func(p pool) bool { return ks.evictFrom(p, needed, Departure{CauseMaxMemory, now}) })
	})
}

// FreeDead frees some garbage, expired keys or flushed keys, and reports whether there were any.
func (ks *Keyspace) FreeDead(now int64) bool {
	return ks.freeGarbage(nil, true) || ks.expireSome(now) || ks.evictFlushed()
}

// tryPools draws a pool and calls evict for it, and for the following pools until evict succeeds.
func (ks *Keyspace) tryPools(evict func(pool) bool) bool {
	gs := ks.groups.now.Load()
	if gs == nil {
		ks.askPolicyAgain(nodePool)
		return evict(nodePool)
	}

	// Protected keys get no draws, because all of those would fall to the next pool.
	var dataset int64
	if ks.scheme.Load().kind != "" {
		dataset = ks.dataset.Load() + ks.Saved()
	}
	first := gs.draw(dataset, uint64(ks.draws.Add(1)))
	for i := range gs.pools {
		p := gs.pools[(first+i)%len(gs.pools)]
		if ks.askPolicyAgain(p); evict(p) {
			return true
		}
	}
	return false
}

// expireSome removes some due entries, or moves the entries that precede them in a wheel. It returns false
// if none are due.
func (ks *Keyspace) expireSome(now int64) bool {
	cutoff := ExpiryCutoff(ks.Version(), now)
	for i := range ks.stripes {
		if s := &ks.stripes[i]; s.due.Load() <= cutoff {
			if done, handled := s.expire(cutoff, stepEntries); done > 0 || handled >= stepEntries {
				return true
			}
		}
	}
	return false
}

// askPolicyAgain has one stripe be asked anew.
func (ks *Keyspace) askPolicyAgain(p pool) {
	i := int(ks.turn.Add(1) % uint32(len(ks.stripes)))
	for _, g := range p {
		ks.coldOf(g, i).Store(coldnessUnknown)
	}
}

// evictFrom removes the coldest victim of a pool. See EvictIf for needed.
func (ks *Keyspace) evictFrom(p pool, needed func() bool, why Departure) bool {
	for {
		s, g, next := ks.coldest(p, nil)
		if s == nil {
			return !needed()
		}
		if s.evict(g, next, needed, why) {
			return true
		}
	}
}

// coldest returns the stripe and the group of a pool that seem coldest, and how cold the
// next is. Ties are broken in an order that changes with each eviction, because all loaded keys are equally cold.
func (ks *Keyspace) coldest(p pool, skipped map[*stripe]bool) (best *stripe, of *prefixGroup, next uint64) {
	var most uint64
	turn := int(ks.turn.Load())
	for _, g := range p {
		for i := range ks.stripes {
			switch c := ks.coldOf(g, i).Load(); {
			case skipped != nil && skipped[&ks.stripes[i]]:
			case c > most, c == most && best != nil && i^turn < best.number^turn:
				best, of, most, next = &ks.stripes[i], g, c, most
			case c > next:
				next = c
			}
		}
	}
	return best, of, next
}

// evict removes the stripe's victim for a group, unless it turns out warmer than next.
func (s *stripe) evict(g *prefixGroup, next uint64, needed func() bool, why Departure) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !needed() || s.evictFlushed() || s.evictLocked(g, next, why)
}

func (s *stripe) evictLocked(g *prefixGroup, next uint64, why Departure) bool {
	handle, cold := s.victimOf(g)
	if handle == 0 || cold < next {
		return false
	}
	s.ks.noteVictim(g)
	s.evictVictim(handle, why)
	s.tell()
	s.victimOf(g)
	return true
}

// victim asks the policy and remembers how cold its victim is.
func (s *stripe) victim() (handle uint32, cold uint64) {
	handle, cold = s.rank(s.policy) // during a change, what has moved to it is colder than the rest
	if cold == 0 && s.change != nil {
		s.advance()
		if handle, cold = s.rank(s.policy); cold == 0 && s.change != nil {
			s.cold.Store(coldnessUnknown) // to be asked again, with the lock free in between
			return 0, 0
		}
	}
	s.cold.Store(cold)
	return handle, cold
}

// ExpireStep removes due keys, after handling at most max of them; more tells
// that others are due. Each lock is held for stepEntries at most.
func (ks *Keyspace) ExpireStep(now int64, max int) (done int, more bool) {
	return expireStep(ks.stripes, ExpiryCutoff(ks.Version(), now), max)
}

func expireStep(stripes []stripe, cutoff int64, max int) (done int, more bool) {
	for i := range stripes {
		s := &stripes[i]
		for s.due.Load() <= cutoff {
			if max <= 0 {
				return done, true
			}
			n, handled := s.expire(cutoff, min(max, stepEntries))
			done += n
			max -= handled
		}
	}
	return done, false
}

// expire removes due entries; handled counts those that only moved in the
// wheel as well.
func (s *stripe) expire(now int64, budget int) (done, handled int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.expireLocked(now, budget)
}

func (s *stripe) expireLocked(now int64, budget int) (done, handled int) {
	now = s.ks.Current(now)
	left := budget
	for {
		handle := s.wheel.due(now, &left)
		if handle == 0 {
			break
		}
		e := entry(s.heap.Bytes(handle))
		if isReminder(e) {
			s.expireFields(handle, now, &left)
			continue
		}
		ix := s.ids[e.index()]
		s.removed(ix, e, Expired)
		s.drop(ix, handle, s.sum(s.key(e)), false)
		done++
	}
	s.noteDue()
	s.tell()
	return done, max(budget-left, 1)
}

// Maintain does up to max steps of what is owed to the system and to density:
// giving back large runs and flushed heaps, dismantling flushed indexes,
// compacting pages. Each step holds a lock for some 50 us, 0.3 ms at most. The
// next call goes on where this one stopped. more tells whether there is more to
// do: it is false once everything was looked at in turn and needed nothing.
func (ks *Keyspace) Maintain(max int) (more bool) {
	all := uint32(len(ks.stripes)) + 2
	for range max {
		if ks.maintainStep(ks.turns.Add(1) % all) {
			ks.calm.Store(0)
		} else if ks.calm.Add(1) >= all {
			ks.calm.Store(0)
			ks.updateTight()
			return false
		}
	}
	ks.updateTight()
	return true
}

// maintainStep does a step of one of the things that Maintain looks at.
func (ks *Keyspace) maintainStep(i uint32) (more bool) {
	switch n := uint32(len(ks.stripes)); i {
	case n:
		return ks.arena.Release(releaseStep)
	case n + 1:
		return ks.empty(pagesStep)
	}
	return ks.stripes[i].maintain()
}

// compactBefore compacts before a run of n bytes is taken while memory is short, so
// that those who take runs pay for the holes that their room has left: a page
// for each that they take, at most reliefMax.
func (s *stripe) compactBefore(n int) {
	for i := 0; i <= min(n/s.ks.pageBytes, reliefMax) && s.ks.tight.Load() && !s.heap.Quiet; i++ {
		if !s.heap.Compact(s.heap.Live() / holeShare) {
			break
		}
		s.ks.updateTight()
	}
	// The evictions for a large value leave holes in all stripes, and background compaction may get no CPU.
	for i := 0; i < min(n, releaseStep)/s.ks.pageBytes && s.ks.tight.Load() && !s.heap.Quiet; i++ {
		s.ks.compactAnother(s)
	}
}

// helpMaintain lets a writer in stripe s do a step of the work that others owe while
// memory is short: holes may be elsewhere than where pages are needed.
func (ks *Keyspace) helpMaintain(s *stripe) {
	if !ks.tight.Load() {
		return
	}
	ks.empty(pagesStep / 2)
	ks.compactAnother(s)
}

// compactAnother compacts one page of the next stripe, unless that stripe is s or is locked.
func (ks *Keyspace) compactAnother(s *stripe) {
	other := &ks.stripes[ks.turn.Add(1)%uint32(len(ks.stripes))]
	if other != s && other.mu.TryLock() { // not Lock: the order is by number
		other.heap.Compact(other.heap.Live() / holeShare)
		other.mu.Unlock()
	}
	ks.updateTight()
}

const (
	reliefMax   = 16
	releaseStep = 1 << 20
	pagesStep   = 16
	// idleShare is the share of holes from which pages are compacted although
	// resident memory is far from maxmemory. Near it, holeShare applies.
	idleShare = 8
)

// maintain does one step of a stripe's own work.
func (s *stripe) maintain() (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.maintainLocked(s.ks.nearTight.Load())
}

func (s *stripe) maintainLocked(tight bool) (more bool) {
	s.releaseUnusedDictionaries()
	more = s.freeGarbage() || s.dismantle()
	more = s.advance() || more
	spare := s.heap.Live() / idleShare
	if tight {
		spare = s.heap.Live() / holeShare
	}
	return s.heap.Compact(spare) || more
}

// ReportedDeadline returns the deadline of the key, or of its earliest field, whose expiry is being reported.
// It may be called only during such a report, while the key's stripe is locked.
func (ks *Keyspace) ReportedDeadline(db int, key []byte) int64 {
	return ks.stripeIn(db, key).reportedDeadline
}
