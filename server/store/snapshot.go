package store

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/reserve"
)

// A snapshot is the keyspace as it was at one instant, the mark, read while it
// changes. At the mark all stripes are locked, just long enough to give each a view of
// itself (snapshotView): a set of handles, empty. From then on
//
//	handle in the set  =  its block is newer than the mark, or the snapshot has it
//
// The reader walks each stripe in the order of SCAN, some entries under the lock at
// a time, copies those that are not in the set and adds them. Whoever is about to
// change or free a block that is not in the set first has it kept (preserve): a
// small value is copied, one in a run pinned, and of a collection in chunks only
// the payload is copied, its tree headers. Its chunks are kept one by one when they
// are first written (snapshotGuard), so that a change of a collection of a
// million elements costs some kilobytes; the snapshot reads the old tree through
// what was kept (snapshotMemory). What was kept is read before the walk goes on, and freed.
//
// A heap that is thrown away whole by a flush is left to the snapshot until it has
// read it.
//
// A stripe may have a savepoint (savepoint.go) and backups (snapshotset.go) beside a snapshot.
// Each has a view of its own. They share only what
// is left to them unchanged, deleted chunks and heaps, and the last to end frees it.
//
// Costs: a bit for each handle; what writers change faster than the reader writes,
// at most limit bytes, else the snapshot fails (ErrOutrun) and the writers go on.
// Without a snapshot, one comparison on each write.

// The errors of snapshots.
var (
	ErrBusy   = errors.New("another snapshot is still in progress")
	ErrOutrun = errors.New("the snapshot could not keep up with incoming writes; retry when the write rate is lower")
	// ErrNoRoom is the reason for aborting a snapshot whose memory the keys need.
	ErrNoRoom = errors.New("aborted the snapshot because memory is full, and it has stalled or holds deleted data")
)

// Snapshot reads the keyspace as it was. One goroutine may use it.
type Snapshot struct {
	// WithMarks has Next return marks, too: see MarkedDatabase. To be set before it is called.
	WithMarks bool
	// DrainAt, if not zero, replaces drainAt while memory is full. Set it before calling Next.
	DrainAt int64

	ks     *Keyspace
	set    *SnapshotSet // nil unless a set took the snapshot
	lo, hi int          // stripes
	views  []snapshotView
	at     int    // the view that is walked
	keys   int    // at the mark
	unpace func() // see PaceEviction; may be nil

	mu     sync.Mutex // orders the reader and discard; taken before a stripe
	closed bool
	watch  *snapshotWatch // nil for a savepoint or a capture

	savepoint bool  // see savepoint.go
	compacted int64 // onHeap after the last Compact

	kept    atomic.Int64 // bytes of what is kept for the reader
	onHeap  atomic.Int64 // bytes of Go heap that hold them
	limit   int64        // of kept
	most    int64        // highest that kept was seen
	failure atomic.Pointer[error]
	read    atomic.Int64 // records that Next has returned
	ledgers []*ledgerMark
	records []Record // read, not yet handed out
	last    *Record  // handed out
	copies  []byte   // where records of the last step lie

	stepRecords []Record // the buffer of records, reused by each step
	plain       []byte   // the payload of last, if it was compressed
}

// Snapshot marks this instant. Close must follow; one is read at a time.
func (ks *Keyspace) Snapshot() (*Snapshot, error) { return ks.SnapshotAt(nil) }

// SnapshotAt is Snapshot that calls mark, if it is not nil, at the instant itself,
// while all stripes are locked. It returns ErrBusy while a move has left a key in two partitions.
// The snapshot omits the cache partitions, and does not lock them.
func (ks *Keyspace) SnapshotAt(mark func()) (*Snapshot, error) {
	moving, db := false, ks.View()
	db.v.hi = ks.o.Stripes
	sn, err := ks.snapshot(db, func() {
		if moving = ks.mayHoldKeyTwice(); !moving && mark != nil {
			mark()
		}
	})
	if moving {
		sn.Close()
		return nil, ErrBusy
	}
	return sn, err
}

