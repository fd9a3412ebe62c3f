package wal

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// records is a sequence of encoded records that refers to the data of large entries instead of copying it.
type records struct {
	encoded []byte
	gaps    []gap
}

// gap is data that belongs at an offset of records.encoded.
type gap struct {
	at   int
	data []byte
}

// minGap is the size from which an entry's data is written from its own buffer.
const minGap = 256 << 10

// encodedSize returns an upper bound of records.encoded for entries and one deletion.
func encodedSize(entries []*raft.Log) int {
	const head = frameSize + 2 + 5*binary.MaxVarintLen64
	size := head
	for _, e := range entries {
		if size += head + len(e.Extensions); len(e.Data) < minGap {
			size += len(e.Data)
		}
	}
	return size
}

// addEntry appends the record of an entry and returns its size.
func (r *records) addEntry(k Key, e *raft.Log) int {
	start := len(r.encoded)
	if len(e.Data) < minGap {
		r.encoded = appendEntry(r.encoded, k, e)
		return len(r.encoded) - start
	}
	empty := *e
	empty.Data = nil
	r.encoded = appendEntry(r.encoded, k, &empty)
	r.gaps = append(r.gaps, gap{len(r.encoded), e.Data})
	frame, head := r.encoded[start:start+frameSize], r.encoded[start+frameSize:]
	binary.LittleEndian.PutUint32(frame, uint32(len(head)+len(e.Data)))
	binary.LittleEndian.PutUint32(frame[4:], crc32.Update(sum(frame[:4], head), castagnoli, e.Data))
	return recordSize(frame)
}

// appendParts appends the slices whose concatenation is the records.
func (r *records) appendParts(parts [][]byte) [][]byte {
	from := 0
	for _, g := range r.gaps {
		parts, from = append(parts, r.encoded[from:g.at], g.data), g.at
	}
	if from < len(r.encoded) {
		parts = append(parts, r.encoded[from:])
	}
	return parts
}
