package store

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/heap"
	"github.com/cachedserver/cached/server/value"
)

// RollBack restores the keys of a savepoint's partition in place, in time proportional to what has changed.
// It does not restore the ledger (EachLedger). Nothing may have been read from the savepoint, and Close must follow.
//
// RollBack returns false and changes nothing if a database was emptied or swapped. The caller must then clear the
// partition and load all the savepoint's records.
func (sn *Snapshot) RollBack() bool {
	db := sn.ks.View()
	db.RestrictTo(sn.ks.stripes[sn.lo].partition())
	db.LockAll()
	defer db.Unlock()
	for i := range sn.views { // also if the caller must reload the partition
		sn.views[i].s.flushTimes = sn.views[i].flushTimes
	}
	for i := range sn.views {
		if !sn.views[i].hasSameDatabases() {
			return false
		}
	}
	// A renamed value belongs to another key, possibly in another stripe, so all keys go before any is restored.
	for i := range sn.views {
		sn.views[i].dropChanged()
	}
	for i := range sn.views {
		sn.views[i].restoreAll(db)
	}
	return true
}

// hasSameDatabases reports whether each database still has the index that it had at the mark.
func (p *snapshotView) hasSameDatabases() bool {
	for _, d := range p.dbs {
		if d.ix.db != d.db {
			return false
		}
	}
	return p.detached == nil
}

// dropChanged deletes the keys that were created or changed since the mark.
func (p *snapshotView) dropChanged() {
	s := p.s
	s.endCopies()
	if s.removals != nil {
		s.removals.rollBack()
	}
	for _, ref := range p.created {
		if _, isBase := p.deltas[ref.handle]; isBase {
			continue // restoreAll replaces it
		}
		if e := s.indexed(ref); e != nil {
			s.drop(s.ids[ref.index], ref.handle, s.sum(s.key(e)), false)
		}
	}
	for i := range p.saved {
		s.dropKey(p.saved[i].DB, p.saved[i].Key)
	}
	for _, x := range p.retained {
		s.dropKey(int(x.db), s.key(s.heap.Bytes(x.handle)))
	}
}

// dropKey deletes a key if it exists, whether or not it has expired, and reports no event.
func (s *stripe) dropKey(db int, key []byte) {
	hash := s.sum(key)
	if handle := s.find(s.dbs[db], hash, key); handle != 0 {
		s.drop(s.dbs[db], handle, hash, false)
	}
}

// restoreAll recreates the keys that the view has kept.
func (p *snapshotView) restoreAll(db *DB) {
	for i := range p.saved {
		db.restore(&p.saved[i])
		p.saved[i].release(p.sn)
		p.saved[i] = Record{}
	}
	p.saved = nil
	var copies []byte
	for len(p.retained) > 0 {
		var r Record
		r, copies = p.takeRetained(copies[:0])
		db.restore(&r)
		r.release(p.sn)
	}
	for r, ok := p.nextDelta(); ok; r, ok = p.nextDelta() {
		p.s.dropKey(r.DB, r.Key)
		db.restore(&r)
	}
	p.s.tell()
}

// restore recreates the key of a record. The key must not exist.
func (db *DB) restore(r *Record) {
	db.Select(r.DB)
	db.Begin(0, false)
	db.SetCreated(r.Created)
	payload := r.payload
	if r.dictionary != nil {
		payload = decompress(nil, payload, r.leased, r.dictionary)
	}
	sh := shape{kind: r.Kind, enc: encodingOf[r.Kind][r.enc], valLen: len(payload), expire: r.ExpireAt}
	switch {
	case r.patch != nil:
		db.restorePatched(r.Key, &sh, r.patch)
	case r.Kind == String:
		db.SetLoading(r.dictionary != nil) // compresses it again
		db.putString(r.Key, &sh, payload)
	default:
		it := db.v.item(db.put(r.Key, &sh))
		copy(it.Payload(), payload)
		if r.chunks != nil {
			r.chunks.rollBack(it.handle)
			it.Charge(value.Charged(payload))
		}
		it.remindFields()
	}
}

// restorePatched recreates a long string in the run that it had, unless another partition has that run now.
func (db *DB) restorePatched(key []byte, sh *shape, p *patch) {
	ks, run := db.v.ks, p.pin.run
	capacity, held, charge, ok := ks.pins.reclaim(run)
	if !ok {
		sh.valLen = p.length
		val := db.fill(key, sh)
		copy(val, p.current())
		p.apply(val)
		return
	}
	ks.Charge(reserve.Pinned, -charge)
	p.detach()
	s, handle := db.put(key, sh)
	ix := s.dbs[db.n]
	s.leave(ix, handle)
	s.release(s.heap.Bytes(handle)) // a long key has a run even without a value
	d := make(desc, descLen)
	d.set(uint32(run), capacity, p.grown)
	d.share()
	s.setRun(handle, d)
	s.large += held
	if len(p.pages) > 0 || p.grown != p.length {
		s.resizeRun(handle, p.length) // copies the run if somebody else has pinned it
		p.apply(s.value(s.heap.Bytes(handle)))
	}
	s.enter(ix, handle, db.v.now)
	s.update(handle, s.heap.Bytes(handle), db.v.hashOf(key))
}

// reclaim undoes orphan for a run that the caller has pinned. It returns false if an entry owns the run.
func (p *pins) reclaim(r heap.Run) (capacity int, held, charge int64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pin := p.runs[r]
	if !pin.orphaned {
		return 0, 0, 0, false
	}
	charge = pin.charge()
	pin.orphaned = false
	p.held -= pin.held
	return pin.capacity, pin.held, charge, true
}

// rollBack restores the chunks of a collection that no entry owns, and gives them to a new entry.
func (c *snapshotTree) rollBack(owner uint32) {
	chunks := &c.p.s.chunks
	c.others = slices.DeleteFunc(c.others, (*snapshotTree).ended)
	keepForOthers := func(handle uint32) {
		for _, other := range c.others {
			other.keep(handle)
		}
	}
	for _, handle := range slices.Sorted(maps.Keys(c.added)) {
		keepForOthers(handle)
		chunks.Free(handle)
	}
	for _, handle := range slices.Sorted(maps.Keys(c.old)) {
		keepForOthers(handle)
		old := c.original(handle)
		if len(chunks.Bytes(handle)) != len(old) {
			chunks.Resize(handle, len(old))
		}
		copy(chunks.Bytes(handle), old)
	}
	for _, r := range c.removed {
		r.restored = true
	}
	for _, other := range c.others {
		other.owner, other.p.trees[owner] = owner, other
		other.discountRestored()
	}
	c.added, c.freed = nil, nil
}