// SnapshotOf marks this instant of one partition. Those of several may be read at a
// time. ErrBusy also while the partition has a savepoint: what it holds may yet be taken back.
func (ks *Keyspace) SnapshotOf(p int) (*Snapshot, error) {
	db := ks.View()
	db.RestrictTo(p)
	return ks.snapshot(db, nil)
}

func (ks *Keyspace) snapshot(db *DB, mark func()) (*Snapshot, error) {
	if !ks.reserve(db.v.lo, db.v.hi) {
		return nil, ErrBusy
	}
	db.LockAll()
	defer db.Unlock()
	sn := ks.mark(db.v.lo, db.v.hi, max(leastKept, ks.dataset.Load()/2), nil)
	if mark != nil {
		mark()
	}
	return sn, nil
}

// mark begins a snapshot of stripes that are locked, which may keep limit bytes. set may be nil.
func (ks *Keyspace) mark(lo, hi int, limit int64, set *SnapshotSet) *Snapshot {
	sn := &Snapshot{limit: limit, set: set}
	ks.markAs(sn, lo, hi)
	sn.register()
	return sn
}

// markAs is mark for a snapshot whose options are set.
func (ks *Keyspace) markAs(sn *Snapshot, lo, hi int) {
	sn.ks, sn.lo, sn.hi, sn.views = ks, lo, hi, make([]snapshotView, hi-lo)
	for i := range sn.views {
		sn.views[i].begin(sn, &ks.stripes[lo+i])
	}
	sn.markLedgers()
}

// reserve counts a snapshot for stripes; false if one of them has a snapshot or a savepoint.
func (ks *Keyspace) reserve(lo, hi int) bool {
	ks.snapshots.mu.Lock()
	defer ks.snapshots.mu.Unlock()
	for i := lo; i < hi; i++ {
		if ks.stripes[i].openSnapshots > 0 {
			return false
		}
	}
	for i := lo; i < hi; i++ {
		ks.stripes[i].openSnapshots++
	}
	return true
}

// countSnapshots adds to the snapshots and savepoints that stripes have.
func (ks *Keyspace) countSnapshots(lo, hi, delta int) {
	ks.snapshots.mu.Lock()
	defer ks.snapshots.mu.Unlock()
	for i := lo; i < hi; i++ {
		ks.stripes[i].openSnapshots += delta
	}
}

// leastKept is how many bytes any snapshot may keep.
const leastKept = 64 << 20

// Keys is how many keys there were, expired ones that had not been removed included.
func (sn *Snapshot) Keys() int { return sn.keys }

// Progress returns the share of the keys that have been read. Any goroutine may call it.
func (sn *Snapshot) Progress() float64 { return min(float64(sn.read.Load()+1)/float64(sn.keys+1), 1) }

// Kept is the most bytes that were kept for the snapshot at once.
func (sn *Snapshot) Kept() int64 { return sn.most }

// Copies returns the bytes that are kept for the snapshot now. Any goroutine may call it.
func (sn *Snapshot) Copies() int64 { return sn.kept.Load() }

// HeapCopies estimates the bytes of Go heap that hold the snapshot's copies. Any goroutine may call it.
func (sn *Snapshot) HeapCopies() int64 { return sn.onHeap.Load() }

// SnapshotHeap estimates the bytes of Go heap that hold the copies of all snapshots and savepoints.
func (ks *Keyspace) SnapshotHeap() int64 { return ks.snapshots.heap.Load() }

// charge counts n bytes that are kept, which occupy onHeap bytes of the Go heap.
func (sn *Snapshot) charge(n, onHeap int64) {
	sn.onHeap.Add(onHeap)
	sn.ks.snapshots.heap.Add(onHeap)
	sn.ks.Charge(reserve.Snapshots, n)
	if sn.watch != nil {
		sn.ks.snapshots.copies.Add(n)
	}
	if sn.set != nil && sn.set.kept.Add(n) > sn.set.limit {
		sn.set.Abort()
	}
	if now := sn.kept.Add(n); n > 0 && now > sn.limit {
		sn.Abort(ErrOutrun)
	} else if n < 0 {
		sn.ks.snapshots.pacer.Released()
	}
}

