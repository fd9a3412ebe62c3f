package group

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"sort"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/spool"
)

// Spilled entries are stored in unlinked files, in blocks that are encrypted with a key that is never saved:
//
//	block = (type u8 | length of extensions u32 | length of data u32 | extensions | data)*
//
// The position and the checksum of each block stay in memory.

const (
	spillBlockBytes  = 256 << 10
	spillFileBytes   = 64 << 20 // disk space is freed a file at a time
	spillBufferBytes = 64 << 10
	spillHeaderBytes = 9
)

var errSpillLimit = errors.New("the replica is too far behind")

// spill holds consecutive committed entries.
type spill struct {
	dir string

	// The log's mutex guards these fields.
	anchor position // of the entry before the first block
	blocks []spillBlock
	next   uint64 // index after the last block
	bytes  int64
	closed bool

	// These fields belong to the one goroutine that writes.
	tail   spillBlock // the last one written; its file is nil after an error
	buffer []byte
}

type spillBlock struct {
	spool.Block
	first uint64
	last  position
}

func newSpill(dir string, anchor position, first uint64) *spill {
	return &spill{dir: dir, anchor: anchor, next: first, buffer: make([]byte, 0, spillBufferBytes)}
}

// write stores entries as a block, which the caller must pass to add.
func (s *spill) write(entries []raft.Log) (b spillBlock, err error) {
	last := entries[len(entries)-1]
	b = spillBlock{first: entries[0].Index, last: position{last.Index, last.Term}}
	file, offset := s.tail.File, s.tail.Offset+s.tail.Size
	if s.tail.File = nil; file == nil || offset >= spillFileBytes {
		if file, err = createSpillFile(s.dir); err != nil {
			return b, err
		}
		offset = 0
	}
	w := spool.NewWriter(file, offset, s.buffer)
	for _, e := range entries {
		header := [spillHeaderBytes]byte{byte(e.Type)}
		binary.LittleEndian.PutUint32(header[1:], uint32(len(e.Extensions)))
		binary.LittleEndian.PutUint32(header[5:], uint32(len(e.Data)))
		w.Append(header[:])
		w.Append(e.Extensions)
		w.Append(e.Data)
	}
	if b.Block, err = w.Flush(); err == nil {
		s.tail = b
	} else if b.Offset == 0 {
		discardFile(b.File)
	}
	return b, err
}

// read returns the entries of a block. It needs no lock, and fails if the block's file has been discarded.
func (s *spill) read(b spillBlock) (entries []raft.Log, err error) {
	data, err := b.Load(0)
	if err != nil {
		return nil, err
	}
	for index := b.first; index <= b.last.index; index++ {
		split := spillHeaderBytes + binary.LittleEndian.Uint32(data[1:])
		end := split + binary.LittleEndian.Uint32(data[5:])
		entries = append(entries, raft.Log{
			Index: index, Term: b.last.term, Type: raft.LogType(data[0]), Extensions: data[spillHeaderBytes:split:split], Data: data[split:end:end],
		})
		data = data[end:]
	}
	return entries, nil
}

func (s *spill) add(b spillBlock) {
	if s.closed {
		discardFile(b.File)
		return
	}
	s.blocks, s.next, s.bytes = append(s.blocks, b), b.last.index+1, s.bytes+b.Size
}

// end returns the index after the last entry, or 0 if s is nil.
func (s *spill) end() uint64 {
	if s == nil {
		return 0
	}
	return s.next
}

// find returns the block of an entry. s may be nil.
func (s *spill) find(index uint64) (b spillBlock, ok bool) {
	if index >= s.end() || len(s.blocks) == 0 || index < s.blocks[0].first {
		return b, false
	}
	return s.blocks[sort.Search(len(s.blocks), func(i int) bool { return s.blocks[i].last.index >= index })], true
}

// termAt returns the term of an entry or of the anchor, and otherwise 0. s may be nil.
func (s *spill) termAt(index uint64) uint64 {
	if s != nil && index == s.anchor.index {
		return s.anchor.term
	}
	b, _ := s.find(index)
	return b.last.term
}

// discardBefore deletes earlier blocks, except the last one, whose file may still be written. s may be nil.
func (s *spill) discardBefore(index uint64) {
	for s != nil && len(s.blocks) > 1 && s.blocks[0].last.index < index {
		b := s.blocks[0]
		if s.anchor, s.blocks, s.bytes = b.last, s.blocks[1:], s.bytes-b.Size; b.File != s.blocks[0].File {
			discardFile(b.File)
		}
	}
}

func (s *spill) close() {
	for _, b := range slices.CompactFunc(s.blocks, func(a, b spillBlock) bool { return a.File == b.File }) {
		discardFile(b.File)
	}
	s.blocks, s.closed = nil, true
}

// discardFile closes an unlinked file in the background, because freeing its space may wait for the disk.
func discardFile(f *os.File) {
	go spool.Discard(f)
}
