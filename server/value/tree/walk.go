package tree

import "encoding/binary"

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