// Close ends the snapshot, whether all was read or not.
func (sn *Snapshot) Close() {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	if sn.closed {
		return
	}
	sn.closed = true
	if sn.unpace != nil {
		defer sn.unpace()
	}
	if sn.watch != nil {
		defer sn.unregister()
	}
	sn.releaseLast()
	sn.releaseUnread()
	sn.stepRecords, sn.copies, sn.plain = nil, nil, nil
	for _, m := range sn.ledgers {
		m.end()
	}
	for i := 0; sn.savepoint && i < len(sn.views); i++ {
		sn.views[i].s.savepoints.Add(-1)
	}
	if sn.set != nil {
		sn.ks.stripes[sn.lo].openSets.Add(-1)
		return
	}
	sn.ks.countSnapshots(sn.lo, sn.hi, -1)
}

// releaseUnread frees everything but the key and payload that the reader may still be using. sn.mu must be held.
func (sn *Snapshot) releaseUnread() {
	for i := range sn.records {
		sn.release(&sn.records[i])
	}
	clear(sn.records) // sn.last keeps their array alive
	sn.records = nil
	sn.discardSpilled()
	for i := range sn.views {
		p := &sn.views[i]
		p.s.mu.Lock()
		if sn.last != nil && sn.last.view == p {
			sn.last.chunks.end()
		}
		p.end()
		p.s.mu.Unlock()
	}
}

// A step reads up to stepEntries entries, or stepBytes and what the last has more.
const stepBytes = 64 << 10

// Next returns the next key; nil at the end.
func (sn *Snapshot) Next() (*Record, error) {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	for {
		sn.releaseLast()
		for len(sn.records) == 0 {
			if err := sn.Err(); err != nil {
				return nil, err
			}
			if !sn.step() {
				return nil, sn.Err() // the last step may have missed keys
			}
		}
		sn.advance()
		sn.read.Add(1)
		if sn.WithMarks || !sn.ks.isMarks(sn.last.DB) {
			return sn.last, nil
		}
	}
}

// advance makes the first of the records the current one, with its payload in the form that readers expect.
func (sn *Snapshot) advance() {
	r := &sn.records[0]
	sn.last, sn.records = r, sn.records[1:]
	if r.dictionary != nil {
		sn.plain = decompress(sn.plain, r.payload, r.leased, r.dictionary)
		r.payload = sn.plain
	} else if r.patch != nil {
		r.payload = r.patch.original()
	}
}

func (sn *Snapshot) releaseLast() {
	if r := sn.last; r != nil {
		sn.last = nil
		sn.release(r)
		r.Key, r.payload = nil, nil // the rest of its batch must not keep the copy alive
	}
}

// release is Record.release under no lock.
func (sn *Snapshot) release(r *Record) {
	if r.chunks == nil {
		r.release(sn)
		return
	}
	r.view.s.mu.Lock()
	defer r.view.s.mu.Unlock()
	r.release(sn)
}

// drainAt is how much is kept before it is read ahead of the walk.
const drainAt = 4 << 20

// step gathers records; false at the end.
func (sn *Snapshot) step() bool {
	kept := sn.kept.Load()
	sn.most = max(sn.most, kept)
	if kept > drainAt || sn.DrainAt > 0 && kept > sn.DrainAt && sn.ks.Over() > 0 || kept > 0 && sn.ks.copiesDelayWrites() {
		sn.takeCopies()
		if len(sn.records) > 0 {
			return true
		}
	}
	if sn.at == len(sn.views) {
		return sn.readSpilled()
	}
	if !sn.views[sn.at].step() {
		sn.at++
	}
	return true
}

// takeCopies adds the copies of all views to the records that are read next. sn.mu must be held.
func (sn *Snapshot) takeCopies() {
	for i := sn.at; i < len(sn.views); i++ {
		sn.records = append(sn.records, sn.views[i].takeSaved()...)
	}
}
