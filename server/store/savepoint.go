package store

import "math"

// A savepoint is a snapshot that can undo the changes since its mark (rollback.go). Every script and
// speculative transaction has one, so it keeps as little as possible:
//
//   - of a long string, the pages that are written (patch.go)
//   - of a large collection, the chunks that are written (snapshottree.go)
//   - of a small value, a copy
//   - of anything that is deleted, the memory that it had (retain.go)
//
// A long transaction reduces the copies of chunks and small values to the changed bytes (compactundo.go).
// Snapshots of the same partition may be read meanwhile, and are not affected by a rollback.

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
	sn := &Snapshot{WithMarks: true, savepoint: true, limit: math.MaxInt64}
	ks.markAs(sn, db.v.lo, db.v.hi)
	for i := range sn.views {
		s := sn.views[i].s
		sn.views[i].flushTimes = s.flushTimes
		if s.savepoints.Add(1) == 1 {
			s.undoable = never
		}
	}
	for i := db.v.lo; i < db.v.hi; i++ {
		if l := ks.stripes[i].removals; l != nil {
			l.savepoint++
		}
	}
	return sn
}

// noteCreated tells the stripe's savepoint about a new key.
func (s *stripe) noteCreated(ix *index, hash uint64, handle uint32) {
	for _, p := range s.snapshots {
		if p.sn.savepoint {
			p.created = append(p.created, entryRef{ix.id, s.ks.frag(hash), handle})
		}
	}
}
