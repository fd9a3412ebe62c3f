package store

import (
	"slices"

	"github.com/cachedserver/cached/eviction"
)

// A sweep is a pass over the stamps of a stripe. It evicts the keys that a cutoff has made due (cutoff.go), and finds
// the oldest stamps that remain. It reads an entry only if the stamp may be due or the oldest so far.

// Sweep selects the keys that ChooseVictims and EvictIn take.
type Sweep uint8

// The selections.
const (
	NoSweep     Sweep = iota // the victims of a policy
	UrgentSweep              // the keys that must go although no memory is needed
	FullSweep                // all keys that are due
)

const (
	// sweepStep is the most stamps that are read under one hold of a lock, in a few microseconds.
	sweepStep = 1024

	// sweepStepsPerEviction limits the work of one eviction in a cluster.
	sweepStepsPerEviction = 128

	// maxParks is the most records that one search for a victim parks, in about 50 microseconds.
	maxParks = 256

	// A standalone node plans again after planEvictions evictions, or planInterval ms.
	planEvictions = 64
	planInterval  = stampUnit / 2
)

// OnlyParked is the Coldness of a group that has no victim, but has records that a cutoff can free. The adaptive
// policy never returns it.
const OnlyParked = 1 << 59

// dueTimes selects the keys of a database that a sweep evicts.
type dueTimes struct {
	oldest       // keys with earlier stamps
	growing bool // all records of growingClass
}

func (c *cutoff) dueTimes(mode Sweep, now int64) dueTimes {
	due := dueTimes{oldest{value: c.enforced.Load()}, c.drains.Load() && c.isClear(now)}
	if mode == FullSweep {
		due.value = max(due.value, c.wanted.Load())
		due.record = min(c.release.Load(), c.freeBefore(now))
	}
	return due
}

// any reports whether a database may have a key that is due.
func (due dueTimes) any(bounds oldest, growingBytes int64) bool {
	return bounds.value < due.value || bounds.record < due.record || due.growing && growingBytes > 0
}

// bounds returns the oldest stamps of a database in the stripe.
func (s *stripe) bounds(ix *index) oldest {
	b := oldest{ix.oldest.value, max(ix.oldest.record, s.usedAt())}
	if ix.stampedBytes[valueClass] == 0 {
		b.value = never
	}
	if ix.recordBytes() == 0 {
		b.record = never
	}
	return b
}

// sweepBelow returns the times from which a sweep can skip a stamp, whatever its database. due is false if the stripe
// needs no sweep.
func (s *stripe) sweepBelow(mode Sweep) (below dueTimes, due bool) {
	s.eachStamped(func(ix *index) {
		if ix.db < 0 {
			return
		}

		times := s.ks.cutoffOf(ix.db).dueTimes(mode, s.time())
		due = due || times.any(s.bounds(ix), ix.stampedBytes[growingClass])
		below.growing = below.growing || times.growing
		if ix.stampedBytes[valueClass] > 0 {
			below.value = max(below.value, times.value, ix.seen.value)
		}
		if ix.recordBytes() > 0 {
			below.record = max(below.record, times.record, ix.seen.record)
		}
	})
	return below, due
}

// sweep continues the stripe's pass for one step, and returns the first key that is due, or 0. The caller must
// evict that key or make it a victim. more is false if the stripe needs no further step.
func (s *stripe) sweep(mode Sweep) (handle uint32, more bool) {
	below, due := s.sweepBelow(mode)
	if !due {
		return 0, false
	}
	if s.sweepAt == 0 {
		s.eachStamped(func(ix *index) { ix.seen = noOldest })
		below, _ = s.sweepBelow(mode)
	}

	now, end := s.time(), uint32(len(s.stamps.pages)*stampsPerPage)
	for stop := min(s.sweepAt+sweepStep, end); s.sweepAt < stop; {
		handle = s.sweepAt
		s.sweepAt++

		if st := s.stamps.of(handle); st != 0 && below.includes(st, st.time(now)) {
			if s.isDue(handle, st, mode) {
				return handle, true
			}
			below, _ = s.sweepBelow(mode)
		}
	}

	if s.sweepAt >= end {
		s.sweepAt, s.swept = 0, true
		s.eachStamped(func(ix *index) { ix.oldest = ix.seen })
	}
	return 0, true
}

