package store

import (
	"cmp"

	"github.com/cachedserver/cached/server/value"
)

// A key of the read-through family is a string whose payload begins with a
// value.Lease. Its entry has a TTL always: the end of all that is kept. To everyone
// but the family it is there while its value is fresh and none of its tags was
// invalidated; else it is hidden: absent, as if it were past its expiry, though its
// time has not come.

// FarOff is the TTL in ms of what has no end of its own: an entry with a Lease has
// one all the same.
const FarOff = 100 * 365 * 24 * 3600 * 1000

// Bits of an entry's first byte: kind and encoding.
const (
	formBits     = 0x1f
	intString    = byte(String) | 2<<3
	leasedString = byte(String) | 3<<3
	// special is set, of the bits of odd, in both of them.
	plainMask = formBits &^ (1 << 3)
	notPlain  = byte(String) | 2<<3
)

// leased tells whether the entry's payload begins with a Lease.
func (e entry) leased() bool { return e[0]&formBits == leasedString }

// hidden tells whether an entry with a Lease is absent for those outside the family.
func (s *stripe) hidden(e entry, now int64) bool {
	b := s.value(e)
	if !value.LeaseFilled(b) {
		return true
	}
	if fresh := value.LeaseFresh(b); fresh != 0 && fresh <= now {
		return true
	}
	return !s.current(b)
}

// current tells whether no tag of a payload was invalidated since it was filled.
func (s *stripe) current(b []byte) bool {
	return s.ledger.Load().tags.Load() == nil || value.EachTag(b, func(tag value.Tag, born uint64) bool {
		return s.ledger.Load().Since(tag) <= born
	})
}

// hiddenKey is a key that was hidden when it was overwritten or deleted.
type hiddenKey struct {
	db  int
	key []byte
}

// noteRemovedHidden notes that a hidden entry goes, for whoever waits for it.
func (s *stripe) noteRemovedHidden(ix *index, e entry) {
	if ix.db >= 0 {
		s.removedHidden = append(s.removedHidden, hiddenKey{ix.db, append([]byte(nil), s.key(e)...)})
	}
}

// takeRemovedHidden takes what a write has voided over to the view.
func (v *view) takeRemovedHidden(s *stripe) {
	v.removedHidden = append(v.removedHidden, s.removedHidden...)
	s.removedHidden = s.removedHidden[:0]
}

// EachRemovedHidden calls f for the keys of the family that were hidden when somebody outside
// it overwrote or deleted them, since the last call.
func (db *DB) EachRemovedHidden(f func(db int, key []byte)) {
	for _, k := range db.v.removedHidden {
		f(k.db, k.key)
	}
	clear(db.v.removedHidden)
	db.v.removedHidden = db.v.removedHidden[:0]
}

// RemovedHidden tells whether there are any for EachRemovedHidden.
func (db *DB) RemovedHidden() bool { return len(db.v.removedHidden) > 0 }

// FindLeased returns the payload of a key of the family, hidden or not, marking the
// access if touch is set. It is good as a Value's bytes are.
func (db *DB) FindLeased(key []byte, touch bool) (payload []byte, ok bool) {
	s, handle, e := db.findLeased(key, touch)
	if handle == 0 {
		return nil, false
	}
	return s.lend(db.v.readPayload(s, handle, e)), true
}

// FindLease is FindLeased without the value, so it does not decode a compressed one.
func (db *DB) FindLease(key []byte, touch bool) (header []byte, ok bool) {
	s, handle, e := db.findLeased(key, touch)
	if handle == 0 {
		return nil, false
	}
	stored := s.value(e)
	return s.lend(stored[:value.LeaseLen(stored)]), true
}

// HasTags reports whether a key has a value with tags, hidden or not.
func (db *DB) HasTags(key []byte) bool {
	s, handle, e := db.findLeased(key, false)
	return handle != 0 && !value.EachTag(s.value(e), func(value.Tag, uint64) bool { return false })
}

func (db *DB) findLeased(key []byte, touch bool) (s *stripe, handle uint32, e entry) {
	hash := db.v.hashOf(key)
	s = db.v.stripe(hash)
	handle, e = db.find(s, hash, key)
	if handle == 0 || !e.leased() || e.expired(db.v.cutoff) {
		return s, 0, nil
	}
	if touch && !db.v.noTouch {
		db.v.touchEntry(s, handle, e, hash)
	}
	return s, handle, e
}

// GetFresh is Get for a key of the family whose value is fresh, is smaller than PinMin and
// has no early refresh. It also returns when the value came. For any other key it returns
// false and leaves no trace.
func (db *DB) GetFresh(key []byte, now int64) (val []byte, filled int64, ok bool) {
	s, hash := db.v.stripeOf(key)
	handle, e := db.find(s, hash, key)
	if handle == 0 || !e.leased() || e.expired(db.v.cutoff) {
		return nil, 0, false
	}
	payload := db.v.readPayload(s, handle, e)
	val, filled, ok = value.FreshValue(payload, now)
	if !ok || len(val) >= PinMin || !s.current(payload) {
		return nil, 0, false
	}
	if !db.v.noTouch {
		db.v.touchEntry(s, handle, e, hash)
	}
	e[4] |= everRead
	db.v.noteRead(s, db.n, key, true)
	db.v.countLookup(s, db.n, key, true, true)
	if s.ks.taps.want(hash) {
		db.holdRead(hash, key, true, false)
	}
	return s.lend(val), filled, true
}

