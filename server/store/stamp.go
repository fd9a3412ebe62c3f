package store

import (
	"sync/atomic"

	"github.com/cachedserver/cached/internal/prefetch"
)

// Every evictable key under a policy with records has a stamp, which cutoff.go needs. Stamps are local to a replica,
// like the state of a policy. No command depends on them.

// stamp is the class and the time of a key, or 0 if it has none:
//
//	 31   30 29                                       0
//	| class | time in units of stampUnit, modulo 2^30 |
//
// The time of a value is its creation, and never later than the real one. The time of a record is its last use.
type stamp uint32

// The classes of stamps.
const (
	valueClass   = iota
	recordClass  // a record that its policy ranks
	growingClass // likewise, and it is a large collection that nobody has read
	parkedClass  // a record that its policy has named as a victim, and that waits for a cutoff
	stampClasses
)

const (
	stampUnit = 100 // ms
	stampBits = 30
	stampMask = 1<<stampBits - 1

	// ancient is the time of a value whose creation is unknown. It precedes every cutoff.
	ancient stamp = 1

	// stampLead is how far a stamp may be ahead of the clock, in units. The rest of the range, 3.4 years, is the past.
	stampLead = 24 * 60 * 60 * 1000 / stampUnit
)

// stampAt returns the stamp of a value that is created at a time in ms. Loading and replication run at time 0.
func stampAt(ms int64) stamp {
	if ms <= 0 {
		return ancient
	}
	return max(stamp(ms/stampUnit)&stampMask, ancient+1)
}

func (st stamp) class() int         { return int(st >> stampBits) }
func (st stamp) as(class int) stamp { return st&stampMask | stamp(class)<<stampBits }
func (st stamp) isAncient() bool    { return st&stampMask == ancient }
func (st stamp) shifted(ms int64) stamp {
	if st == 0 || st.isAncient() {
		return st
	}
	return max((st+stamp(ms/stampUnit))&stampMask, ancient+1).as(st.class())
}

// time returns the time of a stamp in ms, given the present.
func (st stamp) time(now int64) int64 {
	if st.isAncient() {
		return 0
	}

	latest := now/stampUnit + stampLead
	return max(latest-(latest-int64(st))&stampMask, 0) * stampUnit
}

// stamps holds the stamps of one heap by handle. A page is allocated with its first stamp.
type stamps struct {
	pages     []*stampPage
	allocated int64 // pages that are not nil
}

const stampsPerPage = 512

type stampPage [stampsPerPage]stamp

func (t *stamps) of(handle uint32) stamp {
	if n := int(handle / stampsPerPage); n < len(t.pages) && t.pages[n] != nil {
		return t.pages[n][handle%stampsPerPage]
	}
	return 0
}

// prefetch starts to load a stamp that is needed soon.
func (t *stamps) prefetch(handle uint32) {
	if n := int(handle / stampsPerPage); n < len(t.pages) && t.pages[n] != nil {
		prefetch.Line(&t.pages[n][handle%stampsPerPage])
	}
}

func (t *stamps) set(handle uint32, st stamp) {
	n := int(handle / stampsPerPage)
	for n >= len(t.pages) {
		t.pages = append(t.pages, nil)
	}
	if t.pages[n] == nil {
		t.pages[n] = new(stampPage)
		t.allocated++
	}

	t.pages[n][handle%stampsPerPage] = st
}

func (t *stamps) bytes() int64 { return t.allocated*4*stampsPerPage + 8*int64(cap(t.pages)) }

// oldest holds lower bounds, in ms, of the stamps of values and of records. never means that there are none.
type oldest struct{ value, record int64 }

var noOldest = oldest{never, never}

// add lowers a bound for a stamp whose time is at.
func (o *oldest) add(st stamp, at int64) {
	if st.class() == valueClass {
		o.value = min(o.value, at)
	} else {
		o.record = min(o.record, at)
	}
}

// indexStamps summarizes the stamps of a database in a stripe.
type indexStamps struct {
	stamped      bool                // it has had a stamp
	recorded     bool                // it is in RecordDatabases
	stampedBytes [stampClasses]int64 // parts of dataset
	oldest       oldest              // it may omit the keys in stripe.victims
	seen         oldest              // becomes oldest at the end of a sweep
}

func (x *indexStamps) recordBytes() int64 {
	return x.stampedBytes[recordClass] + x.stampedBytes[growingClass] + x.stampedBytes[parkedClass]
}

// stripeStamps is the part of a stripe.
type stripeStamps struct {
	recording bool // one of its policies has records
	stamps    *stamps
	quotas    []*index // see quotaIndex
	parked    int      // records of parkedClass
	now       int64    // ms; the time of the latest call, which is 0 during a load

	sweepAt uint32 // the handle at which the sweep continues
	swept   bool   // a sweep has raised the bounds

	savepoints atomic.Int32 // that are open
	undoable   int64        // ms; the oldest value that their rollback would restore
}

// resetStamps forgets the stamps of a stripe whose heap is new. A snapshot of the old heap keeps its own.
func (s *stripe) resetStamps() {
	s.stamps, s.parked, s.sweepAt, s.undoable = new(stamps), 0, 0, 0
}

// time returns the present in ms.
func (s *stripe) time() int64 {
	if s.now != 0 && s.restoring == nil {
		return s.now
	}
	return max(s.ks.clockTime(), int64(s.clock/ticksPerMs))
}

// hasRecords reports whether an entry is evictable under a policy with records.
func (s *stripe) hasRecords(e entry) bool {
	if !s.recording || s.isMark(e) {
		return false
	}

	if h := s.prefixOf(e); h != nil {
		return h.scheme.records
	}
	return s.scheme.records
}

