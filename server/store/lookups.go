package store

// A cluster may execute one client read several times: on every replica if it is part of a log
// entry, and again on the same node if the first result has to be discarded. This file lets
// the caller count only the execution whose reply the client receives.

// lookupState controls how a view counts hits and misses.
type lookupState struct {
	muted     bool
	tentative bool
	unlogged  bool          // see BeginRead
	counted   []lookupCount // since BeginLookups
}

// lookupCount is the amount by which one of a stripe's counters was incremented.
type lookupCount struct {
	stripe  *stripe
	counter *int64 // guarded by the stripe's lock
	n       int64
}

// MuteLookups stops or resumes the counting of hits and misses through this view.
// It returns the previous state.
func (db *DB) MuteLookups(muted bool) (was bool) {
	was, db.v.lookups.muted = db.v.lookups.muted, muted
	return was
}

// BeginLookups starts an attempt whose hits and misses EndLookups can retract.
func (db *DB) BeginLookups() { db.v.lookups.tentative = true }

// BeginRead is BeginLookups for a read that only this replica runs.
func (db *DB) BeginRead() { db.v.lookups.tentative, db.v.lookups.unlogged = true, true }

// readsAlone reports whether no other replica must get the same result for the current call.
func (v *view) readsAlone() bool {
	return v.lookups.unlogged || !v.ks.layout.Partitioned() && v.now != 0
}

// EndLookups ends the attempt. Unless keep is set, it subtracts the attempt's hits and misses
// from the statistics.
func (db *DB) EndLookups(keep bool) {
	l := &db.v.lookups
	if !keep {
		db.v.retractLookups()
	}
	if len(db.v.sampled.list) > 0 {
		db.v.releaseAccesses(keep)
	}
	l.tentative, l.unlogged, l.counted = false, false, l.counted[:0]
}

func (v *view) retractLookups() {
	for _, c := range v.lookups.counted {
		v.step(int(c.stripe.number), func(*stripe) {
			*c.counter = max(0, *c.counter-c.n) // CONFIG RESETSTAT may have run in between
		})
	}
}

// countLookup counts a hit or a miss in a locked stripe. Rules count only the lookups that read a value.
func (v *view) countLookup(s *stripe, db int, key []byte, hit, readsValue bool) {
	if v.lookups.muted {
		return
	}
	c := s.countersOf(db)
	v.lookups.increment(s, hit, &c.Hits, &c.Misses)
	if s.prefixes == nil {
		return
	}

	passive, governor := s.prefixes.match(db, key)
	if passive != nil && readsValue {
		v.lookups.increment(s, hit, &passive.Hits, &passive.Misses)
	}
	sc := s.scheme
	if governor != nil {
		if sc = governor.scheme; readsValue {
			v.lookups.increment(s, hit, &governor.Hits, &governor.Misses)
		}
	}
	if sc.kind == "" && v.ks.Evicts() {
		v.lookups.increment(s, hit, &s.protectedHits, &s.protectedMisses)
	}
}

func (l *lookupState) increment(s *stripe, hit bool, hits, misses *int64) {
	counter := misses
	if hit {
		counter = hits
	}
	*counter++
	if !l.tentative {
		return
	}
	for i := range l.counted {
		if l.counted[i].counter == counter {
			l.counted[i].n++
			return
		}
	}
	l.counted = append(l.counted, lookupCount{s, counter, 1})
}
