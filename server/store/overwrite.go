package store

// Most writes to a cache replace a short string or extend a TTL. This file changes such entries
// in place, without removing them from the counts and the timer wheel.

// canOverwrite reports whether overwrite may replace e with a shape that fits in a block.
func (s *stripe) canOverwrite(e entry, sh *shape, at instant) bool {
	return len(s.snapshots) == 0 && sh.kind == String && sh.run == 0 &&
		e.kind() == String && e[0]&isLarge == 0 && !e.leased() && !e.compressedOrHot() &&
		(e[0]&hasTTL != 0) == (sh.expire != 0) && !e.expired(at.cutoff) &&
		(sh.expire != 0 || (e[0]&formBits == intString) == (sh.enc == Int)) // policies treat a counter differently
}

// overwrite is write for an entry that keeps its key and timer links. The new entry takes n bytes.
func (s *stripe) overwrite(ix *index, handle uint32, e entry, hash uint64, sh *shape, n int, at instant) {
	growth, oldExpiry := n-(len(e)-e.slack()), e.expireAt()
	s.heap.Resize(handle, n, n-sh.valLen)
	e = s.heap.Bytes(handle)
	read := e[4] & everRead
	e.write(sh, n, false, at.access)
	e[4] |= read
	s.advanceClock(at.now)
	if growth != 0 {
		s.addCharge(ix, handle, e, int64(growth))
	}
	if sh.expire != oldExpiry {
		s.reschedule(ix, handle, oldExpiry, sh.expire, at.now)
	}
	s.update(handle, e, hash)
	s.updateSums()
}

// ReplaceInt is SetInt for a key whose value v was just found, and keeps its TTL. A counter that
// needs as many bytes as before is changed in place, without a second lookup.
func (db *DB) ReplaceInt(key []byte, v Value, n int64) {
	s, e, at := v.s, v.e(), &db.v.instant
	sh := shape{kind: String, enc: Int, expire: v.ExpireAt()}
	if !v.isInt() || len(s.value(e)) != intLen(n) || !s.canOverwrite(e, &sh, *at) {
		db.SetInt(key, n, sh.expire)
		return
	}

	hash := db.v.hashOf(key)
	db.beginPut(s, hash, key)
	encodeInt(s.value(e), n)
	e.setClock(at.access)
	e.setState(0)
	s.advanceClock(at.now)
	s.update(v.l.Handle(), e, hash)
	s.updateSums()
	db.endPut(s)
}

// addCharge accounts for a change in the size of an entry.
func (s *stripe) addCharge(ix *index, handle uint32, e entry, delta int64) {
	s.countStamp(ix, e, s.stamps.of(handle), delta)
	ix.dataset += delta
	ix.classBytes.add(e, delta)
	if s.prefixes != nil && !ix.marks {
		s.countEntry(e, 0, delta)
	}
	if ix.db >= 0 {
		s.dataset += delta
	}
}

// reschedule accounts for an entry whose expiry time has changed. If the new time is later, the
// entry stays in its slot until the wheel reaches that slot and moves it. Unlinking it now would
// cost cache misses for both of its neighbours on every refresh.
func (s *stripe) reschedule(ix *index, handle uint32, from, to, now int64) {
	ix.ttls += to - from
	if to >= from {
		return
	}
	s.wheel.remove(handle)
	s.wheel.start(now)
	s.wheel.add(handle)
	s.noteDue()
}
