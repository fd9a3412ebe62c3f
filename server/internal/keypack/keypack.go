// Package keypack compresses long lists of keys. A block is the S2 encoding of (length, key)*.
package keypack

import (
	"bytes"

	"github.com/klauspost/compress/s2"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

const (
	// The sizes of blocks before compression.
	smallestBlock, largestBlock = 1 << 10, 32 << 10
	// unpackedBytes is the target for the incomplete blocks of all lists.
	unpackedBytes = 512 << 10
)

// List is a sequence of keys.
type List struct {
	blockSize int
	blocks    [][]byte
	plain     []byte // the keys that follow the blocks
}

// NewLists returns n empty lists that are filled together.
func NewLists(n int) []List {
	lists := make([]List, n)
	for i := range lists {
		lists[i].blockSize = min(max(unpackedBytes/n, smallestBlock), largestBlock)
	}
	return lists
}

// Join empties lists into one. Keys of different lists do not share a block.
func Join(lists []List) List {
	all := List{blockSize: largestBlock}
	for i := range lists {
		all.blocks = append(all.blocks, lists[i].Take()...)
	}
	return all
}

// Add appends a copy of key.
func (l *List) Add(key []byte) {
	if l.plain = pack.AppendBytes(l.plain, key); len(l.plain) >= l.blockSize {
		l.endBlock()
	}
}

func (l *List) endBlock() {
	scratch := bufpool.Get(s2.MaxEncodedLen(len(l.plain)))
	defer bufpool.Release(scratch)
	//lint:ignore SA1019 other nodes decode these blocks as S2
	l.blocks, l.plain = append(l.blocks, bytes.Clone(s2.Encode(scratch[:cap(scratch)], l.plain))), l.plain[:0]
}

// Take empties the list and returns its blocks.
func (l *List) Take() (blocks [][]byte) {
	if len(l.plain) > 0 {
		l.endBlock()
	}
	blocks, l.blocks, l.plain = l.blocks, nil, nil
	return blocks
}

// Reader expands blocks. The zero value is ready to use.
type Reader struct {
	plain []byte
	args  [][]byte
}

// Command returns name followed by the keys of a block, which are valid until the next call. It returns false if the
// block is corrupt or empty.
func (r *Reader) Command(name, block []byte) (args [][]byte, ok bool) {
	var err error
	if r.plain, err = s2.Decode(r.plain[:cap(r.plain)], block); err != nil {
		return nil, false
	}
	d := pack.Reader{Rest: r.plain}
	for r.args = append(r.args[:0], name); d.More() && !d.Bad; {
		r.args = append(r.args, d.Bytes())
	}
	return r.args, !d.Bad && len(r.args) > 1
}
