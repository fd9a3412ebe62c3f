package tree

// Cut removes n elements from position i on, as DeleteRange does, but gives back only
// what it touches: whole subtrees leave with their headers appended to cut, to be
// freed by FreeStep when there is time. So it costs O(log n), whatever n is.
//
//	      root                    a: cut to its head
//	   /  |  |  \                 b, c: leave as they are
//	  a   b  c   d                d: cut to its tail
//	[...|.........|...]
func (t *Tree) Cut(i, n int, cut []byte) []byte {
	if n == 0 {
		return cut
	}
	if n == int(t.n) {
		cut = t.Append(cut)
		t.root, t.height, t.n = 0, 0, 0
		return cut
	}
	cut = t.cutBelow(t.root, t.height, i, n, cut)
	t.n -= uint64(n)
	t.mend(i)
	if i > 0 {
		t.mend(i - 1)
	}
	t.lowerRoot()
	return cut
}

// cutBelow is Cut below a node, which keeps some elements.
func (t *Tree) cutBelow(h uint32, level, i, n int, cut []byte) []byte {
	p := t.edit(h)
	if level == 0 {
		t.releaseRange(p, i, i+n)
		p.cut(i, n)
		return cut
	}
	c := 0
	for ; i >= int(p.countAt(c)); c++ {
		i -= int(p.countAt(c))
	}
	if i > 0 || n < int(p.countAt(c)) {
		k := min(n, int(p.countAt(c))-i)
		cut = t.cutChild(h, c, level, i, k, cut)
		c, n = c+1, n-k
	}
	first := c
	for p = t.node(h); n > 0 && n >= int(p.countAt(c)); c++ {
		k := p.countAt(c)
		whole := Tree{mem: t.mem, root: p.childAt(c), height: level - 1, n: uint64(k), sequence: t.sequence}
		cut = whole.Append(cut)
		t.releaseField(p.sepAt(c))
		n -= int(k)
	}
	p.cut(first, c-first)
	if n > 0 {
		cut = t.cutChild(h, first, level, 0, n, cut)
	}
	return cut
}

// cutChild is cutBelow child c of a node.
func (t *Tree) cutChild(h uint32, c, level, i, n int, cut []byte) []byte {
	cut = t.cutBelow(t.node(h).childAt(c), level-1, i, n, cut)
	p := t.node(h)
	p.setCount(c, p.countAt(c)-uint32(n))
	return cut
}

// mend merges or trims the nodes on the way to position i, which have lost entries.
func (t *Tree) mend(i int) {
	if i >= int(t.n) {
		return
	}
	var p path
	t.locate(&p, i)
	for depth := t.height; depth > 0; depth-- {
		t.shrink(&p, depth)
	}
}
