package wal

import (
	"errors"
	"io"
	"slices"
)

// scanChunk is how much of a segment a scanner reads at a time.
const scanChunk = 256 << 10

// scanner reads a segment from start to end. It holds one chunk or one record, because a whole
// segment can be larger than maxmemory.
type scanner struct {
	file   File
	size   int64
	buf    []byte
	offset int64 // of buf in the file
	err    error // the first read error
}

func newScanner(f File) *scanner {
	size, err := f.Size()
	return &scanner{file: f, size: size, err: err}
}

// bytes returns n bytes at an offset, or fewer at the end of the file or after an error. They are
// valid until the next call.
func (s *scanner) bytes(at, n int64) []byte {
	n = min(n, s.size-at)
	if s.err != nil || n <= 0 {
		return nil
	}
	if at < s.offset || at+n > s.offset+int64(len(s.buf)) {
		length := int(min(max(n, scanChunk), s.size-at))
		s.buf, s.offset = slices.Grow(s.buf[:0], length)[:length], at
		if read, err := s.file.ReadAt(s.buf, at); read < length {
			s.err = errors.Join(io.ErrUnexpectedEOF, err)
			return nil
		}
	}
	return s.buf[at-s.offset:][:n]
}

// record is next for the record at an offset.
func (s *scanner) record(at int64) (body []byte, size int, err error) {
	b := s.bytes(at, frameSize)
	if len(b) == frameSize {
		b = s.bytes(at, int64(recordSize(b)))
	}
	return next(b)
}

// rest returns the bytes from an offset to the end, without the zeros that are reserved there.
func (s *scanner) rest(at int64) []byte {
	for end := s.size; end > at; end -= scanChunk {
		from := max(end-scanChunk, at)
		if n := len(written(s.bytes(from, end-from))); n > 0 {
			return s.bytes(at, from+int64(n)-at)
		}
	}
	return nil
}
