package store

import "github.com/cachedserver/cached/server/store/heap"

// put makes or replaces a key's entry; the caller fills the value returned.
func (db *DB) put(key []byte, sh *shape) (s *stripe, handle uint32) {
	hash := db.v.hashOf(key)
	s = db.v.stripe(hash)
	db.beginPut(s, hash, key)
	sh.created = db.v.creation()
	handle = s.write(s.index(db.n), hash, key, sh, db.v.instant)
	db.endPut(s)
	return s, handle
}

// beginPut and endPut enclose the replacement of a key's value.
func (db *DB) beginPut(s *stripe, hash uint64, key []byte) {
	db.sample(AccessWrite, hash, key)
	db.v.wrote = true
	s.endCopies()
	s.heap.Quiet = db.v.opened
}

func (db *DB) endPut(s *stripe) {
	s.heap.Quiet = false
	if len(s.removedHidden) > 0 {
		db.v.takeRemovedHidden(s)
	}
}

// fill makes or replaces a key's entry and returns its value to be filled.
func (db *DB) fill(key []byte, sh *shape) []byte {
	s, handle := db.put(key, sh)
	return s.value(s.heap.Bytes(handle))
}

// SetString stores a string, whatever the key held before. What is written as
// a number is kept as one.
func (db *DB) SetString(key, val []byte, expireAt int64) {
	if n, ok := parseInt(val); ok {
		db.SetInt(key, n, expireAt)
		return
	}
	enc := Raw
	if len(val) <= embstrMax {
		enc = EmbStr
	} else if len(val) >= LongString && db.setBuffer(key, val, expireAt) {
		return
	}
	sh := shape{kind: String, enc: enc, valLen: len(val), expire: expireAt}
	db.putString(key, &sh, val)
}

// SetInt stores a number.
func (db *DB) SetInt(key []byte, n, expireAt int64) {
	sh := shape{kind: String, enc: Int, valLen: intLen(n), expire: expireAt}
	encodeInt(db.fill(key, &sh), n)
}

// Put stores a packed payload of any kind.
func (db *DB) Put(key []byte, kind Kind, enc Encoding, payload []byte, expireAt int64) {
	sh := shape{kind: kind, enc: enc, valLen: len(payload), expire: expireAt}
	copy(db.fill(key, &sh), payload)
}

// Edit makes the string at key n bytes long, as Raw, and returns it to be
// written to until the next call. Bytes beyond the old length are zero. A key
// that is not there is made; a TTL stays.
//
// If spans are given, the caller must write nothing outside them. A savepoint then keeps only
// those parts of a long string.
func (db *DB) Edit(key []byte, n int, spans ...Span) []byte {
	s, handle, hash := db.lookup(key)
	db.sample(AccessWrite, hash, key)
	db.v.wrote = true
	s.endCopies()
	if handle == 0 {
		sh := shape{kind: String, enc: Raw, valLen: n}
		b := db.fill(key, &sh)
		if n <= s.heap.MaxBlock() { // a run is zero, and need not be touched
			clear(b)
		}
		return b
	}
	s.preserve(handle)
	e := entry(s.heap.Bytes(handle))
	e.setClock(db.v.access)
	switch {
	case e[0]&formBits == intString:
		db.expandInt(key, e)
	case e.leased():
		db.plain(key, s, e)
	case e.compressed():
		db.v.expandForEdit(s, handle)
	}
	ix := s.ids[entry(s.heap.Bytes(handle)).index()]
	s.leave(ix, handle)
	entry(s.heap.Bytes(handle)).setState(0)
	s.resizeForEdit(handle, n, spans)
	entry(s.heap.Bytes(handle)).setEncoding(Raw)
	s.enter(ix, handle, db.v.now)
	s.update(handle, s.heap.Bytes(handle), hash)
	s.updateSums()
	return s.value(s.heap.Bytes(handle))
}

// expandInt rewrites a number as its digits.
func (db *DB) expandInt(key []byte, e entry) {
	s := db.v.stripe(db.v.hashOf(key))
	v := Value{db.v, s, heap.Lend(e, 0)}
	digits := v.Bytes()
	sh := shape{kind: String, enc: Raw, valLen: len(digits), expire: e.expireAt()}
	copy(db.fill(key, &sh), digits)
}

