package tree

// Fill makes an empty sequence one of n values, leaf after leaf: a tenth of the work of n calls of
// InsertAt. value is asked for each in turn, and what it returns may end with the next.
func (t *Tree) Fill(n int, value func(i int) []byte) {
	var scratch [MaxNode]byte
	leaf := node(scratch[:])
	var level []entry
	off, held := nodeHeader, 0
	for i := range n {
		e := entry{value: t.keep(value(i), maxInlineValue), dense: true}
		size := e.size(0)
		if off+size > MaxNode || held == maxDense {
			level = append(level, t.filled(leaf, off, held))
			off, held = nodeHeader, 0
		}
		e.write(leaf[off:], 0)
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
