package group

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"slices"
	"sort"

	"github.com/hashicorp/raft"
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

var (
	errSpillLimit   = errors.New("the replica is too far behind")
	errSpillCorrupt = errors.New("a temporary file of the replication log is corrupt")
)

// spill holds consecutive committed entries.
type spill struct {
	dir string
	key cipher.Block

	// The log's mutex guards these fields.
	anchor position // of the entry before the first block
	blocks []spillBlock
	next   uint64 // index after the last block
	bytes  int64
	closed bool

	// These fields belong to the one goroutine that writes.
	tail   spillBlock // the last one written; its file is nil after an error
	nonce  uint64
	buffer []byte
}

type spillBlock struct {
	file         *os.File
	offset, size int64
	first        uint64
	last         position
	nonce        uint64
	sum          uint32
}

func newSpill(dir string, anchor position, first uint64) *spill {
	var key [32]byte
	_, _ = rand.Read(key[:])          // it never fails
	block, _ := aes.NewCipher(key[:]) // the key size is valid
	return &spill{dir: dir, key: block, anchor: anchor, next: first, buffer: make([]byte, 0, spillBufferBytes)}
}

func (s *spill) keystream(b spillBlock) cipher.Stream {
	var iv [aes.BlockSize]byte
	binary.BigEndian.PutUint64(iv[:], b.nonce)
	return cipher.NewCTR(s.key, iv[:])
}

// write stores entries as a block, which the caller must pass to add.
func (s *spill) write(entries []raft.Log) (b spillBlock, err error) {
	s.nonce++
	last := entries[len(entries)-1]
	b = spillBlock{file: s.tail.file, offset: s.tail.offset + s.tail.size, first: entries[0].Index, last: position{last.Index, last.Term}, nonce: s.nonce}
	if s.tail.file = nil; b.file == nil || b.offset >= spillFileBytes {
		if b.file, err = createSpillFile(s.dir); err != nil {
			return b, err
		}
		b.offset = 0
	}
	w := blockWriter{block: &b, stream: s.keystream(b), buffer: s.buffer}
	for _, e := range entries {
		header := [spillHeaderBytes]byte{byte(e.Type)}
		binary.LittleEndian.PutUint32(header[1:], uint32(len(e.Extensions)))
		binary.LittleEndian.PutUint32(header[5:], uint32(len(e.Data)))
		w.write(header[:])
		w.write(e.Extensions)
		w.write(e.Data)
	}
	if w.flush(); w.err == nil {
		s.tail = b
	} else if b.offset == 0 {
		discardFile(b.file)
	}
	return b, w.err
}

// blockWriter encrypts through a small buffer, so that large entries are not copied.
type blockWriter struct {
	block  *spillBlock
	stream cipher.Stream
	buffer []byte
	err    error
}

func (w *blockWriter) write(p []byte) {
	for len(p) > 0 && w.err == nil {
		n := min(len(p), cap(w.buffer)-len(w.buffer))
		if w.buffer, p = append(w.buffer, p[:n]...), p[n:]; len(p) > 0 {
			w.flush()
		}
	}
}

func (w *blockWriter) flush() {
	if w.err != nil {
		return
	}
	b := w.block
	w.stream.XORKeyStream(w.buffer, w.buffer)
	_, w.err = b.file.WriteAt(w.buffer, b.offset+b.size)
	b.sum, b.size = crc32.Update(b.sum, crc32.IEEETable, w.buffer), b.size+int64(len(w.buffer))
	w.buffer = w.buffer[:0]
}

// read returns the entries of a block. It needs no lock, and fails if the block's file has been discarded.
func (s *spill) read(b spillBlock) (entries []raft.Log, err error) {
	data := make([]byte, b.size)
	if _, err := b.file.ReadAt(data, b.offset); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(data) != b.sum {
		return nil, errSpillCorrupt
	}
	s.keystream(b).XORKeyStream(data, data)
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
		discardFile(b.file)
		return
	}
	s.blocks, s.next, s.bytes = append(s.blocks, b), b.last.index+1, s.bytes+b.size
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
		if s.anchor, s.blocks, s.bytes = b.last, s.blocks[1:], s.bytes-b.size; b.file != s.blocks[0].file {
			discardFile(b.file)
		}
	}
}

func (s *spill) close() {
	for _, b := range slices.CompactFunc(s.blocks, func(a, b spillBlock) bool { return a.file == b.file }) {
		discardFile(b.file)
	}
	s.blocks, s.closed = nil, true
}

// discardFile closes an unlinked file in the background, because freeing its space may wait for the disk.
func discardFile(f *os.File) {
	go func() { _ = f.Close() }() // its contents do not matter
}
