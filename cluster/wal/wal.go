package wal

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/internal/writeback"
)

// Sync says when entries are safe.
type Sync int

// The modes of appendfsync.
const (
	Always Sync = iota // before StoreLogs returns
	EverySecond
	Never // the system decides
)

// Options of a WAL. Zero fields take the defaults told.
type Options struct {
	Dir     string
	FS      FS // nil: the operating system's
	Sync    Sync
	Segment int64        // bytes after which a new segment is begun; 64 MiB
	Logger  *slog.Logger // hears what Open cut off
	Keys    *atrest.Ring // that files are encrypted with; nil: they are in the clear

	// AfterPowerLoss makes Open cut the last segment at its first bad record, even if good ones follow.
	// It also drops that segment if the previous one has lost its unsynced end.
	// A disk may write unsynced sectors in any order. The log must not be continued as the same replica.
	AfterPowerLoss bool

	// Spare makes room on a full disk for a term or a vote, false: it cannot. Entries
	// are refused once the disk was full, until Mend: they would take that room.
	// nil: there is none to make.
	Spare func() bool
}

// WAL is the log that all groups of a node share. All methods may be called by any goroutine.
type WAL struct {
	opts Options

	mu       sync.Mutex // order: compacting, mu, creating, syncing
	sync     Sync       // Options.Sync, or what SetSync said
	segments []*segment // oldest first; the last is written to
	stores   map[Key]*Store
	written  int64 // bytes appended since Open

	fault atomic.Pointer[error] // why the last write or sync failed; nil: it did not. Changed with mu held

	extended atomic.Bool // see Extended; changed with mu held

	syncing    sync.Mutex // guards the three below
	synced     int64      // written, as far as it is safe
	busy       bool       // somebody syncs
	free       *sync.Cond
	compacting sync.Mutex // one at a time

	creating sync.Mutex // guards next
	next     *segment   // created, but not the head yet; usually nil

	begun atomic.Uint64 // snapshots

	full     chan struct{}   // asks for a rotation
	untidy   chan struct{}   // wakes the goroutine that compacts
	renewals chan chan error // asks it to renew
	stop     chan struct{}
	done     sync.WaitGroup
}

// Open reads the log of a directory, which it makes if need be.
func Open(opts Options) (*WAL, error) {
	if opts.Segment == 0 {
		opts.Segment = 64 << 20
	}
	if opts.FS == nil {
		opts.FS = system{}
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	w := &WAL{opts: opts, sync: opts.Sync, stores: map[Key]*Store{}, full: make(chan struct{}, 1), untidy: make(chan struct{}, 1), renewals: make(chan chan error), stop: make(chan struct{})}
	w.free = sync.NewCond(&w.syncing)
	if err := opts.FS.MkdirAll(opts.Dir); err != nil {
		return nil, err
	}
	if err := w.recover(); err != nil {
		return nil, errors.Join(err, w.closeFiles())
	}
	w.done.Add(2)
	go w.compactor()
	go w.everySecond()
	return w, nil
}

// SetSync changes Options.Sync. After Always all that was written before is safe, also by
// an earlier process.
func (w *WAL) SetSync(s Sync) error {
	w.mu.Lock()
	w.sync = s
	w.mu.Unlock()
	if s != Always {
		return nil
	}
	_, err := w.syncHead()
	return err
}

// Flush waits until everything that was written before the call is on disk, whatever Sync says.
// Concurrent calls share an fsync.
func (w *WAL) Flush() error {
	w.mu.Lock()
	target := w.written
	w.mu.Unlock()
	return w.syncTo(target)
}

// Store returns a replica's part of the log; it is empty for one that is new.
func (w *WAL) Store(k Key) *Store {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.store(k)
}

func (w *WAL) store(k Key) *Store {
	s := w.stores[k]
	if s == nil {
		s = &Store{wal: w, key: k, values: map[string]value{}}
		w.stores[k] = s
	}
	return s
}

// Keys returns the replicas that have anything in the log.
func (w *WAL) Keys() []Key {
	w.mu.Lock()
	defer w.mu.Unlock()
	var keys []Key
	for k, s := range w.stores {
		if s.entries.len() > 0 || len(s.values) > 0 {
			keys = append(keys, k)
		}
	}
	return keys
}

// Drop forgets a replica, with its snapshots. These go first: nobody would find them again.
// After a crash in between, the store reports Dropped.
func (w *WAL) Drop(k Key) error {
	if first, _ := w.Store(k).FirstIndex(); first != 1 { //nolint:errcheck // it reads only memory
		w.Store(k).write(droppedKey, []byte{1}) //nolint:errcheck // a full disk must not prevent the deletion
	}
	if err := w.opts.FS.RemoveAll(w.snapshotDir(k)); err != nil {
		return err
	}
	err := w.append(appendDrop(nil, k), atOnce, func(place) {
		if s := w.stores[k]; s != nil {
			s.forget()
			delete(w.stores, k)
		}
	})
	w.tidy()
	return err
}

// Size returns the bytes of all segments.
func (w *WAL) Size() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	var n int64
	for _, s := range w.segments {
		n += s.size
	}
	return n
}