// restamp gives an entry that was written or has changed its policy the right stamp. A record is no longer parked
// afterwards, so the caller must add it to its policy. created is the time for a value that has no stamp yet.
func (s *stripe) restamp(handle uint32, e entry, created stamp) {
	old := s.stamps.of(handle)

	switch {
	case !s.hasRecords(e):
		s.setStamp(handle, e, old, 0)
	case e.isRecord():
		s.useRecord(handle, e, old)
	case old != 0: // libraries do not add a known tag again, so an overwritten value keeps its creation time
		s.setStamp(handle, e, old, old.as(valueClass))
	default:
		s.setStamp(handle, e, old, created)
	}
}

// useRecord dates a use of a record, whose stamp was old.
func (s *stripe) useRecord(handle uint32, e entry, old stamp) {
	now := s.time()
	st := stampAt(now)
	if old != 0 && old.time(now) > now { // another call had a later time
		st = old
	}

	class := recordClass
	if e.chunked() && e[4]&everRead == 0 {
		class = growingClass
	}
	if st = st.as(class); st != old {
		s.setStamp(handle, e, old, st)
	}
}

// setStamp replaces the stamp of an entry that is in the stripe's counts.
func (s *stripe) setStamp(handle uint32, e entry, old, st stamp) {
	if old == 0 && st == 0 {
		return
	}

	ix := s.ids[e.index()]
	if old == 0 || st == 0 || old.class() != st.class() {
		size := s.charge(e)
		s.countStamp(ix, e, old, -size)
		s.countStamp(ix, e, st, size)
		s.countParked(old, -1)
		s.countParked(st, 1)
	}
	s.stamps.set(handle, st)
	if st == 0 {
		return
	}

	s.noteStamp(ix, st)
	if len(s.quotas) == 0 {
		return
	}
	if quota := s.quotaIndex(e); quota != nil {
		s.noteStamp(quota, st)
	}
}

// noteStamp lowers the bounds of a database for a new stamp.
func (s *stripe) noteStamp(ix *index, st stamp) {
	at := st.time(s.time())
	ix.stamped = true
	ix.oldest.add(st, at)
	ix.seen.add(st, at)

	if st.class() == valueClass {
		s.ks.noteValue(ix.home, at)
	} else if !ix.recorded && ix.home < firstQuota {
		s.noteRecorded(ix)
	}
}

// countStamp accounts for a change in the size of an entry that has a stamp, or may have one.
// Every write calls it, so it must stay inlinable.
func (s *stripe) countStamp(ix *index, e entry, st stamp, bytes int64) {
	if st != 0 {
		s.addStampedBytes(ix, e, st.class(), bytes)
	}
}

func (s *stripe) addStampedBytes(ix *index, e entry, class int, bytes int64) {
	ix.stampedBytes[class] += bytes
	if len(s.quotas) == 0 {
		return
	}
	if quota := s.quotaIndex(e); quota != nil {
		quota.stampedBytes[class] += bytes
	}
}

func (s *stripe) countParked(st stamp, n int) {
	if st.class() == parkedClass {
		s.parked += n
	}
}

// dropStamp removes the stamp of an entry that has left the stripe's counts, and is deleted or replaced by a new key.
func (s *stripe) dropStamp(handle uint32) {
	st := s.stamps.of(handle)
	if st == 0 {
		return
	}

	s.stamps.set(handle, 0)
	s.countParked(st, -1)
	if st.class() == valueClass && s.hasSavepoint() {
		s.undoable = min(s.undoable, st.time(s.time()))
	}
}

func (s *stripe) hasSavepoint() bool { return s.savepoints.Load() > 0 }

// isParked reports whether an entry is a record that has left its policy.
func (s *stripe) isParked(handle uint32, e entry) bool {
	return s.parked > 0 && e.isRecord() && s.stamps.of(handle).class() == parkedClass
}

// lastUse returns the latest time, in ms, at which a record may have been used.
func (s *stripe) lastUse(st stamp) int64 { return max(st.time(s.time()), s.usedAt()) }

func (s *stripe) usedAt() int64 { return s.ks.cutoffs.usedAt[s.partition()].Load() }

// AssumeRecordsUsed makes all records of a partition count as used at a time in ms. A new leader calls it, because
// it does not know all reads that the previous leader has served.
func (ks *Keyspace) AssumeRecordsUsed(p int, now int64) { ks.cutoffs.usedAt[p].Store(now) }

// SetCreated gives the values that the view creates the time of a Record.Created. 0 restores the time of the call.
func (db *DB) SetCreated(created uint32) { db.v.created = stamp(created) & stampMask }

// creation returns the stamp of a value that the current call creates.
func (v *view) creation() stamp {
	if v.created != 0 {
		return v.created
	}
	return stampAt(v.now)
}

// creation returns the Record.Created of an entry in the view's heap.
func (p *snapshotView) creation(handle uint32) uint32 {
	if st := p.stamps.of(handle); st.class() == valueClass {
		return uint32(st)
	}
	return 0
}

// shiftStamps moves all stamps of a stripe along with its time.
func (s *stripe) shiftStamps(by int64) {
	for _, page := range s.stamps.pages {
		for i := 0; page != nil && i < len(page); i++ {
			page[i] = page[i].shifted(by)
		}
	}

	s.now = 0

	// The next sweep finds the exact bounds.
	s.eachStamped(func(ix *index) { ix.oldest, ix.seen = oldest{}, oldest{} })
}
