package store

import "github.com/cachedserver/cached/server/value"

// A read leaves expired data in place, so a write with an earlier time could still renew it. This file
// notes when a call depends on an expiry. A standalone node then runs no call at an earlier time. A
// partition's leader discards the read unless the partition's committed time has passed the deadline.

// expiryWatch is the state of a view during a leader's read.
type expiryWatch struct {
	committed int64 // ms; 0 unless the view is watching
	saw       bool
	only      func(key []byte) bool
}

// BeginExpiryWatch starts to watch for data that has expired by the time of a call, but not by the committed time.
func (db *DB) BeginExpiryWatch(committed int64) {
	db.v.expiry = expiryWatch{committed: max(committed, 1)}
}

// LimitExpiryWatch limits the current watch to the keys that only accepts. It is called with the key's stripe locked.
func (db *DB) LimitExpiryWatch(only func(key []byte) bool) { db.v.expiry.only = only }

// EndExpiryWatch stops watching, and reports whether a call has looked up such data.
func (db *DB) EndExpiryWatch() (saw bool) {
	saw, db.v.expiry = db.v.expiry.saw, expiryWatch{}
	return saw
}

// isAbsent is stripe.isAbsent for a command.
func (db *DB) isAbsent(s *stripe, handle uint32, e entry) bool {
	if !e.expired(db.v.cutoff) && !e.leased() && len(s.reminders) == 0 {
		return false
	}
	absent := s.isAbsent(handle, e, db.v.instant)
	if absent || e.kind() == Hash && s.hasReminderBy(handle, db.v.cutoff) {
		db.noteExpiry(s, handle, e, absent)
	}
	return absent
}

// noteExpiry is called for an absent entry, and for a hash that may have expired fields.
func (db *DB) noteExpiry(s *stripe, handle uint32, e entry, absent bool) {
	s.ks.NoteTime(db.v.now)
	w := &db.v.expiry
	if w.committed == 0 || w.saw || w.only != nil && !w.only(s.key(e)) {
		return
	}
	then := instant{now: w.committed, cutoff: ExpiryCutoff(db.Version(), w.committed)}
	if absent {
		w.saw = !s.isAbsent(handle, e, then)
		return
	}
	s.waker = Item{v: &s.wakerView, s: s, handle: handle}
	h := value.OpenHash(&s.waker, nil)
	w.saw = h.Live(then.cutoff) > h.Live(db.v.cutoff)
}

// NoteTime makes Refresh replace the times before now. It does nothing in a cluster or without Options.Clock.
func (ks *Keyspace) NoteTime(now int64) {
	for !ks.layout.Partitioned() && ks.o.Clock != nil {
		if old := ks.notedTime.Load(); old >= now || ks.notedTime.CompareAndSwap(old, now) {
			return
		}
	}
}

// Refresh returns the time for a client's call that read the clock before it took its locks. Another
// client may have seen a key expire in between.
func (ks *Keyspace) Refresh(now int64) int64 {
	if now < ks.notedTime.Load() {
		return ks.o.Clock()
	}
	return now
}
