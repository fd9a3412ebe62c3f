package wal

import (
	"errors"
	"os"
)

// Some full disks give a node none of the blocks that it frees: ext4 uses them to refill the reserve of root. A
// restart or an election can then only write to blocks that the node already owns. Extend therefore turns an allocated
// file into the last segment. Its zeros are reserved space (reserve.go) that Open and Close do not cut off.
// Compaction pauses until Mend, because its copies would use them up.

var errNotBlank = errors.New("the file is too small or not blank")

// Extend gives the log the space of a file of zeros on the same file system, which it renames. It leaves the file
// alone if enough remains of an earlier one.
func (w *WAL) Extend(path string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.head().extended() {
		if err := w.rotateInto(path); err != nil {
			return err
		}
	}

	w.fault.Store(nil)
	w.extended.Store(true)
	return nil
}

// Extended reports whether the log can be written on a full disk because of Extend. It waits for no write.
func (w *WAL) Extended() bool { return w.extended.Load() }

// extended reports whether more zeros follow the records than reserve would write.
func (s *segment) extended() bool { return s.reserved-s.size > int64(len(zeros)) }

// rotateInto makes the file at path the head. It must be called with mu held.
func (w *WAL) rotateInto(path string) error {
	if err := errors.Join(w.rewrite(), w.finishHead()); err != nil {
		return err
	}

	w.creating.Lock()
	defer w.creating.Unlock()
	if w.next != nil { // the rename replaces it
		_ = w.next.close()
		w.next = nil
	}

	number := w.head().number + 1
	s := newSegment(segmentPath(w.opts.Dir, number), number, w.opts.Keys.New())
	var err error
	if s.file, err = w.opts.FS.OpenFile(path, os.O_RDWR); err != nil {
		return err
	}
	if err = s.beginInBlankFile(); err == nil {
		err = w.opts.FS.Rename(path, s.path)
	}
	if err != nil {
		return errors.Join(err, s.close())
	}
	w.segments = append(w.segments, s)
	return w.opts.FS.SyncDir(w.opts.Dir)
}

// beginInBlankFile writes the header, if zeros fill the rest of the file.
func (s *segment) beginInBlankFile() error {
	scan := newScanner(s.file)
	for at := s.head; at < scan.size; at += scanChunk {
		if len(written(scan.bytes(at, scanChunk))) > 0 {
			return errNotBlank
		}
	}
	if scan.err != nil {
		return scan.err
	}
	if s.reserved = scan.size; !s.extended() {
		return errNotBlank
	}
	return s.writeHeader()
}
