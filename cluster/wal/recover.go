package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/errtext"
)

// recover reads all segments and applies their records in order. The end of the
// last one may be cut short, where a write did not finish; damage anywhere else
// is an error, for what was there is not known.
func (w *WAL) recover() error {
	paths, err := w.segmentPaths()
	if err == nil && w.opts.AfterPowerLoss {
		paths, err = w.dropAfterGap(paths)
	}
	if err != nil {
		return err
	}
	for i, path := range paths {
		if err := w.recoverSegment(path, i == len(paths)-1); err != nil {
			return err
		}
	}
	for _, s := range w.stores {
		if err := s.settle(); err != nil {
			return err
		}
	}
	if len(w.segments) == 0 {
		s, err := createSegment(w.opts.FS, w.opts.Dir, 1, w.opts.Keys)
		if err != nil {
			return err
		}
		w.segments = append(w.segments, s)
	}

	// The previous process may have exited during a rotation.
	if last := w.unsynced(); len(last) > 1 {
		if err := last[0].sync(); err != nil {
			return err
		}
		last[0].covered(last[0].size)
	}
	return nil
}

// segmentPaths lists the segments in order, without those at the end that were made and
// never written to: they are removed, since the one before may have been used on.
func (w *WAL) segmentPaths() ([]string, error) {
	names, err := w.opts.FS.ReadDir(w.opts.Dir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) != ".wal" })
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = filepath.Join(w.opts.Dir, name)
	}
	for len(paths) > 0 {
		last := paths[len(paths)-1]
		if empty, err := w.unwritten(last); err != nil || !empty {
			return paths, err
		}
		if err := w.opts.FS.Remove(last); err != nil {
			return nil, err
		}
		paths = paths[:len(paths)-1]
	}
	return paths, nil
}

// unwritten reports whether a segment has no record.
func (w *WAL) unwritten(path string) (bool, error) {
	f, err := w.opts.FS.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return false, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	size, err := f.Size()
	if longest := headerSize + atrest.HeaderSize; err != nil || size > int64(longest) {
		return false, err
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(f, b); err != nil {
		return false, err
	}
	return size <= headerSize || atrest.Encrypted(b) || len(bytes.Trim(b, "\x00")) == 0, nil
}

// readHeader returns a segment without its file and records.
func (w *WAL) readHeader(scan *scanner, path string) (*segment, error) {
	b := scan.bytes(0, int64(headerSize+atrest.HeaderSize))
	if scan.err != nil {
		return nil, scan.err
	}
	var number uint64
	if _, err := fmt.Sscanf(filepath.Base(path), "%016x.wal", &number); err != nil {
		return nil, fmt.Errorf("unexpected file %s in the WAL directory: its name is not a segment number", path)
	}
	c, err := w.opts.Keys.Open(b, path)
	if errors.Is(err, atrest.ErrKey) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	s := newSegment(path, number, c)
	if head := b[min(int(s.head)-headerSize, len(b)):]; len(head) < headerSize || string(head[:8]) != magic || binary.LittleEndian.Uint64(head[8:]) != number {
		return nil, fmt.Errorf("%w: %s has an invalid header", ErrCorrupt, path)
	}
	return s, nil
}

func (w *WAL) recoverSegment(path string, last bool) error {
	source, err := w.opts.FS.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer source.Close() //nolint:errcheck // it was only read
	scan := newScanner(source)
	s, err := w.readHeader(scan, path)
	if err != nil {
		return err
	}
	if n := len(w.segments); n > 0 && w.segments[n-1].number+1 != s.number {
		return fmt.Errorf("%w: missing segment between %s and %s", ErrCorrupt, w.segments[n-1].path, path)
	}
	f, err := w.opts.FS.OpenFile(path, os.O_RDWR)
	if err != nil {
		return err
	}
	s.file = f
	w.segments = append(w.segments, s)
	for s.size < scan.size {
		body, size, err := scan.record(s.size)
		if err != nil {
			return w.recoverEnd(s, scan, size, err, last)
		}
		r, err := s.decode(body, s.size)
		if err != nil {
			return corruptAt(path, s.size, err)
		}
		if n := len(w.segments); r.key != linkKey {
			w.replay(r, place{s, s.size, int64(size)})
		} else if n > 1 && uint64(w.segments[n-2].size) != r.to {
			return corruptAt(w.segments[n-2].path, w.segments[n-2].size, errTorn)
		}
		s.size += int64(size)
	}
	return nil
}

// recoverEnd cuts off a record that was not written to its end. One that is
// whole and wrong, with good ones behind it, was not cut short but damaged.
func (w *WAL) recoverEnd(s *segment, scan *scanner, size int, why error, last bool) error {
	rest := scan.rest(s.size)
	if scan.err != nil { // an unreadable record must not be cut off
		return scan.err
	}
	if !last || !w.opts.AfterPowerLoss && s.damaged(rest, size) {
		return corruptAt(s.path, s.size, why)
	}
	if len(rest) > 0 {
		w.opts.Logger.Warn("discarding an incomplete write at the end of the WAL", "file", s.path, "at", s.size, "bytes", len(rest), "why", why)
	} else if scan.size-s.size > int64(len(zeros)) { // see Extend
		s.reserved = scan.size
		return nil
	}
	return errtext.Join(s.file.Truncate(s.size), s.file.Sync())
}

// sector is the piece of a file that a disk writes as one.
const sector = 512

// damaged tells a record at the segment's end that was whole once from one that was never
// written to its end: it has good ones behind it, and no sector in it that was not written.
func (s *segment) damaged(rest []byte, size int) bool {
	whole, at := rest, s.size
	if size > 0 && size <= len(rest) {
		whole = rest[:size]
	}
	for i := 0; i < len(whole); {
		n := min(sector-int((at+int64(i))%sector), len(whole)-i)
		if len(bytes.Trim(whole[i:i+n], "\x00")) == 0 {
			return false
		}
		i += n
	}
	for i := 1; i < min(len(rest), searched); i++ {
		if body, _, err := next(rest[i:]); err == nil {
			if _, err := s.decode(body, at+int64(i)); err == nil {
				return true
			}
		}
	}
	return false
}

// decode reads the body of the record at a place.
func (s *segment) decode(body []byte, at int64) (record, error) {
	body, err := s.open(body, at)
	if err != nil {
		return record{}, err
	}
	return decode(body)
}

// searched is how far behind a bad record a good one is looked for.
const searched = 256 << 10

func (w *WAL) replay(r record, p place) {
	s := w.store(r.key)
	if s.loose == nil {
		s.loose = map[uint64]place{}
	}
	switch r.kind {
	case kindEntry:
		s.loose[r.entry.Index] = p
	case kindValue:
		s.set(r.name, append([]byte(nil), r.value...), p)
	case kindDelete:
		s.cutLoose(r.from, r.to)
	case kindDrop:
		s.forget()
		delete(w.stores, r.key)
	}
}

// cutLoose walks the shorter of the range and the entries.
func (s *Store) cutLoose(from, to uint64) {
	if to-from < uint64(len(s.loose)) {
		for i := from; i <= to; i++ {
			delete(s.loose, i)
		}
		return
	}
	for i := range s.loose {
		if i >= from && i <= to {
			delete(s.loose, i)
		}
	}
}