// includes reports whether the times select a stamp that stands for the time at.
func (due dueTimes) includes(st stamp, at int64) bool {
	if st.class() == valueClass {
		return at < due.value
	}
	return at < due.record || due.growing && st.class() == growingClass
}

// isDue reports whether the sweep must evict an entry. Otherwise, it adds the stamp to those that the pass has seen.
func (s *stripe) isDue(handle uint32, st stamp, mode Sweep) bool {
	e := entry(s.heap.Bytes(handle))
	indexes, now := s.stampIndexes(new([2]*index), e), s.time()
	flushed := indexes[0].db < 0

	switch {
	case s.victims[handle]: // a victim that is spared gets its stamp again
		return false
	case flushed: // a rollback may restore it, and only its database keeps its bounds meanwhile
	case !s.hasRecords(e): // its policy has changed to noeviction, which visits no key
		s.setStamp(handle, e, st, 0)
		return false
	}

	at := st.time(now)
	if st.class() != valueClass {
		at = s.lastUse(st)
	}
	for _, ix := range indexes {
		if !flushed && s.ks.cutoffOf(ix.db).dueTimes(mode, now).includes(st, at) && !s.isCaptured(e) {
			return true
		}
	}

	for _, ix := range indexes {
		ix.seen.add(st, st.time(now))
	}
	return false
}

// eachStamped visits the indexes of the databases and quotas that have had a stamp.
func (s *stripe) eachStamped(visit func(*index)) {
	for _, indexes := range [...][]*index{s.ids, s.quotas} {
		for _, ix := range indexes {
			if ix != nil && ix.stamped {
				visit(ix)
			}
		}
	}
}

// SetSweep selects the keys that ChooseVictims and EvictIn take through this view.
func (db *DB) SetSweep(mode Sweep) { db.v.sweep = mode }

// eachDue is eachVictim for a sweep. It starts at another stripe each time, because it may not get through all.
func (v *view) eachDue(part []stripe, bytes int64, limit int, remove func(*stripe, uint32, entry), counts func() bool) (sum int64) {
	first, steps := int(v.ks.turn.Add(1)), sweepStepsPerEviction

	for i := range part {
		number := part[(first+i)%len(part)].number
		for more := true; more && sum < bytes && limit > 0 && steps > 0; {
			var size int64
			v.step(number, func(s *stripe) { size, more = s.removeDue(v.sweep, remove) })

			if size > 0 {
				limit--
			} else if more {
				steps--
			}
			if size > 0 && counts() {
				sum += size
			}
		}
		v.step(number, (*stripe).tell)
	}
	return sum
}

// removeDue does one step of a sweep, and passes the key that is due to remove. It returns the size of that key.
func (s *stripe) removeDue(mode Sweep, remove func(*stripe, uint32, entry)) (size int64, more bool) {
	s.now = s.ks.rankedAt.Load()
	handle, more := s.sweep(mode)
	if handle == 0 {
		return 0, more
	}

	e := entry(s.heap.Bytes(handle))
	size = s.charge(e) - s.saving(e)
	s.endCopies()

	// The policy has not chosen this key, so it must learn nothing from the eviction.
	if p := s.policyOf(handle, e); p != nil {
		p.Remove(handle)
	}
	s.addVictim(handle)
	remove(s, handle, e)
	return size, true
}

// parkRecords parks the victims of a policy until one is a value or a record that may go. It returns false if it
// has stopped at maxParks.
func (s *stripe) parkRecords(p eviction.Policy) (done bool) {
	for range maxParks {
		handle, ok := p.Victim()
		if !ok {
			return true
		}

		e, st := entry(s.heap.Bytes(handle)), s.stamps.of(handle)
		if st == 0 || st.class() == valueClass || s.mayEvictRecord(e, st) {
			return true
		}

		// Like a spared key, it counts as evicted for the policy, so parking does not change the rank of other keys.
		p.Evict(handle, s.sum(s.key(e)))
		s.setStamp(handle, e, st, st.as(parkedClass))
	}
	return false
}

