package wal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol/pack"
)

// A segment file:
//
//	magic   8 bytes  "CWAL" 0 0 0 1; the last is the version of this form
//	number  8 bytes  little endian, as in the file's name
//	record ...
//
// A record:
//
//	length  4 bytes  of the body, little endian, at least 1
//	sum     4 bytes  CRC-32C of the length and the body
//	body    kind (1 byte), group and generation (uvarint), then by kind:
//	        entry   index, term (uvarint), type (1 byte), length of extensions (uvarint), extensions, data
//	        value   length of key (uvarint), key, value
//	        delete  from, to (uvarint); with linkKey, it is a link (rotate.go)
//	        drop    nothing: the replica is gone with all its records before
//
// In an encrypted file (package atrest) its header comes first, and each body is sealed at
// the record's place. Length and sum are those of the sealed body.
//
// Records are applied in order: a later entry of the same index, or value of
// the same key, replaces the earlier.
const (
	magic      = "CWAL\x00\x00\x00\x01"
	headerSize = 16
	frameSize  = 8
	maxBody    = 1 << 30
)

const (
	kindEntry byte = iota + 1
	kindValue
	kindDelete
	kindDrop
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	// ErrCorrupt says that a segment is damaged where no write can have been cut short.
	ErrCorrupt = errors.New("the WAL is corrupt")
	errTorn    = errors.New("truncated record")
	errRecord  = errors.New("invalid record")
)

// corruptAt returns an ErrCorrupt for the record at an offset of a segment file.
func corruptAt(path string, offset int64, why error) error {
	return errtext.Reword(errors.Join(ErrCorrupt, why), "%s is corrupt at offset %d (%v)", path, offset, why)
}

// Key names a replica: the group and the generation of its place on this node.
type Key struct{ Group, Generation uint64 }

// record is a decoded body.
type record struct {
	kind  byte
	key   Key
	entry raft.Log // kindEntry
	name  string   // kindValue
	value []byte
	from  uint64 // kindDelete
	to    uint64
}

// begin leaves room for a record's frame; end fills it.
func begin(dst []byte, kind byte, k Key) []byte {
	dst = append(dst, make([]byte, frameSize)...)
	dst = append(dst, kind)
	dst = binary.AppendUvarint(dst, k.Group)
	return binary.AppendUvarint(dst, k.Generation)
}

func end(dst []byte, start int) []byte {
	frame, body := dst[start:start+frameSize], dst[start+frameSize:]
	binary.LittleEndian.PutUint32(frame, uint32(len(body)))
	binary.LittleEndian.PutUint32(frame[4:], sum(frame[:4], body))
	return dst
}

func sum(length, body []byte) uint32 {
	return crc32.Update(crc32.Checksum(length, castagnoli), castagnoli, body)
}

func appendEntry(dst []byte, k Key, e *raft.Log) []byte {
	start := len(dst)
	dst = begin(dst, kindEntry, k)
	dst = binary.AppendUvarint(dst, e.Index)
	dst = binary.AppendUvarint(dst, e.Term)
	dst = append(dst, byte(e.Type))
	dst = binary.AppendUvarint(dst, uint64(len(e.Extensions)))
	dst = append(dst, e.Extensions...)
	dst = pack.AppendLong(dst, e.Data)
	return end(dst, start)
}

func appendValue(dst []byte, k Key, name string, value []byte) []byte {
	start := len(dst)
	dst = begin(dst, kindValue, k)
	dst = binary.AppendUvarint(dst, uint64(len(name)))
	dst = append(dst, name...)
	dst = append(dst, value...)
	return end(dst, start)
}

func appendDelete(dst []byte, k Key, from, to uint64) []byte {
	start := len(dst)
	dst = begin(dst, kindDelete, k)
	dst = binary.AppendUvarint(dst, from)
	dst = binary.AppendUvarint(dst, to)
	return end(dst, start)
}

func appendDrop(dst []byte, k Key) []byte {
	start := len(dst)
	return end(begin(dst, kindDrop, k), start)
}

// recordSize is the whole length of the first record of b, which was encoded here.
func recordSize(b []byte) int { return frameSize + int(binary.LittleEndian.Uint32(b)) }

// next returns the body of the first record of b and its whole length.
func next(b []byte) (body []byte, size int, err error) {
	if len(b) < frameSize {
		return nil, 0, errTorn
	}
	n := int(binary.LittleEndian.Uint32(b))
	if n == 0 || n > maxBody {
		return nil, 0, errtext.Reword(errRecord, "invalid record length %d", n)
	}
	if len(b) < frameSize+n {
		return nil, 0, errTorn
	}
	body = b[frameSize : frameSize+n]
	if binary.LittleEndian.Uint32(b[4:]) != sum(b[:4], body) {
		return nil, frameSize + n, errtext.Reword(errRecord, "checksum mismatch")
	}
	return body, frameSize + n, nil
}

// decode reads a body. What it returns shares the body's bytes.
func decode(body []byte) (record, error) {
	s := pack.Reader{Rest: body}
	r := record{kind: s.Byte()}
	r.key = Key{s.Uvarint(), s.Uvarint()}
	switch r.kind {
	case kindEntry:
		r.entry.Index, r.entry.Term, r.entry.Type = s.Uvarint(), s.Uvarint(), raft.LogType(s.Byte())
		if n := s.Uvarint(); n > 0 {
			r.entry.Extensions = s.Take(n)
		}
		if len(s.Rest) > 0 {
			r.entry.Data = s.Rest
		}
		s.Bad = s.Bad || r.entry.Index == 0
	case kindValue:
		r.name = string(s.Take(s.Uvarint()))
		r.value = s.Rest
	case kindDelete:
		r.from, r.to = s.Uvarint(), s.Uvarint()
	case kindDrop:
	default:
		return r, errtext.Reword(errRecord, "unknown record type %d", r.kind)
	}
	if s.Bad {
		return r, errRecord
	}
	return r, nil
}