// Expire changes a key's time of expiry: 0 takes it away, a past one deletes
// the key. false if the key is not there.
func (db *DB) Expire(key []byte, at int64) bool {
	s, handle, hash := db.lookup(key)
	if handle == 0 {
		return false
	}
	if e := entry(s.heap.Bytes(handle)); e.leased() && (at == 0 || at > db.v.now) {
		if at = db.expireLeased(key, s, handle, at); at == 0 {
			return true
		}
	}
	db.v.wrote = true
	s.endCopies()
	ix := s.ids[entry(s.heap.Bytes(handle)).index()]
	if at != 0 && at <= db.v.now {
		db.sample(AccessDelete, hash, key)
		db.v.recordCommand(s, s.heap.Bytes(handle), hash, CauseDeleted)
		s.drop(ix, handle, hash, false)
		return true
	}
	db.sample(AccessExpire, hash, key)
	s.preserve(handle)
	e := entry(s.heap.Bytes(handle))
	was := s.policyOf(handle, e)
	if old := e.expireAt(); old != 0 && at != 0 {
		putTime(e.timer(), at)
		s.advanceClock(db.v.now)
		s.reschedule(ix, handle, old, at, db.v.now)
	} else {
		s.leave(ix, handle)
		s.setExpire(handle, at)
		s.enter(ix, handle, db.v.now)
	}
	s.track(handle, hash, was)
	s.updateSums()
	return true
}

// Delete removes a key and tells whether it was there. An expired one counts
// as expired, not as deleted.
func (db *DB) Delete(key []byte) bool { return db.DeleteAs(key, CauseDeleted) }

// DeleteAs is Delete with the cause that the key's removal record gets.
func (db *DB) DeleteAs(key []byte, cause Cause) bool {
	hash := db.v.hashOf(key)
	db.sample(AccessDelete, hash, key)
	s := db.v.stripe(hash)
	handle := s.find(s.dbs[db.n], hash, key)
	if handle == 0 {
		return false
	}
	e := entry(s.heap.Bytes(handle))
	gone := s.reportAbsent(s.ids[e.index()], handle, e, db.v.instant)
	if gone {
		db.noteExpiry(s, handle, e, true)
	}
	if !gone || e.leased() && !e.expired(db.v.cutoff) {
		db.v.recordCommand(s, e, hash, cause)
	}
	if len(s.removedHidden) > 0 {
		db.v.takeRemovedHidden(s)
	}
	db.discard(s, handle, hash)
	return !gone
}

// remove is Delete for a key that is there, whose value may be another's by now.
func (db *DB) remove(key []byte) bool {
	hash := db.v.hashOf(key)
	db.sample(AccessDelete, hash, key)
	s := db.v.stripe(hash)
	handle := s.find(s.dbs[db.n], hash, key)
	db.v.recordCommand(s, s.heap.Bytes(handle), hash, CauseRenamed)
	db.discard(s, handle, hash)
	return true
}

func (db *DB) discard(s *stripe, handle uint32, hash uint64) {
	db.v.wrote = true
	s.endCopies()
	s.drop(s.ids[entry(s.heap.Bytes(handle)).index()], handle, hash, false)
}

// Unlink is Delete: whatever is large is freed in background steps anyway.
func (db *DB) Unlink(key []byte) bool { return db.Delete(key) }

// Copy makes dst in the database of to a copy of src with its TTL, whatever it
// held before.
func (db *DB) Copy(src []byte, to *DB, dst []byte) bool {
	s, handle, _ := db.lookup(src)
	if handle == 0 {
		return false
	}
	e := entry(s.heap.Bytes(handle))
	if to.n == db.n && string(src) == string(dst) {
		return true
	}
	if e.leased() {
		s.copyLeased(e, to, dst)
		return true
	}
	if e.compressed() {
		s.copyCompressed(e, to, dst)
		return true
	}
	sh := shape{kind: e.kind(), enc: e.encoding(), valLen: s.valueLen(e), expire: e.expireAt()}
	into, copied := to.put(dst, &sh)
	to.v.item(into, copied).cloneFrom(s, handle)
	return true
}