// Current tells whether no tag of the payload of a key was invalidated since it was
// filled.
func (db *DB) Current(key, payload []byte) bool {
	return db.v.stripe(db.v.hashOf(key)).current(payload)
}

// CountRead counts a hit or a miss as Get does.
func (db *DB) CountRead(key []byte, hit bool) {
	s, hash := db.v.stripeOf(key)
	if handle, e := s.findEntry(s.dbs[db.n], hash, key); hit && handle != 0 {
		e[4] |= everRead
	}
	db.v.noteRead(s, db.n, key, hit)
	db.v.countLookup(s, db.n, key, hit, true)
	if s.ks.taps.want(hash) {
		db.holdRead(hash, key, hit, false)
	}
}

// PutLeased stores a value with a Lease, whatever the key held before. val and the
// tags may be slices of what it holds.
func (db *DB) PutLeased(key []byte, l *value.Lease, val []byte) {
	n := l.Len()
	b := make([]byte, n, n+len(val)) // it replaces what it is made from
	l.Put(b)
	db.putPayload(key, append(b, val...), l.End())
}

// RestoreLeased stores a payload as FindLeased gave it. Not ok: it is none.
func (db *DB) RestoreLeased(key, payload []byte) (ok bool) {
	l, _, ok := value.ReadLease(payload)
	if ok {
		db.putPayload(key, payload, l.End())
	}
	return ok
}

func (db *DB) putPayload(key, payload []byte, end int64) {
	if end == 0 {
		end = db.v.now + FarOff
	}
	sh := shape{kind: String, enc: Leased, valLen: len(payload), expire: end}
	db.putString(key, &sh, payload)
	db.v.removedHidden = db.v.removedHidden[:0] // the family knows what it does
}

// plain makes a key of the family an ordinary string that is to be edited.
func (db *DB) plain(key []byte, s *stripe, e entry) {
	b := db.v.plainPayload(s, e)
	sh := shape{kind: String, enc: Raw, expire: value.LeaseFresh(b)}
	val := append([]byte(nil), b[value.LeaseLen(b):]...)
	sh.valLen = len(val)
	copy(db.fill(key, &sh), val)
}

// expireLeased is Expire for a key of the family: freshness ends then, nothing is kept beyond, and
// nobody has a claim. It returns the expiry time that the caller must give the entry, or 0 if the entry
// was replaced because its header became shorter.
func (db *DB) expireLeased(key []byte, s *stripe, handle uint32, at int64) (end int64) {
	e := entry(s.heap.Bytes(handle))
	l, _, _ := value.ReadLease(s.value(e))
	header := l.Len()
	l.Unclaim()
	l.Fresh, l.Stale, l.Kept = at, 0, 0
	if l.Len() != header {
		db.PutLeased(key, &l, db.v.plainPayload(s, e)[header:])
		return 0
	}
	s.preserve(handle)
	if e = s.heap.Bytes(handle); e[0]&isLarge != 0 && e.desc().shared() {
		ix := s.ids[e.index()]
		s.leave(ix, handle)
		s.resizeForEdit(handle, s.valueLen(e), []Span{{0, header}})
		s.enter(ix, handle, db.v.now)
	}
	value.SetLeaseEnd(s.value(s.heap.Bytes(handle)), at)
	return cmp.Or(l.End(), db.v.now+FarOff)
}

// copyLeased is Copy for a key of the family: claims stay behind.
func (s *stripe) copyLeased(e entry, to *DB, dst []byte) {
	l, val, _ := value.ReadLease(to.v.plainPayload(s, e))
	l.Unclaim()
	to.PutLeased(dst, &l, val)
}

// claimed reports whether an entry has a Lease with a claim, which a copy must not inherit.
func (s *stripe) claimed(e entry) bool {
	if !e.leased() {
		return false
	}
	l, _, _ := value.ReadLease(s.value(e))
	return l.Number != 0 || l.Quiet != 0
}

// handOverLeased is copyLeased for an unclaimed value in a run. The source is left as an empty string.
func (s *stripe) handOverLeased(handle uint32, to *DB, dst []byte) {
	l, _, _ := value.ReadLease(s.value(s.heap.Bytes(handle)))
	into, made := to.put(dst, &shape{kind: String, enc: Raw, expire: cmp.Or(l.End(), to.v.now+FarOff)})
	to.v.removedHidden = to.v.removedHidden[:0] // as in putPayload

	// An entry is not marked as leased while it has no header.
	entry(s.heap.Bytes(handle)).setEncoding(Raw)
	into.adopt(made, s, handle, to.v.now)
	entry(into.heap.Bytes(made)).setEncoding(Leased)
}
