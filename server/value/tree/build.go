package tree

// Builder fills an empty keyed tree from ascending keys. It writes each leaf once and never searches.
type Builder struct {
	tree   *Tree
	leaf   [MaxNode]byte
	leaves []entry
}

// Begin starts to build t, which must not be used until Finish.
func (b *Builder) Begin(t *Tree) {
	b.tree, b.leaves = t, b.leaves[:0]
	node(b.leaf[:]).init(0, false)
}

// Add appends a copy of an element. Its key must be greater than all earlier keys.
func (b *Builder) Add(key, value []byte) {
	if len(key)|len(value) >= 0x40 { // a length needs more than one byte
		b.addEntry(entry{key: b.tree.keep(key, maxInlineKey), value: b.tree.keep(value, maxInlineValue), head: headOf(key)})
		return
	}
	e := b.open(2+len(key)+len(value), headOf(key))
	e[0], e[1+len(key)] = byte(len(key)<<1), byte(len(value)<<1)
	copy(e[1:], key)
	if len(value) > 0 {
		copy(e[2+len(key):], value)
	}
}

func (b *Builder) addEntry(e entry) { e.write(b.open(e.size(0), e.head), 0) }

// open appends an entry of size bytes for the caller to write.
func (b *Builder) open(size int, head uint32) []byte {
	leaf := node(b.leaf[:])
	if leaf.gap() < size+slotSize {
		b.flush()
	}
	n, low := leaf.len(), leaf.low()-size
	leaf.setSlot(n, low, head)
	leaf.setLen(n + 1)
	leaf.setLow(low)
	b.tree.n++
	return leaf[low:]
}

// flush moves the current leaf into a chunk.
func (b *Builder) flush() {
	t, leaf := b.tree, node(b.leaf[:])
	size := roundUp(leaf.live())
	leaf.moveEntries(MaxNode, size)
	e := entry{child: t.mem.Alloc(size), count: uint32(leaf.len())}
	copy(t.node(e.child), leaf)
	if n := len(b.leaves); n > 0 {
		e.key, e.head = t.bound(b.leaves[n-1].child, e.child)
	}
	b.leaves = append(b.leaves, e)
	leaf.init(0, false)
}

// Finish writes the last leaf and the inner nodes.
func (b *Builder) Finish() {
	if b.tree.n > 0 {
		b.flush()
		b.tree.buildInner(b.leaves)
	}
}

// buildInner builds all levels above the given leaves, and sets the root.
func (t *Tree) buildInner(level []entry) {
	for len(level) > 1 {
		t.height++
		var parents []entry
		for len(level) > 0 {
			parent, n := t.buildParent(level)
			parents, level = append(parents, parent), level[n:]
		}
		level = parents
	}
	t.root = level[0].child
}

// buildParent creates an inner node for the first n children, where n is as many as fit.
func (t *Tree) buildParent(children []entry) (parent entry, n int) {
	parent.key, parent.head = children[0].key, children[0].head // the first bound moves up
	children[0].key, children[0].head = slot{}, 0
	size := nodeHeader
	for ; n < len(children) && size+slotSize+children[n].size(t.height) <= MaxNode; n++ {
		size += slotSize + children[n].size(t.height)
	}
	parent.child = t.mem.Alloc(roundUp(size))
	p := t.node(parent.child)
	p.init(t.height, false)
	for i, e := range children[:n] {
		e.write(p.open(i, e.size(t.height), e.head), t.height)
	}
	parent.count = p.total()
	return parent, n
}