// Rename moves a key with its TTL, whatever dst held before.
func (db *DB) Rename(src, dst []byte) bool {
	if string(src) == string(dst) {
		_, ok := db.Peek(src)
		return ok
	}
	return db.transfer(src, db, dst)
}

// Move moves a key to another database, unless it is there already.
func (db *DB) Move(key []byte, to *DB) bool {
	if to.n == db.n {
		return false
	}
	if _, ok := to.Peek(key); ok {
		return false
	}
	return db.transfer(key, to, key)
}

// transfer is Copy and Delete, but the value is not in memory twice. Chunks are copied only if they must
// change stripes while a snapshot wants them.
func (db *DB) transfer(src []byte, to *DB, dst []byte) bool {
	s, handle, _ := db.lookup(src)
	if handle == 0 {
		return false
	}
	s.preserve(handle)
	e := entry(s.heap.Bytes(handle))
	if e.chunked() && (s == db.v.stripe(db.v.hashOf(dst)) || !s.inSnapshot(handle)) {
		sh := shape{kind: e.kind(), enc: e.encoding(), valLen: s.valueLen(e), expire: e.expireAt()}
		into, made := to.put(dst, &sh)
		to.v.item(into, made).inherit(s, handle)
		return db.remove(src)
	}
	if e[0]&isLarge == 0 || e.chunked() || s.claimed(e) || e.compressed() || outside(e) > 0 || len(dst) > keyMax {
		return db.Copy(src, to, dst) && db.remove(src)
	}
	if e.leased() {
		s.handOverLeased(handle, to, dst)
		return db.remove(src)
	}
	sh := shape{kind: e.kind(), enc: e.encoding(), expire: e.expireAt()}
	into, handleTo := to.put(dst, &sh)
	into.adopt(handleTo, s, handle, db.v.now)
	to.v.item(into, handleTo).remindFields()
	return db.remove(src)
}

// adopt takes the run of another entry, which is left with an empty value.
func (s *stripe) adopt(handle uint32, from *stripe, other uint32, now int64) {
	ix := s.ids[entry(s.heap.Bytes(handle)).index()]
	oix := from.ids[entry(from.heap.Bytes(other)).index()]
	s.leave(ix, handle)
	from.leave(oix, other)
	o := entry(from.heap.Bytes(other))
	var d [descLen]byte
	copy(d[:], o.desc())
	at, _ := o.body()
	o[0] &^= isLarge
	o.setSlack(len(o) - at)
	from.heap.MarkRun(other, false)
	s.setRun(handle, d[:])
	held := int64(s.ks.arena.Pages(desc(d[:]).length()) * s.ks.arena.PageSize())
	from.large -= held
	s.large += held
	from.enter(oix, other, now)
	s.enter(ix, handle, now)
	s.updateSums()
}

// setRun makes an entry's value, which must be empty or copied already, the run
// of a descriptor.
func (s *stripe) setRun(handle uint32, d desc) {
	from, _ := entry(s.heap.Bytes(handle)).body()
	s.heap.Resize(handle, from+descLen, from)
	e := entry(s.heap.Bytes(handle))
	copy(e[from:], d)
	e[0] |= isLarge
	e.setSlack(len(e) - from - descLen)
	s.heap.MarkRun(handle, true)
}

// resize makes an entry's value n bytes long, new bytes zero.
func (s *stripe) resize(handle uint32, n int) {
	if n > s.heap.MaxBlock() {
		s.compactBefore(n)
	}
	e := entry(s.heap.Bytes(handle))
	from, to := e.body()
	switch {
	case e[0]&isLarge != 0:
		s.resizeRun(handle, n)
	case from+n > s.heap.MaxBlock():
		s.moveToRun(handle, n)
	default:
		s.resizeBlock(handle, e, from, to, n)
	}
}

// exactCollection is the size up to which a collection gets no spare room. Most small collections
// never grow again, and copying them is cheap.
const exactCollection = 256

