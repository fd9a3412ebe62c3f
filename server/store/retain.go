package store

import "bytes"

// A savepoint does not copy an entry that is deleted or replaced. It takes over the entry's block, which stays
// in the stripe's heap until the savepoint has read it or is closed. A transaction can therefore delete any
// number of keys without needing memory for their values.
//
// A retained collection keeps its chunks. Long strings, and collections that another snapshot may read, get a
// Record instead, which does not copy their contents either (record.go, snapshottree.go).

// retainedEntry is a block that belongs to a savepoint and to no index.
type retainedEntry struct {
	handle  uint32
	db      int32
	created uint32 // see Record
}

// retainer is the savepoint that takes over a block. The zero value means that no savepoint does.
type retainer struct {
	view    *snapshotView
	db      int32  // of the entry at the mark
	created uint32 // likewise
}

func (r retainer) retain(handle uint32) {
	r.view.retained = append(r.view.retained, retainedEntry{handle, r.db, r.created})
}

// preserveRemoved is preserve for an entry that is about to be deleted or replaced. If it returns a
// retainer, the caller must give it the entry's block and chunks instead of freeing or reusing them.
func (s *stripe) preserveRemoved(handle uint32) (r retainer) {
	for _, p := range s.snapshots {
		e := entry(p.heap.Bytes(handle))
		if r.view != nil || !p.sn.savepoint || e[0]&isLarge != 0 || e.chunked() && len(s.snapshots) > 1 || p.marks.Has(handle) {
			p.preserve(handle)
		} else if db, existed := p.dbOf(e); p.wants(handle) && existed {
			r = retainer{p, int32(db), p.creation(handle)}
		}
	}
	return r
}

// readRetained turns some retained entries into records, and frees their blocks.
func (p *snapshotView) readRetained() {
	sn := p.sn
	for len(p.retained) > 0 && len(sn.records) < stepEntries && len(sn.copies) < stepBytes {
		var r Record
		r, sn.copies = p.takeRetained(sn.copies)
		sn.records = append(sn.records, r)
	}
}

// takeRetained turns the first retained entry into a record, whose bytes it appends to copies. The record then owns
// the entry's chunks, and must be released.
func (p *snapshotView) takeRetained(copies []byte) (Record, []byte) {
	x := p.retained[0]
	e := entry(p.heap.Bytes(x.handle))
	r, copies := p.record(copies, x.handle, e, int(x.db))
	r.Created = x.created
	if c := r.chunks; c != nil {
		delete(p.trees, x.handle)
		c.owner, c.removed = 0, []*removedChunks{{payload: bytes.Clone(r.payload), trees: 1}}
		clear(p.s.value(e))
	}
	p.freeRetained(1)
	return r, copies
}

// freeRetained frees the first n retained entries. The stripe must be locked.
func (p *snapshotView) freeRetained(n int) {
	if n > 0 && p.detached == nil { // a detached heap is freed as a whole
		for _, x := range p.retained[:n] {
			p.s.release(p.heap.Bytes(x.handle))
			p.heap.Free(x.handle)
		}
		p.s.tell()
	}
	p.retained = p.retained[n:]
}
