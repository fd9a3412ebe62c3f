package store

// A savepoint does not copy an entry that is deleted or replaced. It takes over the entry's block, which stays
// in the stripe's heap until the savepoint has read it or is closed. A transaction can therefore delete any
// number of keys without needing memory for their values.
//
// Long strings and the chunks of large collections are kept without a copy too (record.go, snapshottree.go).

// retainedEntry is a block that belongs to a savepoint and to no index.
type retainedEntry struct {
	handle uint32
	db     int32
}

// retainer is the savepoint that takes over a block. The zero value means that no savepoint does.
type retainer struct {
	view *snapshotView
	db   int32 // of the entry at the mark
}

func (r retainer) retain(handle uint32) {
	r.view.retained = append(r.view.retained, retainedEntry{handle, r.db})
}

// preserveRemoved is preserve for an entry that is about to be deleted or replaced. If it returns a
// retainer, the caller must give it the entry's block instead of freeing or reusing the block.
func (s *stripe) preserveRemoved(handle uint32) (r retainer) {
	for _, p := range s.snapshots {
		e := entry(p.heap.Bytes(handle))
		if r.view != nil || !p.sn.savepoint || e[0]&isLarge != 0 || e.chunked() || p.marks.Has(handle) {
			p.preserve(handle)
		} else if db, existed := p.dbOf(e); p.wants(handle) && existed {
			r = retainer{p, int32(db)}
		}
	}
	return r
}

// readRetained turns some retained entries into records, and frees their blocks.
func (p *snapshotView) readRetained() {
	sn := p.sn
	for len(p.retained) > 0 && len(sn.records) < stepEntries && len(sn.copies) < stepBytes {
		x := p.retained[0]
		var r Record
		r, sn.copies = p.record(sn.copies, x.handle, p.heap.Bytes(x.handle), int(x.db))
		sn.records = append(sn.records, r)
		p.freeRetained(1)
	}
}

// freeRetained frees the first n retained entries. The stripe must be locked.
func (p *snapshotView) freeRetained(n int) {
	if n > 0 && p.detached == nil { // a detached heap is freed as a whole
		for _, x := range p.retained[:n] {
			p.heap.Free(x.handle)
		}
		p.s.tell()
	}
	p.retained = p.retained[n:]
}