// haste is when a record has to be safe.
type haste int

const (
	whenever haste = iota
	asTold         // by Sync
	atOnce
)

// append writes whole records. placed is called with the first one's place, with
// mu held, before anybody can read past it; then it waits for the sync.
func (w *WAL) append(b []byte, safe haste, placed func(place)) error {
	return w.appendParts([][]byte{b}, safe, placed)
}

// appendParts is append for records that are split over several slices.
func (w *WAL) appendParts(parts [][]byte, safe haste, placed func(place)) error {
	w.mu.Lock()
	p, err := w.write(parts...)
	if err != nil {
		w.mu.Unlock()
		return err
	}
	placed(p)
	target, lax := w.written, safe == whenever || safe == asTold && w.sync != Always
	w.mu.Unlock()
	if lax {
		return nil
	}
	return w.syncTo(target)
}

// write puts bytes at the head's end. It must be called with mu held. After an error
// nothing of them stays, and the next write may succeed.
func (w *WAL) write(parts ...[]byte) (place, error) {
	head, err := w.writable()
	if err != nil {
		return place{}, w.fail(err)
	}
	if head.cipher != nil {
		sealed := head.sealParts(parts)
		defer bufpool.Release(sealed)
		parts = [][]byte{sealed}
	}
	at := head.size
	if err := head.write(parts...); err != nil {
		return place{}, w.fail(err)
	}
	if w.sync == Always {
		head.reserve(int(head.size-at), w.opts.Segment)
	}
	if w.opts.Spare == nil {
		w.fault.Store(nil)
	}
	w.written += head.size - at
	return place{segment: head, at: at}, nil
}

func (w *WAL) head() *segment { return w.segments[len(w.segments)-1] }

// Fault is why the log cannot be written, nil: it could the last time. It waits for no write.
func (w *WAL) Fault() error {
	if err := w.fault.Load(); err != nil {
		return *err
	}
	return nil
}

// refuses is why no entries are taken; nil: they are.
func (w *WAL) refuses() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.opts.Spare == nil {
		return nil
	}
	return w.Fault()
}

// Mend says that there is room again.
func (w *WAL) Mend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fault.Store(nil)
	if w.extended.Swap(false) {
		w.tidy()
	}
}

// fail must be called with mu held.
func (w *WAL) fail(err error) error {
	err = fmt.Errorf("WAL write failed: %w", err)
	w.fault.Store(&err)
	w.extended.Store(false)
	return err
}

// syncTo waits until so many bytes are safe. Whoever comes while a sync runs
// waits for the next, which one of them does for all.
func (w *WAL) syncTo(target int64) error {
	w.syncing.Lock()
	defer w.syncing.Unlock()
	for w.synced < target {
		if w.busy {
			w.free.Wait()
			continue
		}
		w.busy = true
		w.syncing.Unlock()
		w.gather()
		reached, err := w.syncHead()
		w.syncing.Lock()
		w.busy = false
		w.free.Broadcast()
		if err != nil {
			return err
		}
		w.synced = max(w.synced, reached)
	}
	return nil
}

// mostYields bounds how often a sync lets others go first.
const mostYields = 16

// gather lets other groups that are about to write do so, and share the sync that is due,
// until none has: the entries of a round come one after the other within microseconds. That
// saves a third of the syncs with 50 connections and 16 groups.
func (w *WAL) gather() {
	for last, n := int64(-1), 0; n < mostYields; n++ {
		w.mu.Lock()
		written := w.written
		w.mu.Unlock()
		if written == last {
			return
		}
		last = written
		runtime.Gosched()
	}
}

// syncHead syncs all that has been written, and returns how many bytes that is.
func (w *WAL) syncHead() (int64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.rewrite(); err != nil {
		return 0, w.fail(err)
	}

	reached := w.written
	for _, s := range w.unsynced() {
		size := s.size
		w.mu.Unlock()
		err := s.sync()
		w.mu.Lock()
		if err != nil && (s == w.head() || s.safe < size) { // else rotateNow has synced it
			return 0, w.fail(errors.Join(err, s.keepLost()))
		}
		s.covered(size)
	}
	return reached, nil
}

func (w *WAL) everySecond() {
	defer w.done.Done()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.mu.Lock()
			target, due := w.written, w.sync == EverySecond
			w.mu.Unlock()
			if due {
				_ = w.syncTo(target)
			}
		case <-w.full:
			w.rotate()
		case <-w.stop:
			return
		}
	}
}

// wasteful reports that less than half of a full segment is alive.
func wasteful(s *segment) bool { return s.live < (s.size-s.head)/2 || s.live == 0 }

