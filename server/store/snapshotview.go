package store

import (
	"slices"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/heap"
)

// snapshotView is a stripe at the mark.
type snapshotView struct {
	sn     *Snapshot
	s      *stripe
	heap   *heap.Heap
	stamps *stamps // of heap
	ledger *ledgerMark
	marks  heap.Marks
	dbs    []snapshotIndex
	first  [1]snapshotIndex // where dbs lies as a rule
	walk   int              // which of dbs is walked
	from   uint64           // fragment where the walk goes on

	saved    []Record                 // kept entries that are not yet read
	retained []retainedEntry          // of a savepoint: see retain.go
	created  []entryRef               // of a savepoint: the keys that were created, and may have been deleted again
	trees    map[uint32]*snapshotTree // by the handle of their entries; made with the first
	detached *detachedHeap            // nil: heap is the stripe's still

	removed      int64 // the sum of snapshotTree.removedBytes
	removedLarge int64 // the same, of the large trees only

	dictionaries *dictionaryTable // of heap

	// These belong to a savepoint; see compactundo.go.
	deltas       map[uint32]entryDelta // by the handle of the entry on which each is based
	unreadDeltas []uint32              // the order in which nextDelta returns them
	examined     int                   // records of saved that Compact has left as they are
	writtenTrees []*snapshotTree       // with chunks that were copied since the last Compact

	flushTimes flushTimes // of the stripe at the mark; set only for a savepoint
}

type snapshotIndex struct {
	ix *index
	db int
}

// detachedHeap is a heap that its stripe has replaced. The last of its views retires it.
type detachedHeap struct {
	views   int
	charged int64 // to reserve.Snapshots
}

// begin is the mark. All stripes are locked, so it must be quick.
func (p *snapshotView) begin(sn *Snapshot, s *stripe) {
	p.sn, p.s, p.heap, p.dbs = sn, s, s.heap, p.first[:0]
	p.dictionaries, p.stamps = s.dictionaries, s.stamps
	p.marks.Begin(s.heap.Handles())
	for _, ix := range s.ids {
		if ix != nil && ix.db >= 0 && ix.keys > 0 {
			p.dbs = append(p.dbs, snapshotIndex{ix, ix.db})
			if !ix.marks {
				p.sn.keys += ix.keys
			}
		}
	}
	if len(p.dbs) > 0 || sn.savepoint {
		s.snapshots, s.heap.Marks = append(s.snapshots, p), append(s.heap.Marks, &p.marks)
	}
}

// end gives up what the view still holds. The stripe is locked, and the reader has released its records.
func (p *snapshotView) end() {
	for i := range p.saved {
		p.saved[i].release(p.sn)
	}
	p.saved, p.examined = nil, 0
	if len(p.deltas) > 0 {
		p.dropDeltas()
	}
	p.freeRetained(len(p.retained))
	if i := slices.Index(p.s.snapshots, p); i >= 0 {
		p.s.snapshots, p.heap.Marks = slices.Delete(p.s.snapshots, i, i+1), slices.Delete(p.heap.Marks, i, i+1)
		for _, d := range p.dbs {
			if d.ix.db < 0 {
				p.s.creditFlushed(d.ix)
				p.s.tell()
			}
			p.s.retireIfEmpty(d.ix)
		}
	}
	if d := p.detached; d != nil {
		if d.views--; d.views == 0 {
			p.sn.ks.retired.throw(retiredHeap{Heap: p.heap})
			p.sn.ks.Charge(reserve.Snapshots, -d.charged)
			p.sn.ks.snapshots.copies.Add(-d.charged)
		}
		p.detached = nil
	}
	p.walk, p.dbs = 0, nil
}

// preserve keeps an entry for the snapshots before it changes.
func (s *stripe) preserve(handle uint32) {
	for _, p := range s.snapshots {
		p.preserve(handle)
	}
}

func (p *snapshotView) preserve(handle uint32) {
	if !p.wants(handle) {
		p.expandDelta(handle)
		return
	}
	e := entry(p.heap.Bytes(handle))
	db, ok := p.dbOf(e)
	if !ok {
		return // flushed before the mark
	}
	r, _ := p.record(nil, handle, e, db)
	p.save(r)
}

// save keeps a record for the reader.
func (p *snapshotView) save(r Record) {
	r.kept = r.bytes()
	if r.pin != nil {
		r.pin.prepay(int64(len(r.payload)))
	}
	p.sn.charge(r.kept, r.heapBytes())
	p.saved = append(p.saved, r)
	p.sn.keepSpilling()
}

// wants tells whether a block must be kept before it changes. It says so once.
func (p *snapshotView) wants(handle uint32) bool {
	if p.marks.Has(handle) {
		return false
	}
	p.marks.Set(handle)
	return p.sn.Err() == nil
}

// dbOf is the database that an entry was in at the mark.
func (p *snapshotView) dbOf(e entry) (db int, ok bool) { return p.dbOfIndex(p.s.ids[e.index()]) }

func (p *snapshotView) dbOfIndex(ix *index) (db int, ok bool) {
	for _, d := range p.dbs {
		if d.ix == ix {
			return d.db, true
		}
	}
	return 0, false
}

// detach leaves the stripe's heap to the snapshots; nil if none wants it.
func (s *stripe) detach() *detachedHeap {
	if len(s.snapshots) == 0 {
		return nil
	}
	d := &detachedHeap{views: len(s.snapshots)}
	// Only a node with a floor can take this memory back from the snapshots, and never from a savepoint.
	if s.ks.hasFloor() && !slices.ContainsFunc(s.snapshots, func(p *snapshotView) bool { return p.sn.watch == nil }) {
		d.charged = s.heap.Live() + s.large
		s.ks.snapshots.copies.Add(d.charged)
	}
	for _, p := range s.snapshots {
		p.detached = d
	}
	s.snapshots, s.heap.Marks = nil, nil
	return d
}

// takeSaved returns what was kept.
func (p *snapshotView) takeSaved() []Record {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	saved := p.saved
	p.saved = nil
	return saved
}

// step reads what was kept, else a part of the walk; false when all is read.
func (p *snapshotView) step() (more bool) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	sn := p.sn
	if len(p.saved) > 0 {
		sn.records, p.saved = p.saved, nil
		return true
	}
	sn.copies = sn.copies[:0]
	sn.records = sn.stepRecords[:0]
	defer func() { sn.stepRecords = sn.records }()
	if len(p.retained) > 0 {
		p.readRetained()
		return true
	}
	if r, ok := p.nextDelta(); ok {
		sn.records = append(sn.records, r)
		return true
	}
	for looked := 0; p.walk < len(p.dbs); p.walk, p.from = p.walk+1, 0 {
		for p.from < 1<<32 {
			if looked >= stepEntries || len(sn.copies) >= stepBytes {
				return true
			}
			p.from = p.dbs[p.walk].ix.nextEntries(p.from, func(_, handle uint32) bool {
				if looked >= stepEntries || len(sn.copies) >= stepBytes {
					return false
				}
				looked++
				p.take(handle)
				return true
			})
		}
	}
	if len(sn.records) == 0 {
		p.end()
		return false
	}
	return true
}

// take reads an entry that the walk has come to.
func (p *snapshotView) take(handle uint32) {
	if p.marks.Has(handle) {
		return
	}
	p.marks.Set(handle)
	var r Record
	r, p.sn.copies = p.record(p.sn.copies, handle, p.heap.Bytes(handle), p.dbs[p.walk].db)
	p.sn.records = append(p.sn.records, r)
}
