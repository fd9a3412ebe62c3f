package store

import (
	"maps"
	"slices"
)

// Writers change small values and chunks in place, so a savepoint copies each of them whole. A script that
// changes one byte in each of many values would then need a copy of them all. Compact therefore replaces
// the copies with deltas against the current bytes. Before those bytes change again, the delta is expanded.

// entryDelta is a compacted Record. The key and the base of the payload are those of the current entry.
type entryDelta struct {
	payload  delta
	expireAt int64
	db       int32
	created  uint32
	kind     Kind
	enc      uint8
}

// mapEntryHeap estimates the Go heap of the map entry for a delta or a kept chunk.
const mapEntryHeap = 64

func (d delta) heapBytes() int64 { return int64(cap(d)) + mapEntryHeap }

// Uncompacted returns the bytes that a savepoint has copied since the last Compact.
func (sn *Snapshot) Uncompacted() int64 { return sn.onHeap.Load() - sn.compacted }

// Compact reduces the copies of a savepoint to the bytes that have changed. It takes time in proportion to
// Uncompacted. The caller must hold no stripe, and nothing may have been read from the savepoint.
func (sn *Snapshot) Compact() {
	for i := range sn.views {
		p := &sn.views[i]
		p.s.mu.Lock()
		if p.detached == nil {
			p.compactRecords()
			for _, c := range p.writtenTrees {
				c.compact()
			}
			p.writtenTrees = nil
		}
		p.s.mu.Unlock()
	}
	sn.compacted = sn.onHeap.Load()
}

func (p *snapshotView) compactRecords() {
	left := p.saved[:p.examined]
	for _, r := range p.saved[p.examined:] {
		if !p.compactRecord(&r) {
			left = append(left, r)
		}
	}
	clear(p.saved[len(left):])
	p.saved, p.examined = left, len(left)
}

// compactRecord replaces a record with a delta, if its key still has a small value.
func (p *snapshotView) compactRecord(r *Record) bool {
	s := p.s
	if r.chunks != nil || r.patch != nil {
		return false
	}
	handle, e := s.findEntry(s.dbs[r.DB], s.sum(r.Key), r.Key)
	if handle == 0 || e.chunked() || s.inSnapshot(handle) || e[0]&isLarge != 0 && e.desc().shared() {
		return false // a rollback may need the entry's memory for another key
	}
	if db, ok := p.dbOf(e); !ok || db != r.DB {
		return false // SWAPDB has put another key in its place
	}
	old := r.payload
	if r.dictionary != nil {
		old = decompress(nil, old, r.leased, r.dictionary)
	}
	d := entryDelta{makeDelta(old, p.plainPayload(e)), r.ExpireAt, int32(r.DB), r.Created, r.Kind, r.enc}
	if p.deltas == nil {
		p.deltas = map[uint32]entryDelta{}
	}
	p.deltas[handle] = d
	p.sn.charge(d.payload.heapBytes(), d.payload.heapBytes())
	r.release(p.sn)
	return true
}

// plainPayload returns the uncompressed payload of an entry in the view's heap.
func (p *snapshotView) plainPayload(e entry) []byte {
	stored := p.s.value(e)
	if !e.compressed() {
		return stored
	}
	return decompress(nil, stored, e.leased(), p.dictionaries.of(stored).dictionary)
}

// takeDelta removes the delta that is based on an entry, and returns its record.
func (p *snapshotView) takeDelta(handle uint32) (r Record, ok bool) {
	d, ok := p.deltas[handle]
	if !ok {
		return r, false
	}
	delete(p.deltas, handle)
	p.sn.charge(-d.payload.heapBytes(), -d.payload.heapBytes())
	e := entry(p.heap.Bytes(handle))
	r = Record{DB: int(d.db), Key: slices.Clone(p.s.key(e)), Kind: d.kind, ExpireAt: d.expireAt, Created: d.created, enc: d.enc}
	r.payload = d.payload.apply(p.plainPayload(e))
	r.leased = encodingOf[d.kind][d.enc] == Leased
	r.dead = r.leased && !p.ledger.current(r.payload)
	return r, true
}

// expandDelta turns the delta that is based on an entry back into a record, before the entry changes.
func (p *snapshotView) expandDelta(handle uint32) {
	if r, ok := p.takeDelta(handle); ok {
		p.save(r)
	}
}

// nextDelta is takeDelta for any entry. It returns false if no delta is left.
func (p *snapshotView) nextDelta() (r Record, ok bool) {
	for !ok && len(p.deltas) > 0 {
		if len(p.unreadDeltas) == 0 {
			p.unreadDeltas = slices.Sorted(maps.Keys(p.deltas))
		}
		r, ok = p.takeDelta(p.unreadDeltas[0])
		p.unreadDeltas = p.unreadDeltas[1:]
	}
	return r, ok
}

// dropDeltas frees all deltas of entries.
func (p *snapshotView) dropDeltas() {
	var n int64
	// order: only the sum matters
	for _, d := range p.deltas {
		n += d.payload.heapBytes()
	}
	p.sn.charge(-n, -n)
	p.deltas, p.unreadDeltas = nil, nil
}

// compact replaces the recent copies of chunks with deltas, where that saves memory.
func (c *snapshotTree) compact() {
	for _, handle := range c.written {
		old := c.old[handle].bytes
		if d := makeDelta(old, c.p.s.chunks.Bytes(handle)); cap(d) < len(old) {
			c.setOld(handle, keptChunk{bytes: d, isDelta: true})
		}
	}
	c.written = nil
}