func (s *stripe) mayEvictRecord(e entry, st stamp) bool {
	return slices.ContainsFunc(s.stampIndexes(new([2]*index), e), func(ix *index) bool {
		c := s.ks.cutoffOf(ix.home)
		return ix.db < 0 || c.over.Load() && s.lastUse(st) < c.freeBefore(s.time())
	})
}

// stripeMeasurement is the last known state of a stripe, for callers that must not wait for its lock.
type stripeMeasurement struct {
	at     int64 // ms
	uses   []RecordUse
	bounds []oldest // by the index in uses
	parked bool
}

// measureRecords updates m. A value counts until its deletion is committed.
func (s *stripe) measureRecords(m *stripeMeasurement, now int64) {
	m.at, m.uses, m.bounds, m.parked = now, m.uses[:0], m.bounds[:0], s.parked > 0

	uncommitted := oldest{value: never}
	if s.hasSavepoint() {
		uncommitted.value = s.undoable
	}

	s.eachStamped(func(ix *index) {
		if ix.db < 0 && uncommitted.value == never {
			return
		}

		b, bytes, c := s.bounds(ix), &ix.stampedBytes, s.ks.cutoffOf(ix.home)
		u := RecordUse{DB: ix.home, OldestValue: min(b.value, uncommitted.value, s.oldestVictim(ix, now)), OldestRecord: never,
			Wanted: c.wanted.Load(), Enforced: c.enforced.Load()}
		if ix.db >= 0 {
			u.Values, u.Parked, u.Growing, u.OldestRecord = bytes[valueClass], bytes[parkedClass], bytes[growingClass], b.record
			u.Records = ix.recordBytes()
		} else {
			b = noOldest
		}
		m.uses, m.bounds = append(m.uses, u), append(m.bounds, b)
	})
}

// oldestVictim returns the creation time of the oldest value of a database among the stripe's victims.
func (s *stripe) oldestVictim(ix *index, now int64) int64 {
	found := noOldest
	if !s.swept {
		return never // the bounds include the victims
	}

	// order: only the minimum matters
	for handle := range s.victims {
		if st := s.stamps.of(handle); st != 0 && slices.Contains(s.stampIndexes(new([2]*index), s.heap.Bytes(handle)), ix) {
			found.add(st, now)
		}
	}
	return found.value
}

// RecordUses appends the state of a partition's databases, and returns when its least recent part was measured. It
// does not wait for a locked stripe, and uses the last known state for it.
func (ks *Keyspace) RecordUses(uses []RecordUse, p int, now int64) (_ []RecordUse, asOf int64) {
	ks.cutoffs.mu.Lock()
	defer ks.cutoffs.mu.Unlock()

	return ks.recordUses(uses, ks.of(p), now)
}

func (ks *Keyspace) recordUses(uses []RecordUse, part []stripe, now int64) (_ []RecordUse, asOf int64) {
	asOf = now
	for i := range part {
		s := &part[i]
		m := &ks.cutoffs.measured[s.number]
		if s.mu.TryLock() {
			s.now = now
			s.measureRecords(m, now)
			s.mu.Unlock()
		}

		uses, asOf = AddRecordUses(uses, m.uses), min(asOf, m.at)
	}
	return uses, asOf
}

// NeedsSweep reports whether a partition had keys that are due at the last call of RecordUses.
func (ks *Keyspace) NeedsSweep(p int, mode Sweep) bool {
	ks.cutoffs.mu.Lock()
	defer ks.cutoffs.mu.Unlock()

	return ks.firstDue(ks.of(p), mode) != nil
}

func (ks *Keyspace) firstDue(part []stripe, mode Sweep) *stripe {
	for i := range part {
		m := &ks.cutoffs.measured[part[i].number]
		for j, u := range m.uses {
			if ks.cutoffOf(u.DB).dueTimes(mode, m.at).any(m.bounds[j], u.Growing) {
				return &part[i]
			}
		}
	}
	return nil
}

// hasParked reports whether a partition had parked records at the last call of RecordUses.
func (ks *Keyspace) hasParked(p int) bool {
	ks.cutoffs.mu.Lock()
	defer ks.cutoffs.mu.Unlock()

	lo, hi := ks.bounds(p)
	for i := lo; i < hi; i++ {
		if ks.cutoffs.measured[i].parked {
			return true
		}
	}
	return false
}