// tidy has compact run soon.
func (w *WAL) tidy() { signal(w.untidy) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (w *WAL) compactor() {
	defer w.done.Done()
	for {
		select {
		case <-w.untidy:
			if err := w.compact(); err != nil {
				w.opts.Logger.Error("cannot compact the WAL", "dir", w.opts.Dir, "error", err)
			}
		case done := <-w.renewals:
			done <- w.renew()
		case <-w.stop:
			return
		}
	}
}

// stopped tells whether Close was called.
func (w *WAL) stopped() bool {
	select {
	case <-w.stop:
		return true
	default:
		return false
	}
}

// bloated reports that most of the log is dead, wherever. Then even an oldest
// segment that is alive must give way to get at what lies behind it.
func (w *WAL) bloated() bool {
	var size, live int64
	for _, s := range w.segments {
		size, live = size+s.size, live+s.live
	}
	return size > 2*live+2*w.opts.Segment
}

// compact removes the oldest segments while little in them is alive, or they are not
// encrypted as new ones are: what lives is appended anew first. Only the oldest may go, since later ones hold the deletions of what lies in it.
func (w *WAL) compact() error {
	w.compacting.Lock()
	defer w.compacting.Unlock()
	for {
		w.mu.Lock()
		oldest := w.segments[0]
		outdated := !w.opts.Keys.Newest(oldest.cipher)
		if outdated && len(w.segments) == 1 {
			if _, err := w.writable(); err != nil { // it begins another one, if it can
				w.mu.Unlock()
				return fmt.Errorf("cannot start a new WAL segment: %w", err)
			}
		}
		if len(w.segments) == 1 || w.Extended() || !wasteful(oldest) && !w.bloated() && (!outdated || w.stopped()) {
			w.mu.Unlock()
			return nil
		}
		moves := w.alive(oldest)
		w.mu.Unlock()
		if err := w.move(moves); err != nil {
			return err
		}
		w.mu.Lock()
		if oldest.live != 0 {
			w.mu.Unlock()
			return fmt.Errorf("%w: compaction failed to move %d bytes of live data out of segment %s", ErrCorrupt, oldest.live, oldest.path)
		}
		w.mu.Unlock()
		if err := w.removeOldest(oldest); err != nil {
			return fmt.Errorf("cannot delete the oldest WAL segment: %w", err)
		}
	}
}

// removeOldest removes a segment of which nothing is alive. It stays the oldest until that
// is sure to last: if it came back without the next one, there would be a gap.
func (w *WAL) removeOldest(s *segment) error {
	if err := w.opts.FS.Remove(s.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := w.opts.FS.SyncDir(w.opts.Dir); err != nil {
		return err
	}
	w.mu.Lock()
	w.segments = w.segments[1:]
	w.mu.Unlock()
	return s.close()
}

// move is a live record that is to be appended anew.
type move struct {
	store *Store
	index uint64 // of an entry; 0: a value
	name  string
	from  place
}

func (w *WAL) alive(in *segment) []move {
	var moves []move
	for _, s := range w.stores {
		for i, p := range s.entries.in(in) {
			moves = append(moves, move{s, s.first + uint64(i), "", p})
		}
		for name, v := range s.values {
			if v.place.segment == in {
				moves = append(moves, move{s, 0, name, v.place})
			}
		}
	}
	return moves
}

// move copies records to the head, each unless it has died meanwhile, and waits until they are safe.
func (w *WAL) move(moves []move) error {
	unsynced := 0
	for _, m := range moves {
		b, err := m.from.record()
		if err != nil {
			return err
		}
		if err := w.copy(m, b); err != nil {
			return err
		}

		// One long sync would fill the disk's queue; see package writeback.
		unsynced += len(b)
		if unsynced >= writeback.Step {
			unsynced = 0
			if err := w.Flush(); err != nil {
				return err
			}
		}
	}
	return w.Flush()
}

// copy appends a record anew, if it is alive: check and copy are one step, since
// the copy of a record that died would come to life at the next Open.
func (w *WAL) copy(m move, b []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !m.still() {
		return nil
	}
	p, err := w.write(b)
	if err != nil {
		return err
	}
	p.size = p.segment.stored(int64(len(b)))
	if m.index == 0 {
		m.store.set(m.name, m.store.values[m.name].bytes, p)
	} else {
		m.store.put(m.index, p)
	}
	return nil
}

// still reports whether the record is alive where it was.
func (m move) still() bool {
	s := m.store
	if m.index == 0 {
		v, ok := s.values[m.name]
		return ok && v.place == m.from
	}
	return s.entries.len() > 0 && m.index >= s.first && m.index <= s.last() && s.entries.at(int(m.index-s.first)) == m.from
}

// Close syncs and closes the log.
func (w *WAL) Close() error {
	close(w.stop)
	w.done.Wait()
	w.mu.Lock()
	target := w.written
	var err error
	if !w.head().extended() {
		err = w.head().unreserve()
	}
	w.mu.Unlock()
	return errors.Join(err, w.syncTo(target), w.closeFiles())
}

func (w *WAL) closeFiles() error {
	var faults []error
	if w.next != nil {
		faults = append(faults, w.next.close())
	}
	for _, s := range w.segments {
		faults = append(faults, s.close())
	}
	return errors.Join(faults...)
}