// spareRoom returns the extra bytes to allocate for a value that has outgrown its block and now
// has n bytes, so that a value built in steps is not copied each time.
func spareRoom(kind Kind, n int) int {
	if kind != String {
		n = max(n-exactCollection, 0)
	}
	return n / 4
}

// resizeBlock resizes a value in its block, and returns the value.
func (s *stripe) resizeBlock(handle uint32, e entry, from, to, n int) []byte {
	have := len(e)
	if want := from + n; want > have {
		s.heap.Resize(handle, min(want+spareRoom(e.kind(), n), s.heap.MaxBlock()), to)
	} else if want < have/2 {
		s.heap.Resize(handle, want, min(to, want))
	}
	e = s.heap.Bytes(handle)
	clear(e[min(to, from+n) : from+n])
	e.setSlack(len(e) - from - n)
	return e[from : from+n : from+n]
}

// moveToRun moves a value from its block to a run.
func (s *stripe) moveToRun(handle uint32, n int) {
	e := entry(s.heap.Bytes(handle))
	from, to := e.body()
	var tmp [descLen]byte
	run := s.allocRun(tmp[:], n, n, false)
	copy(run, e[from:to])
	s.setRun(handle, tmp[:])
}

// resizeRun resizes a value in a run: in place if it fits and nobody has it
// pinned, else in another run with as much again to spare. Bytes behind the
// value are zero at all times.
func (s *stripe) resizeRun(handle uint32, n int) {
	e := entry(s.heap.Bytes(handle))
	d := e.desc()
	a := s.ks.arena
	skip := outside(e)
	old := d.length()
	if d.shared() && s.ks.pins.pinned(heap.Run(d.run())) || skip+n > d.capacity()*a.PageSize() {
		s.copyRun(d, skip, old, n)
		return
	}
	if n < old {
		whole := a.Bytes(heap.Run(d.run()), skip+old)
		edge := min(a.Pages(skip+n)*a.PageSize(), skip+old)
		clear(whole[skip+n : edge])
		a.Trim(heap.Run(d.run()), skip+n, skip+old)
	}
	s.commit(a.Pages(skip+n) - a.Pages(skip+old))
	d.setLength(n)
}

// copyRun copies a value to a new run.
func (s *stripe) copyRun(d desc, skip, old, n int) {
	a := s.ks.arena
	was := desc(append([]byte(nil), d...))
	room := skip + n
	if n > old {
		room += min(n, runSpare)
	}
	r := a.Alloc(room)
	d.set(uint32(r), a.Pages(room), n)
	s.commit(a.Pages(skip + n))
	keep := skip + min(old, n)
	if from := heap.Run(was.run()); was.shared() && s.ks.pins.pinned(from) {
		copy(a.Bytes(r, keep), a.Bytes(from, keep))
	} else {
		a.Move(r, from, keep)
	}
	s.dropRun(was, skip+old)
}

// runSpare bounds the address space kept for a value to grow into.
const runSpare = 256 << 20

// setExpire gives an entry that is in no count another time of expiry.
func (s *stripe) setExpire(handle uint32, at int64) {
	e := entry(s.heap.Bytes(handle))
	large := e[0]&isLarge != 0
	_, after := e.keyLen()
	used := len(e) - e.slack()
	switch has := e[0]&hasTTL != 0; {
	case at != 0 && !has:
		if used+ttlLen > len(e) {
			s.heap.Resize(handle, used+ttlLen, used)
			e = entry(s.heap.Bytes(handle))
		}
		copy(e[after+ttlLen:used+ttlLen], e[after:used])
		e[0] |= hasTTL
		e.setSlack(len(e) - used - ttlLen)
	case at == 0 && has:
		copy(e[after:], e[after+ttlLen:used])
		e[0] &^= hasTTL
		e.setSlack(len(e) - used + ttlLen)
		s.heap.Resize(handle, used-ttlLen, used-ttlLen)
		e = entry(s.heap.Bytes(handle))
		e.setSlack(len(e) - used + ttlLen)
	}
	if at != 0 {
		putTime(e.timer(), at)
	}
	s.heap.MarkRun(handle, large)
}
