package store

import (
	"bytes"
	"math"

	"github.com/cachedserver/cached/server/value"
)

// When a keyspace's time is set back, all deadlines move by the same amount. Every key then keeps its
// remaining TTL, and a key that has expired stays expired, whether or not it has been deleted yet.

// ShiftDeadlines adds by milliseconds to the deadlines of all keys, hash fields, leases and marks in the
// view's stripes, which must be locked. It takes time in proportion to the number of deadlines.
func (db *DB) ShiftDeadlines(by int64) {
	defer db.Select(db.Index())
	db.Begin(0, true)
	db.v.ks.notedTime.Store(0)
	for i := db.v.lo; i < db.v.hi; i++ {
		db.shiftStripe(&db.v.ks.stripes[i], by)
		db.v.ks.stripes[i].shiftStamps(by)
	}
	db.v.ks.shiftCutoffs(max(db.Partition(), 0), by)
}

// shifted moves a time. The time 0 means "never", so it neither moves nor results.
func shifted(at, by int64) int64 {
	switch {
	case at == 0:
		return 0
	case by > 0 && at > math.MaxInt64-by:
		return math.MaxInt64
	}
	return max(at+by, 1)
}

func (db *DB) shiftStripe(s *stripe, by int64) {
	old := *s.wheel
	*s.wheel = wheel{heap: s.heap, now: min(max(old.now+by, 0), latest)}
	var hashes, leased []uint32
	for _, handle := range old.slots {
		for handle != 0 {
			e := entry(s.heap.Bytes(handle))
			next, at := linkNext(e.timer()), e.expireAt()
			to := shifted(at, by)
			if isReminder(e) {
				hashes = append(hashes, uint32(u32(e[reminderLen-4:])))
			} else {
				s.preserve(handle)
				s.ids[e.index()].ttls += to - at
				if e.leased() {
					leased = append(leased, handle)
				}
			}
			putTime(s.wheel.timer(handle), to)
			s.wheel.add(handle)
			handle = next
		}
	}
	// These may allocate and relink entries, so they wait until the wheel is complete.
	for _, handle := range hashes {
		db.shiftFields(s, handle, by)
	}
	for _, handle := range leased {
		db.shiftLease(s, handle, by)
	}
	s.noteDue()
	s.tell()
}

func (db *DB) shiftFields(s *stripe, handle uint32, by int64) {
	ix := s.ids[entry(s.heap.Bytes(handle)).index()]
	if ix.db < 0 {
		return // flushed
	}
	s.preserve(handle)
	s.waker = Item{v: &s.wakerView, s: s, ix: ix, handle: handle, guarded: s.inSnapshot(handle)}
	h := value.OpenHash(&s.waker, nil)
	h.MapExpiries(func(at int64) int64 { return shifted(at, by) })
}

func (db *DB) shiftLease(s *stripe, handle uint32, by int64) {
	e := entry(s.heap.Bytes(handle))
	ix := s.ids[e.index()]
	if ix.db < 0 {
		return // flushed
	}
	l, _, _ := value.ReadLease(s.value(e))
	for _, at := range []*int64{&l.Filled, &l.Fresh, &l.Stale, &l.Kept, &l.Till, &l.Quiet} {
		*at = shifted(*at, by)
	}
	if e[0]&isLarge == 0 {
		l.Put(s.value(e))
		return
	}
	// A snapshot or a reply may have pinned the run, so the value is replaced.
	payload := bytes.Clone(db.v.plainPayload(s, e))
	l.Put(payload)
	db.Select(ix.db)
	db.putPayload(bytes.Clone(s.key(e)), payload, e.expireAt())
}

// DistrustTimes turns the check of Current on or off. Turn it on while the stripes are locked for a
// backward shift, and off when no call that began before the shift can be left.
func (ks *Keyspace) DistrustTimes(on bool) { ks.distrustsTimes.Store(on) }

// Current returns the time for a call that read the clock before it took its locks. The clock may have
// been set back in between, and by the earlier reading all shifted deadlines would have passed.
func (ks *Keyspace) Current(now int64) int64 {
	if ks.distrustsTimes.Load() {
		return ks.notAfterClock(now)
	}
	return now
}

func (ks *Keyspace) notAfterClock(now int64) int64 { return min(now, ks.o.Clock()) }

// SetTTLStart makes new TTLs in this view count from a time, if that is later than the call's. 0 turns this off.
func (db *DB) SetTTLStart(at int64) { db.v.ttlStart = at }

// TTLLead returns how many milliseconds a new TTL needs in addition, because the time may be about to step forward.
func (db *DB) TTLLead() int64 {
	v := db.v
	replayed := v.now == 0 || v.version != 0
	if lead := v.ks.o.TTLLead; lead != nil && !replayed {
		return lead()
	}
	return max(v.ttlStart-v.now, 0)
}
