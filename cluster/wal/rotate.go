package wal

import (
	"errors"
	"os"
)

// Unless Sync is Always, no append waits for a rotation. A full head keeps growing while rotate does this:
//
//  1. It creates the next segment, and syncs the file and the directory.
//  2. With WAL.mu held, it writes a link to that segment and makes it the head.
//  3. It syncs the previous segment, and then the head.
//
// A power loss before the end of step 3 can keep new records and lose older ones. The link records the length of
// the previous segment, so that Open detects this and drops the last segment, of which no sync had returned.

// linkKey belongs to no replica. A link is encoded as a deletion of its entries, which every release reads and
// ignores. The range runs from the synced length of the previous segment to its full length.
var linkKey = Key{Group: 1<<64 - 1}

// writable returns the segment that takes the next record. It must be called with mu held.
func (w *WAL) writable() (*segment, error) {
	if err := w.rewrite(); err != nil {
		return nil, err
	}

	head := w.head()
	switch {
	case !w.opts.Keys.Newest(head.cipher):
		return w.rotateNow()
	case head.size < w.opts.Segment:
	case w.sync == Always:
		return w.rotateNow()
	default:
		signal(w.full)
	}
	return head, nil
}

// rotateNow syncs the log and begins a segment, with mu held. With Always, the replicas continue after a power
// loss, so Open must not find a gap. After a key change, no record may be written with the old key.
func (w *WAL) rotateNow() (*segment, error) {
	if err := w.finishHead(); err != nil {
		return nil, err
	}

	w.creating.Lock()
	defer w.creating.Unlock()
	w.createNext(w.head().number + 1)
	if w.next != nil {
		w.segments, w.next = append(w.segments, w.next), nil
	}
	return w.head(), nil
}

// finishHead trims the head and syncs the log, so that another segment may follow. It must be called with mu held.
func (w *WAL) finishHead() error {
	if err := w.head().unreserve(); err != nil {
		return err
	}
	for _, s := range w.unsynced() {
		if err := s.sync(); err != nil {
			return errors.Join(err, s.keepLost())
		}
		s.covered(s.size)
	}
	return nil
}

// rotate replaces a full head without making appends wait for the disk. After a failure, the next append retries.
func (w *WAL) rotate() {
	w.mu.Lock()
	head := w.head()
	if head.size < w.opts.Segment {
		w.mu.Unlock()
		return
	}

	// Taking creating before releasing mu keeps rotateNow from using the same number.
	w.creating.Lock()
	w.mu.Unlock()
	w.createNext(head.number + 1)
	w.creating.Unlock()

	w.linkNext()
	_ = w.Flush() // Fault reports the error
}

// createNext sets next, unless the disk refuses. It must be called with creating held.
func (w *WAL) createNext(number uint64) {
	if w.next != nil {
		if w.opts.Keys.Newest(w.next.cipher) {
			return
		}
		_ = w.next.close() // it has no records
	}

	var err error
	w.next, err = createSegment(w.opts.FS, w.opts.Dir, number, w.opts.Keys)
	if err != nil {
		// A segment may be longer than it should: a full disk may have room in its last block.
		w.opts.Logger.Debug("cannot create a WAL segment; continuing with the current segment", "dir", w.opts.Dir, "error", err)
	}
}

// linkNext makes next the head.
func (w *WAL) linkNext() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.creating.Lock()
	defer w.creating.Unlock()

	// Open repairs only one gap, so the previous rotation must be complete.
	head, next := w.head(), w.next
	if next == nil || w.sync == Always || len(w.unsynced()) > 1 || head.unreserve() != nil {
		return
	}

	w.next = nil
	link := appendDelete(nil, linkKey, uint64(head.safe), uint64(head.size))
	if err := next.write(next.seal(nil, link)); err != nil {
		_ = errors.Join(next.close(), w.opts.FS.Remove(next.path)) // Open accepts a leftover
		return
	}
	w.segments = append(w.segments, next)
	w.written += next.size - next.head
}

// unsynced returns the head, preceded by the previous segment if that has not been synced yet.
// It must be called with mu held.
func (w *WAL) unsynced() []*segment {
	n := len(w.segments)
	if n > 1 && w.segments[n-2].safe < w.segments[n-2].size {
		return w.segments[n-2:]
	}
	return w.segments[n-1:]
}

// rewrite repairs the segments whose sync has failed. It must be called with mu held.
func (w *WAL) rewrite() error {
	for _, s := range w.unsynced() {
		if err := s.rewrite(); err != nil {
			return err
		}
	}
	return nil
}

// dropAfterGap deletes the last segment if a power loss has interrupted the rotation to it.
// It returns the remaining paths.
func (w *WAL) dropAfterGap(paths []string) ([]string, error) {
	n := len(paths)
	if n < 2 {
		return paths, nil
	}

	var first record
	_, err := w.scanIntact(paths[n-1], func(r record) bool { first = r; return false })
	if err != nil || first.kind != 0 && first.key != linkKey {
		return paths, err
	}

	// If even the link is torn, the last segment has nothing to keep.
	if first.key == linkKey {
		end, err := w.scanIntact(paths[n-2], func(record) bool { return true })
		if err != nil || end >= first.to || end < first.from { // recovery reports damage in the synced part
			return paths, err
		}
	}

	w.opts.Logger.Warn("discarding an incomplete write at the end of the WAL", "file", paths[n-1], "why", "the power failed during a rotation")
	if err := w.opts.FS.Remove(paths[n-1]); err != nil {
		return nil, err
	}
	return paths[:n-1], w.opts.FS.SyncDir(w.opts.Dir)
}

// scanIntact passes a segment's records to more, until one is bad or more returns false. It returns that offset.
func (w *WAL) scanIntact(path string, more func(record) bool) (end uint64, err error) {
	f, err := w.opts.FS.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	scan := newScanner(f)
	s, err := w.readHeader(scan, path)
	if err != nil {
		return 0, err
	}
	for {
		body, size, err := scan.record(s.size)
		if err != nil {
			return uint64(s.size), scan.err
		}
		r, err := s.decode(body, s.size)
		if err != nil {
			return 0, corruptAt(path, s.size, err)
		}
		if !more(r) {
			return uint64(s.size), nil
		}
		s.size += int64(size)
	}
}
