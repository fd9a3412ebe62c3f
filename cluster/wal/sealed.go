package wal

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/bufpool"
)

// A record is encrypted when it is written, since only then its place is known: under
// WAL.mu, which costs about as much as the write itself. In memory, and in what is handed to
// WAL.append, records are in the clear and as long as in a segment that is not encrypted.

// stored is how long a record is in the segment.
func (s *segment) stored(size int64) int64 {
	if s.cipher != nil {
		size += atrest.Overhead
	}
	return size
}

// seal returns whole records as they stand at the end of the segment. dst is a buffer to use.
func (s *segment) seal(dst, b []byte) []byte {
	if s.cipher == nil {
		return b
	}
	var at [8]byte
	for len(b) > 0 {
		n := recordSize(b)
		binary.LittleEndian.PutUint64(at[:], uint64(s.size)+uint64(len(dst)))
		start := len(dst)
		dst = append(dst, b[:frameSize]...) // end fills it
		dst = end(s.cipher.Seal(dst, b[frameSize:n], at[:]), start)
		b = b[n:]
	}
	return dst
}

// sealParts is seal for records that are split over several slices. The caller must release the result.
func (s *segment) sealParts(parts [][]byte) []byte {
	b, size := parts[0], 0
	for _, part := range parts {
		size += len(part)
	}
	if len(parts) > 1 { // the cipher needs each record in one piece
		b = bufpool.Get(size)
		defer bufpool.Release(b)
		for _, part := range parts {
			b = append(b, part...)
		}
	}
	for rest := b; len(rest) > 0; rest = rest[recordSize(rest):] {
		size += atrest.Overhead
	}
	return s.seal(bufpool.Get(max(size, bufpool.Smallest)), b)
}

// open returns the body of a record as it was before seal.
func (s *segment) open(body []byte, at int64) ([]byte, error) {
	if s.cipher == nil {
		return body, nil
	}
	return s.cipher.Unseal(nil, body, binary.LittleEndian.AppendUint64(nil, uint64(at))) //nolint:wrapcheck // callers name the place
}

// record returns a whole record as append takes it.
func (p place) record() ([]byte, error) {
	if p.segment.cipher == nil {
		return p.segment.read(p.at, p.size)
	}
	body, err := p.read()
	if err != nil {
		return nil, err
	}
	return end(append(make([]byte, frameSize, frameSize+len(body)), body...), 0), nil
}
