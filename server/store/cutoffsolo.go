package store

// A standalone node plans its cutoffs and sweeps within its evictions. In a cluster, package memory does both.

// evictWithCutoffs evicts a key that is due, or else calls evict. g is the group whose quota is short, or nil for
// maxmemory. It returns false if no key can be evicted, even after a cutoff.
func (ks *Keyspace) evictWithCutoffs(g *prefixGroup, now int64, needed, evict func() bool) bool {
	c := &ks.cutoffs
	if !c.records.Load() {
		return evict()
	}

	if c.evictions.Add(1) >= planEvictions || now-c.plannedAt.Load() >= planInterval || now < c.plannedAt.Load() {
		ks.planAlone(g, now, RecordScope{Short: true})
	}
	evicted, more := ks.sweepAlone(FullSweep, needed)
	if evicted || evict() || more {
		return true
	}

	// The first plan may only clear the database, and the second one frees its records.
	ks.planAlone(g, now, RecordScope{Short: true, Starved: true})
	ks.planAlone(g, now, RecordScope{Short: true, Starved: true})
	evicted, more = ks.sweepAlone(FullSweep, needed)
	return evicted || more
}

// EnforceCutoffs does one step of an UrgentSweep on a standalone node, and reports whether more is due.
func (ks *Keyspace) EnforceCutoffs(now int64) (more bool) {
	if !ks.CutoffIsUrgent() {
		return false
	}

	ks.RankAt(now)
	ks.planAlone(nil, now, RecordScope{})
	for range stepEntries {
		if _, more = ks.sweepAlone(UrgentSweep, always); !more {
			break
		}
	}
	return more
}

// planAlone plans for the limit of a group, or for maxmemory if g is nil. It fills in the uses of scope.
func (ks *Keyspace) planAlone(g *prefixGroup, now int64, scope RecordScope) {
	c := &ks.cutoffs
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evictions.Store(0)
	c.plannedAt.Store(now)

	x := &c.survey
	all, asOf := ks.recordUses(x.All[:0], ks.stripes, now)
	c.scoped = append(c.scoped[:0], all...)
	if scope.Uses = c.scoped; g == nil {
		scope.Restrict("")
	} else {
		scope.Restrict(g.name)
	}
	*x = RecordSurvey{Now: now, All: all, Scopes: append(x.Scopes[:0], scope)}
	for kind := range x.Horizon {
		x.Horizon[kind] = Horizon(asOf, now)
	}
	ks.planCutoffs(x)

	if s := ks.firstDue(ks.stripes, FullSweep); s != nil {
		c.sweeping.CompareAndSwap(0, int32(s.number+1))
	}
}

// sweepAlone does one step of a sweep. more is false if no stripe has needed one.
func (ks *Keyspace) sweepAlone(mode Sweep, needed func() bool) (evicted, more bool) {
	next := &ks.cutoffs.sweeping
	first := int(next.Load()) - 1
	if first < 0 {
		return false, false
	}

	for i := range ks.stripes {
		s := &ks.stripes[(first+i)%len(ks.stripes)]
		if evicted, more = s.evictDue(mode, needed); more {
			next.Store(int32(s.number + 1))
			return evicted, true
		}
	}

	next.Store(0)
	ks.cutoffs.evictions.Store(planEvictions) // the finished sweep may have freed records
	return false, false
}

// evictDue does one step of the stripe's sweep. See EvictIf for needed.
func (s *stripe) evictDue(mode Sweep, needed func() bool) (evicted, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !needed() {
		return true, true
	}

	size, more := s.removeDue(mode, func(s *stripe, handle uint32, e entry) {
		s.evictVictim(handle, s.departure(e, CauseCutoff, s.now))
		s.tell()
	})
	if len(s.victims) == 0 {
		s.victims = nil
	}
	return size > 0, more
}
