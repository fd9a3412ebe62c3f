package wal

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/cachedserver/cached/cluster/atrest"
)

// A sync that brings a longer file to the disk has the file system write its journal, too. So
// while every entry is synced, zeros stand behind the last record, and the next records
// take their place: a sync takes 0.7 ms instead of 1.6 (ext4 with a journal, a virtual disk).
//
// Only the last segment has them. They go before the next one is begun, and at Close; what a
// crash leaves is told from records, which begin with a length, and is cut off by Open.

// zeros is a step of what is reserved.
var zeros [256 << 10]byte

// longRecord is one that costs more than the change of the file's size.
const longRecord = len(zeros) / 16

// reserve has zeros stand behind the end, if none do and what was written last was short. It
// need not succeed. The segment grows to at most so many bytes by it.
func (s *segment) reserve(written int, most int64) {
	n := min(int64(len(zeros)), most-s.size)
	if s.cramped || s.size < s.reserved || written > longRecord || n <= 0 {
		return
	}
	if _, err := s.file.WriteAt(zeros[:n], s.size); err != nil {
		s.cramped, s.torn = true, s.file.Truncate(s.size) != nil
		return
	}
	s.reserved = s.size + n
}

// unreserve cuts off what stands behind the end.
func (s *segment) unreserve() error {
	if s.reserved <= s.size && !s.torn {
		return nil
	}
	if err := s.file.Truncate(s.size); err != nil {
		return err
	}
	s.reserved, s.torn = 0, false
	return nil
}

// written is what was written of a segment's rest: all but the zeros at its end, which
// may have been reserved.
func written(rest []byte) []byte { return bytes.TrimRight(rest, "\x00") }

// FindEnd returns the number of the last segment in a directory, or 0, and the offset at which its records end.
// A nil file system is the operating system's.
func FindEnd(fs FS, dir string) (number uint64, end int64, err error) {
	if fs == nil {
		fs = system{}
	}
	names, err := fs.ReadDir(dir)
	if err != nil {
		return 0, 0, err
	}
	for _, name := range slices.Backward(names) {
		if _, err := fmt.Sscanf(name, "%016x.wal", &number); err == nil {
			end, err = recordsEnd(fs, filepath.Join(dir, name))
			return number, end, err
		}
	}
	return 0, 0, nil
}

// recordsEnd is the length of a segment without what is reserved.
func recordsEnd(fs FS, path string) (int64, error) {
	f, err := fs.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	scan := newScanner(f)
	head := scan.bytes(0, int64(headerSize+atrest.HeaderSize))
	at := int64(min(headerSize, len(head)))
	if atrest.Encrypted(head) {
		at = int64(len(head))
	}
	for at < scan.size {
		_, size, err := scan.record(at)
		if err != nil {
			if len(scan.rest(at)) == 0 {
				break
			}
			return scan.size, scan.err
		}
		at += int64(size)
	}
	return at, scan.err
}

// End is what FindEnd will find.
func (w *WAL) End() (number uint64, end int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.head().number, w.head().size
}
