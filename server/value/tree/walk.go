package tree

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// WalkSequence visits the elements of a sequence from position i on, until visit returns false.
// An element that is stored as an integer is passed as n, with nil text.
func (t *Tree) WalkSequence(i int, visit func(text []byte, n int64) bool) {
	c := t.SeekAt(i)
	for ; c.ok; c.settle() {
		leaf := c.leaf[:c.leaf.low()]
		for off := c.off; off < len(leaf); {
			x, size := binary.Uvarint(leaf[off:])
			off += size
			var text []byte
			switch x & 3 {
			case denseBytes:
				end := off + int(x>>2)
				text, off = leaf[off:end:end], end
			case denseOutside:
				text, off = t.mem.Bytes(binary.LittleEndian.Uint32(leaf[off:])), off+4
			}
			if !visit(text, int64(x>>3)^-int64(x>>2&1)) {
				return
			}
		}
		c.at().index = int32(leaf.len())
	}
}

// LastPositions yields the positions of the elements of a sequence that equal value, in descending order.
func (t *Tree) LastPositions(value []byte, yield func(i int) bool) {
	var p path
	var buffer [maxDense]uint8
	for i := t.Len() - 1; i >= 0; {
		t.locate(&p, i)
		leaf, at := t.leaf(&p)
		for _, j := range slices.Backward(t.appendMatches(buffer[:0], leaf, value)) {
			if !yield(i - at + int(j)) {
				return
			}
		}
		i -= leaf.len()
	}
}

// appendMatches appends the indexes of the entries of a dense leaf that equal value.
func (t *Tree) appendMatches(dst []uint8, leaf node, value []byte) []uint8 {
	want, content := slot{bytes: value}.denseHeader()
	off := nodeHeader
	for i := range leaf.len() {
		x, size := uint64(leaf[off]), 1
		if x >= 0x80 {
			x, size = binary.Uvarint(leaf[off:])
		}
		off += size
		equal := x == want && (content == 0 || leaf[off+content-1] == value[content-1] && bytes.Equal(leaf[off:off+content], value))
		switch x & 3 {
		case denseBytes:
			off += int(x >> 2)
		case denseOutside:
			equal = bytes.Equal(t.mem.Bytes(binary.LittleEndian.Uint32(leaf[off:])), value)
			off += 4
		}
		if equal {
			dst = append(dst, uint8(i))
		}
	}
	return dst
}
