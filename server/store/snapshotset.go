package store

import (
	"math"
	"sync/atomic"
)

// maxSets limits the sets that include one partition, because each adds work to every write.
const maxSets = 4

// SnapshotSet holds the partition snapshots of one backup. They share one limit on their
// copy-on-write memory. Unlike SnapshotOf, a set neither waits for other snapshots nor delays them.
type SnapshotSet struct {
	ks      *Keyspace
	limit   int64
	kept    atomic.Int64
	written atomic.Int64 // see Snapshot.Watch
	failure atomic.Pointer[error]
}

// NewSnapshotSet returns an empty set, with the same limit as a single snapshot.
func (ks *Keyspace) NewSnapshotSet() *SnapshotSet {
	return &SnapshotSet{ks: ks, limit: max(leastKept, ks.dataset.Load()/2)}
}

// Add takes a snapshot of a partition, which must hold no uncommitted changes. The caller closes
// the snapshot. Add returns ErrBusy if the partition is in too many sets.
func (set *SnapshotSet) Add(p int) (*Snapshot, error) {
	db := set.ks.View()
	db.RestrictTo(p)
	db.LockAll()
	defer db.Unlock()
	sets := &set.ks.stripes[db.v.lo].openSets
	if sets.Load() >= maxSets {
		return nil, ErrBusy
	}
	sets.Add(1)
	return set.ks.mark(db.v.lo, db.v.hi, math.MaxInt64, set), nil
}

// Behind reports whether the reader should release copies with EachCopy before it continues.
func (set *SnapshotSet) Behind() bool { return set.kept.Load() > 256<<10 }

// Copies returns the bytes of copy-on-write memory that the set holds.
func (set *SnapshotSet) Copies() int64 { return set.kept.Load() }

// Abort frees the copies of the set. Its snapshots then fail with ErrOutrun. It does not block.
func (set *SnapshotSet) Abort() { set.abort(ErrOutrun) }

func (set *SnapshotSet) abort(reason error) {
	if !set.failure.CompareAndSwap(nil, &reason) {
		return
	}
	go func() {
		for _, sn := range set.ks.OpenSnapshots() {
			if sn.set == set {
				sn.discard()
			}
		}
	}()
}

// Aborted reports whether Abort was called or the set has exceeded its limit.
func (set *SnapshotSet) Aborted() bool { return set.failure.Load() != nil }

// EachCopy visits and releases the keys that have been copied for the snapshot so far. Next does
// not return these keys again.
func (sn *Snapshot) EachCopy(visit func(*Record) error) error {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	sn.releaseLast()
	sn.takeCopies()
	for len(sn.records) > 0 {
		sn.advance()
		r := sn.last
		if sn.WithMarks || !sn.ks.isMarks(r.DB) {
			sn.mu.Unlock() // visit may block
			err := visit(r)
			if sn.mu.Lock(); err != nil {
				return err
			}
		}
		sn.releaseLast()
		*r = Record{} // lets the garbage collector free the copy
	}
	sn.records = nil
	return sn.Err()
}
