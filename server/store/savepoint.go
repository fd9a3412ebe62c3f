package store

import "math"

// A savepoint is a snapshot that takes back what was done since its mark, at the cost of what was
// changed and a look at each handle: Narrow, DropNewer, and write back
// what it gives. Nobody else may change the partition meanwhile, but a snapshot may be read.

// Savepoint marks this instant of a partition, marks of mirrored keys included. Close must follow.
//
// It never fails, for a replica that cannot take back what it ran ahead has no committed state to give
// to others. So it has no limit, either: it keeps no block twice, and so no more than the partition held.
func (ks *Keyspace) Savepoint(p int) *Snapshot {
	db := ks.View()
	db.RestrictTo(p)
	ks.countSnapshots(db.v.lo, db.v.hi, 1)
	db.LockAll()
	defer db.Unlock()
	sn := ks.mark(db.v.lo, db.v.hi, math.MaxInt64)
	sn.WithMarks, sn.savepoint = true, true
	return sn
}

// Narrow has a snapshot of which nothing was read yet give only the keys that were
// changed or removed since the mark, as they were. False: a database was emptied,
// swapped or began empty, and the snapshot still gives all.
func (sn *Snapshot) Narrow() bool {
	for i := range sn.views {
		if !sn.views[i].narrow() {
			return false
		}
	}
	for i := range sn.views {
		p := &sn.views[i]
		p.walk = len(p.dbs)
	}
	return true
}

// narrow tells whether the marks tell what is newer.
func (p *snapshotView) narrow() bool {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.detached != nil || len(p.dbs) == 0 {
		return false
	}
	for _, d := range p.dbs {
		if d.ix.db != d.db {
			return false
		}
	}
	return true
}

// DropNewer removes all that was written since the mark of a narrowed snapshot.
func (sn *Snapshot) DropNewer() {
	for i := range sn.views {
		p := &sn.views[i]
		for db := range p.s.dbs {
			for from := uint64(0); from < 1<<32; {
				from = p.dropNewer(db, from)
			}
		}
	}
}

// dropNewer removes those from a fragment on, of one segment at most, and returns
// where to go on.
func (p *snapshotView) dropNewer(db int, from uint64) uint64 {
	s := p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	ix := s.dbs[db]
	if ix == nil {
		return 1 << 32
	}
	var newer []uint32
	from = ix.next(from, func(_, handle uint32) bool {
		if p.marks.Has(handle) {
			newer = append(newer, handle)
		}
		return true
	})
	s.endCopies()
	for _, handle := range newer {
		s.drop(ix, handle, s.ks.hash.sum(s.key(s.heap.Bytes(handle))), false)
	}
	return from
}
