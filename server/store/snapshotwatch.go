package store

import (
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/reserve"
)

// The keyspace watches the progress and the memory of every open snapshot. It can abort one and free that memory
// while the snapshot's reader is blocked on a disk or a client.

const (
	// A snapshot has stalled if it writes less than minProgress bytes within its stall timeout.
	minProgress         = 512 << 10
	defaultStallTimeout = time.Second
)

// snapshotWatch is the state of a snapshot that other goroutines use.
type snapshotWatch struct {
	written      *atomic.Int64 // bytes; the snapshots of a set share it
	stallTimeout atomic.Int64  // a time.Duration
	resync       atomic.Bool   // see ForResync
	essential    atomic.Bool   // see PaceEviction
	onAbort      func(error)   // guarded by Snapshot.mu; may be nil
	spill        spillFile
}

func (sn *Snapshot) register() {
	sn.watch = &snapshotWatch{written: new(atomic.Int64)}
	if sn.SetStallTimeout(defaultStallTimeout); sn.set != nil {
		sn.watch.written = &sn.set.written
	}
	all := &sn.ks.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	all.open = append(all.open, sn)
}

func (sn *Snapshot) unregister() {
	all := &sn.ks.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	all.open = slices.DeleteFunc(all.open, func(other *Snapshot) bool { return other == sn })
}

// OpenSnapshots returns the snapshots that are not closed, without savepoints.
func (ks *Keyspace) OpenSnapshots() []*Snapshot {
	ks.snapshots.mu.Lock()
	defer ks.snapshots.mu.Unlock()
	return slices.Clone(ks.snapshots.open)
}

// SnapshotCopies returns the bytes of old values, deleted collections and flushed stripes that the open snapshots keep.
func (ks *Keyspace) SnapshotCopies() int64 {
	return ks.snapshots.copies.Load() + ks.snapshots.removed.Load()
}

// Watch returns a writer to w whose output counts as the snapshot's progress, also within a large value.
func (sn *Snapshot) Watch(w io.Writer) io.Writer { return progressWriter{w, sn} }

type progressWriter struct {
	w  io.Writer
	sn *Snapshot
}

func (w progressWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if err = w.sn.Err(); err == nil {
			var n int
			n, err = w.w.Write(p[written:min(len(p), written+minProgress)])
			written += n
			w.sn.watch.written.Add(int64(n))
		}
	}
	return written, err
}

// Milestone returns a number that changes at least once per StallTimeout unless the snapshot has stalled.
func (sn *Snapshot) Milestone() int64 { return sn.watch.written.Load() / minProgress }

// StallTimeout returns how long the snapshot may delay writes without making progress.
func (sn *Snapshot) StallTimeout() time.Duration { return time.Duration(sn.watch.stallTimeout.Load()) }

// SetStallTimeout changes StallTimeout.
func (sn *Snapshot) SetStallTimeout(d time.Duration) { sn.watch.stallTimeout.Store(int64(d)) }

// Deleted returns the bytes of deleted data that the snapshot keeps in memory beside its Copies. bulk is the flushed
// databases and the large collections, and small is the other collections. Any goroutine may call it.
func (sn *Snapshot) Deleted() (bulk, small int64) {
	for i := range sn.views {
		p := &sn.views[i]
		p.s.mu.Lock()
		if p.detached != nil {
			bulk += p.detached.charged
		} else {
			bulk += p.flushedBytes() + p.removedLarge
			small += p.removed - p.removedLarge
		}
		p.s.mu.Unlock()
	}
	return bulk, small
}

// Abort makes the snapshot, and any others of its set, fail with the given error. It frees their memory in the
// background. Any goroutine may call it, also with stripes locked. The reader must still call Close.
func (sn *Snapshot) Abort(reason error) {
	if sn.set != nil {
		sn.set.abort(reason)
	} else if sn.failure.CompareAndSwap(nil, &reason) {
		go sn.discard()
	}
}

// OnAbort sets a function that unblocks the reader of an aborted snapshot. It must not block.
func (sn *Snapshot) OnAbort(unblock func(error)) {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	sn.watch.onAbort = unblock
}

func (sn *Snapshot) discard() {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	if sn.closed {
		return
	}
	if sn.releaseUnread(); sn.watch.onAbort != nil {
		sn.watch.onAbort(sn.Err())
	}
}

// Err returns the reason for which the snapshot was aborted, or nil.
func (sn *Snapshot) Err() error {
	reason := sn.failure.Load()
	if sn.set != nil {
		reason = sn.set.failure.Load()
	}
	if reason == nil {
		return nil
	}
	return *reason
}

// ForResync reports the snapshot's copies as reserve.Resyncs until it is closed.
func (sn *Snapshot) ForResync() { sn.watch.resync.Store(true) }

// resyncCopies returns the bytes that are kept for all resyncs.
func (ks *Keyspace) resyncCopies() (bytes int64) {
	for _, sn := range ks.OpenSnapshots() {
		if sn.watch.resync.Load() {
			bytes += sn.Copies()
		}
	}
	return bytes
}

// Pacer returns the pacer that the keyspace's snapshots notify when they release copies.
func (ks *Keyspace) Pacer() *reserve.Pacer { return &ks.snapshots.pacer }

// PaceEviction pauses eviction while the snapshot has many copies, until it is closed. The snapshot fails with
// ErrOutrun if it stalls for the timeout while it delays eviction. Unless it is essential, it also fails if protected
// writes need memory that it cannot spill.
func (sn *Snapshot) PaceEviction(timeout time.Duration, essential bool) {
	sn.SetStallTimeout(timeout)
	sn.watch.essential.Store(essential)
	sn.unpace = sn.ks.Pacer().Add(reserve.Reader{
		Copies:   sn.Copies,
		Limit:    func() int64 { return max(reserve.BackupCopies.Of(sn.ks.MaxMemory()), drainAt) },
		Progress: sn.Milestone,
		Timeout:  timeout,
		Abort:    func() { sn.Abort(ErrOutrun) },
		Internal: true,
	})
}
