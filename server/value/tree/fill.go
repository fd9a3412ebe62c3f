package tree

import "encoding/binary"

// Fill makes an empty sequence one of n values, leaf after leaf: a tenth of the work of n calls of
// InsertAt. value is asked for each in turn, and what it returns may end with the next.
func (t *Tree) Fill(n int, value func(i int) []byte) {
	var scratch [MaxNode]byte
	leaf := node(scratch[:])
	var level []entry
	off, held := nodeHeader, 0
	for i := range n {
		f := t.keep(value(i), maxInlineValue)
		header, content := f.denseHeader()
		size := uvarintLen(header) + content
		if off+size > MaxNode || held == maxDense {
			level = append(level, t.filled(leaf, off, held))
			off, held = nodeHeader, 0
		}
		copy(leaf[off+binary.PutUvarint(leaf[off:], header):], f.bytes[:content])
		off += size
		held++
	}
	level = append(level, t.filled(leaf, off, held))
	t.buildInner(level)
	t.n = uint64(n)
}

// filled makes a chunk of a leaf's bytes up to off.
func (t *Tree) filled(leaf node, off, held int) entry {
	h := t.mem.Alloc(roundUp(off))
	p := t.node(h)
	copy(p[nodeHeader:], leaf[nodeHeader:off])
	p.init(0, true)
	p.setLow(off)
	p.setLen(held)
	return entry{child: h, count: uint32(held)}
}
