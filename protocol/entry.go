package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// LatestEntryVersion is the newest version of an entry's semantics. Changing the result of a
// write command requires a new version:
//
//	1  a key or field is gone from the millisecond of its expiry on
//	2  it is gone after that millisecond, as in Redis
//	3  edge cases of several commands follow Redis 8.8; protocol/DESIGN.md lists them
//
// A cluster writes a version only after all its members support it.
const LatestEntryVersion = 3

// EntryVersion is the version with which a write is recorded unless its result depends on the
// rules of a later version.
const EntryVersion = 2

// Entry is what is replicated: commands that are applied together, with the
// time and the randomness they are applied with. Two keyspaces that apply the
// same entries in the same order are equal.
type Entry struct {
	Version  uint8
	Now      int64  // ms since the epoch
	Seed     uint64 // of the random numbers the commands draw
	DB       uint32 // database selected at the start
	Commands [][][]byte
}

// ErrEntry is wrapped by all errors of DecodeEntry.
var ErrEntry = errors.New("protocol: malformed log entry")

const entryHeader = 1 + 8 + 8 // version, now, seed

// AppendEntry appends e's encoding, drawn in protocol/DESIGN.md.
func AppendEntry(dst []byte, e *Entry) []byte {
	dst = append(dst, e.Version)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.Now))
	dst = binary.LittleEndian.AppendUint64(dst, e.Seed)
	dst = binary.AppendUvarint(dst, uint64(e.DB))
	dst = binary.AppendUvarint(dst, uint64(len(e.Commands)))
	for _, args := range e.Commands {
		dst = binary.AppendUvarint(dst, uint64(len(args)))
		for _, a := range args {
			dst = binary.AppendUvarint(dst, uint64(len(a)))
			dst = append(dst, a...)
		}
	}
	return dst
}

// DecodeEntry reads one entry that fills b. Arguments are slices of b. There is
// one encoding of an entry and no other is accepted. What it allocates is at
// most 48 times len(b), two slice headers a byte, whatever b says.
func DecodeEntry(b []byte) (*Entry, error) {
	e := new(Entry)
	if err := e.Decode(b); err != nil {
		return nil, err
	}
	return e, nil
}

// Decode is like DecodeEntry, but overwrites e and reuses the memory of its commands.
func (e *Entry) Decode(b []byte) error {
	if len(b) < entryHeader {
		return fmt.Errorf("%w (only %d bytes long)", ErrEntry, len(b))
	}
	if b[0] == 0 || b[0] > LatestEntryVersion {
		return fmt.Errorf("%w (format version %d; this release reads versions 1 to %d)", ErrEntry, b[0], LatestEntryVersion)
	}
	*e = Entry{
		Commands: e.Commands,
		Version:  b[0],
		Now:      int64(binary.LittleEndian.Uint64(b[1:])),
		Seed:     binary.LittleEndian.Uint64(b[9:]),
	}
	r := entryReader{rest: b[entryHeader:]}
	e.DB = uint32(r.number(1<<32 - 1))
	e.Commands = resized(e.Commands, r.number(len(r.rest)))
	for i := range e.Commands {
		e.Commands[i] = r.args(e.Commands[i])
	}
	if len(r.rest) > 0 {
		r.fail("%d trailing bytes", len(r.rest))
	}
	return r.err
}

// resized returns a non-nil slice of length n, in the memory of s if that is large enough.
func resized[T any](s []T, n int) []T {
	if s == nil || cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// entryReader reads from rest until an error; then every read gives zero.
type entryReader struct {
	rest []byte
	err  error
}

func (r *entryReader) args(scratch [][]byte) [][]byte {
	args := resized(scratch, r.number(len(r.rest)))
	for i := range args {
		n := r.number(len(r.rest))
		args[i] = r.rest[:n:n]
		r.rest = r.rest[n:]
	}
	return args
}

// number reads a varint of at most limit. Each counted thing takes a byte or
// more, so the bytes left bound every count.
func (r *entryReader) number(limit int) int {
	if r.err != nil {
		return 0
	}
	v, n := binary.Uvarint(r.rest)
	switch {
	case n <= 0:
		r.fail("truncated varint")
	case n > 1 && r.rest[n-1] == 0:
		r.fail("non-canonical varint")
	case v > uint64(limit):
		r.fail("%d exceeds the limit of %d", v, limit)
	default:
		r.rest = r.rest[n:]
		if int(v) > len(r.rest) && limit < 1<<32-1 {
			r.fail("length %d exceeds the remaining %d bytes", v, len(r.rest))
			return 0
		}
		return int(v)
	}
	return 0
}

func (r *entryReader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: "+format, append([]any{ErrEntry}, args...)...)
		r.rest = nil
	}
}
