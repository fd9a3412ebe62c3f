package tree

import "encoding/binary"

// entry is an entry on its way into a node: a leaf's (key, value), or an inner
// node's (key, child, count).
type entry struct {
	key, value   slot
	child, count uint32
	head         uint32 // headOf the key
	dense        bool   // a sequence's element: no key
}

func (e *entry) size(level int) int {
	if e.dense && level == 0 {
		return e.value.denseSize()
	}
	if level > 0 {
		return 8 + e.key.size()
	}
	return e.key.size() + e.value.size()
}

func (e *entry) write(b []byte, level int) {
	if e.dense && level == 0 {
		putDense(b, e.value)
		return
	}
	if level > 0 {
		binary.LittleEndian.PutUint32(b, e.child)
		binary.LittleEndian.PutUint32(b[4:], e.count)
		putField(b[8:], e.key)
		return
	}
	putField(b[putField(b, e.key):], e.value)
}

// keep returns the field for content, which goes outside when it is longer than inline.
func (t *Tree) keep(content []byte, inline int) slot {
	if len(content) <= inline {
		return slot{bytes: content}
	}
	h := t.mem.Alloc(len(content))
	copy(t.mem.Bytes(h), content)
	return slot{bytes: binary.LittleEndian.AppendUint32(nil, h), outside: true}
}

// insert puts (key, value) at p, the place that find or locate named.
func (t *Tree) insert(p *path, key, value []byte) {
	t.insertField(p, key, t.keep(value, maxInlineValue))
}

// insertField is insert of a value that is kept already.
func (t *Tree) insertField(p *path, key []byte, value slot) {
	t.insertEntry(p, &entry{key: t.keep(key, maxInlineKey), value: value, head: headOf(key), dense: t.sequence})
}

func (t *Tree) insertEntry(p *path, e *entry) {
	t.n++
	if t.root != 0 && !t.sequence { // as a rule the leaf has room
		leaf, i := t.editLeaf(p)
		if size := e.size(0); leaf.gap() >= size+slotSize {
			e.write(leaf.open(i, size, e.head), 0)
			t.addCounts(p, t.height, 1)
			return
		}
	}
	t.add(p, *e)
}

func (t *Tree) add(p *path, e entry) {
	if t.root == 0 {
		t.root = t.mem.Alloc(firstNode)
		t.node(t.root).init(0, t.sequence)
		p.at[0] = step{t.root, 0}
	}
	if right := t.addBelow(p, 0, e); right.child != 0 {
		t.growRoot(right)
	}
}

// growRoot makes a new root above the old one and its new right neighbour.
func (t *Tree) growRoot(right entry) {
	t.height++
	old := t.root
	t.root = t.mem.Alloc(firstNode)
	root := t.node(t.root)
	root.init(t.height, false)
	left := entry{child: old, count: t.node(old).total()}
	for i, e := range []entry{left, right} {
		size := e.size(t.height)
		root = t.fit(t.root, size+slotSize)
		e.write(root.open(i, size, e.head), t.height)
	}
}

// addBelow inserts e at the path's leaf and returns, when the node at depth was
// split for it, the entry of the new right neighbour.
func (t *Tree) addBelow(p *path, depth int, e entry) (right entry) {
	at := p.at[depth]
	if depth == t.height {
		return t.place(at.node, int(at.index), e)
	}
	below := t.addBelow(p, depth+1, e)
	inner := t.edit(at.node)
	i := int(at.index)
	inner.setCount(i, inner.countAt(i)+1-below.count)
	if below.child == 0 {
		return entry{}
	}
	return t.place(at.node, i+1, below)
}

// place writes e before entry i of the node, which is split if it is full.
func (t *Tree) place(h uint32, i int, e entry) (right entry) {
	level := t.node(h).level()
	size := e.size(level)
	if n := t.node(h); !n.dense() || n.len() < maxDense {
		if p := t.fit(h, size+slotSize); p != nil {
			e.write(p.open(i, size, e.head), level)
			return entry{}
		}
	}
	cut := t.node(h).splitPoint(i)
	rh, moved := t.splitOff(h, cut)
	into, other := h, rh
	if i > cut || (i == cut && i > 0 && moved <= MaxNode/2) {
		into, other, i = rh, h, i-cut
	}
	e.write(t.fit(into, size+slotSize).open(i, size, e.head), level)
	t.trim(other, growStep)
	right = entry{child: rh, count: t.node(rh).total()}
	right.key, right.head = t.bound(h, rh)
	return right
}

// splitOff moves the entries from cut on into a new node, and returns it and the
// bytes that moved.
func (t *Tree) splitOff(h uint32, cut int) (rh uint32, moved int) {
	moved = t.node(h).bytesOf(cut, t.node(h).len())
	rh = t.mem.Alloc(roundUp(nodeHeader + moved))
	left, right := t.edit(h), t.node(rh)
	right.init(left.level(), left.dense())
	right.take(left, cut, left.len())
	left.cut(cut, left.len()-cut)
	return rh, moved
}

// splitPoint returns where to cut a full node that gets an entry before i: at an
// edge when the entry goes there (appending fills nodes to the brim), else in
// the middle by bytes.
func (p node) splitPoint(i int) int {
	n := p.len()
	if i == 0 || i == n {
		return i
	}
	if p.dense() {
		return p.denseHalf()
	}
	half, sum := (len(p)-p.dead())/2, 0
	for cut := range n {
		if sum += slotSize + p.size(cut); sum >= half {
			return min(max(cut, 1), n-1)
		}
	}
	return n - 1
}

// bound returns the key for the new right neighbour of left in their parent:
// above all of left's keys and at or below right's. Between leaves it is the
// shortest such prefix of right's first key; from an inner node the first key
// moves up, since nobody looks at it there any more.
func (t *Tree) bound(left, right uint32) (key slot, head uint32) {
	l, r := t.node(left), t.node(right)
	if r.level() > 0 {
		key, head = r.sepAt(0), r.headAt(0)
		key.bytes = append([]byte(nil), key.bytes...)
		t.rekey(right, 0, slot{}, 0)
		return key, head
	}
	if t.sequence {
		return slot{}, 0
	}
	last, first := t.keyOf(l, l.len()-1), t.keyOf(r, 0)
	c := 0
	for c < len(last) && c < len(first) && last[c] == first[c] {
		c++
	}
	least := append([]byte(nil), first[:min(c+1, len(first))]...)
	return t.keep(least, maxInlineKey), headOf(least)
}

// rekey replaces the key of an inner node's entry. The old one is the caller's.
func (t *Tree) rekey(h uint32, i int, key slot, head uint32) {
	p := t.edit(h)
	e := entry{key: key, head: head, child: p.childAt(i), count: p.countAt(i)}
	p.cut(i, 1)
	level := p.level()
	size := e.size(level)
	e.write(t.fit(h, size+slotSize).open(i, size, head), level) // fit may move the node: p is gone
}

// replace sets the value of the element at p.
func (t *Tree) replace(p *path, value []byte) {
	leaf, i := t.leaf(p)
	if t.sequence {
		kept := t.keep(append([]byte(nil), value...), maxInlineValue)
		t.releaseEntry(leaf, i)
		t.swap(p, entry{value: kept, dense: true})
		return
	}
	_, n := field(leaf[leaf.off(i):])
	old, _ := field(leaf[leaf.off(i)+n:])
	if !old.outside && len(value) == len(old.bytes) {
		if string(value) != string(old.bytes) {
			t.editLeaf(p)
			copy(old.bytes, value)
		}
		return
	}
	if !old.outside && len(value) < len(old.bytes) && len(old.bytes) < 0x40 { // both lengths take one byte
		t.editLeaf(p)
		putField(leaf[leaf.off(i)+n:], slot{bytes: value})
		leaf.setDead(leaf.dead() + len(old.bytes) - len(value))
		return
	}
	var inline [maxInlineValue]byte // the value may lie in the leaf
	if len(value) <= maxInlineValue {
		value = inline[:copy(inline[:], value)]
	}
	t.replaceField(p, t.keep(value, maxInlineValue))
}

// replaceField is replace, in a tree with keys, by a value that is kept already.
func (t *Tree) replaceField(p *path, value slot) {
	leaf, i := t.leaf(p)
	key, n := field(leaf[leaf.off(i):])
	old, _ := field(leaf[leaf.off(i)+n:])
	var inline [maxInlineKey]byte // the key lies in the leaf, which changes
	key.bytes = inline[:copy(inline[:], key.bytes)]
	t.releaseField(old)
	t.swap(p, entry{key: key, value: value, head: leaf.headAt(i)})
}

// swap puts e in the place of the element at p, whose chunks are free.
func (t *Tree) swap(p *path, e entry) {
	leaf, i := t.editLeaf(p)
	leaf.cut(i, 1)
	t.addCounts(p, t.height, -1)
	t.add(p, e)
}

// addCounts adds delta to the counts on the path above the node at depth.
func (t *Tree) addCounts(p *path, depth, delta int) {
	for d := range depth {
		t.edit(p.at[d].node).linkAt(int(p.at[d].index)).add(delta)
	}
}

// remove takes k elements from p on out of its leaf, which has them.
func (t *Tree) remove(p *path, k int) {
	t.n -= uint64(k)
	t.addCounts(p, t.height, -k)
	depth := t.height
	switch leaf, i := t.leaf(p); {
	case depth > 0 && k == leaf.len(): // the leaf is freed unchanged, so that no snapshot needs to copy it
		t.releaseRange(leaf, 0, k)
		t.mem.Free(p.at[depth].node)
		depth--
		t.dropChild(p.at[depth].node, int(p.at[depth].index))
	case leaf.dense():
		t.editLeaf(p)
		t.denseRemove(leaf, i, k, leaf.denseFind(i))
	default:
		t.editLeaf(p)
		t.releaseRange(leaf, i, i+k)
		leaf.cut(i, k)
		if !leaf.sparse() && len(leaf)-leaf.live() < loose { // nothing to merge or trim
			return
		}
	}
	for ; depth > 0 && t.shrink(p, depth); depth-- {
	}
	t.lowerRoot()
}

// sparse reports whether a node is small enough to be merged with a neighbour.
func (p node) sparse() bool { return p.live() < MaxNode/4 }

// shrink frees, merges or trims the node at depth after it has lost entries, and
// tells whether its parent has lost one too.
func (t *Tree) shrink(p *path, depth int) bool {
	h, up := p.at[depth].node, p.at[depth-1]
	n := t.node(h)
	if n.len() == 0 {
		t.mem.Free(h)
		t.dropChild(up.node, int(up.index))
		return true
	}
	if n.sparse() {
		if i := int(up.index); i+1 < t.node(up.node).len() && t.merge(up.node, i) || i > 0 && t.merge(up.node, i-1) {
			return true
		}
	}
	t.trim(h, loose)
	return false
}

func (t *Tree) dropChild(parent uint32, i int) {
	p := t.edit(parent)
	t.releaseField(p.sepAt(i))
	p.cut(i, 1)
}

// merge moves child i+1 of parent into child i if both fit well into one node.
func (t *Tree) merge(parent uint32, i int) bool {
	up := t.node(parent)
	lh, rh := up.childAt(i), up.childAt(i+1)
	left, right, key, head := t.node(lh), t.node(rh), up.sepAt(i+1), up.headAt(i+1)
	need := right.live() - nodeHeader
	inner := right.level() > 0
	if inner {
		need += key.size() // the bound comes down as the key of right's first entry
	}
	if left.live()+need > MaxNode*3/4 || left.dense() && left.len()+right.len() > maxDense {
		return false
	}
	if inner {
		key.bytes = append([]byte(nil), key.bytes...)
		t.releaseField(right.sepAt(0))
		t.rekey(rh, 0, key, head)
	} else {
		t.releaseField(key)
	}
	left = t.fit(lh, need)
	right = t.node(rh)
	left.take(right, 0, right.len())
	t.mem.Free(rh)
	up = t.edit(parent)
	up.setCount(i, left.total())
	up.cut(i+1, 1)
	return true
}

// lowerRoot takes away roots that lead to one child, and an empty last leaf.
func (t *Tree) lowerRoot() {
	for t.root != 0 {
		root := t.node(t.root)
		if root.len() > 1 || (t.height == 0 && root.len() == 1) {
			return
		}
		old := t.root
		t.root = 0
		if t.height > 0 && root.len() == 1 {
			t.releaseField(root.sepAt(0))
			t.root = root.childAt(0)
			t.height--
		}
		t.mem.Free(old)
	}
	t.height = 0
}

// fit returns the node with a gap of at least need bytes, packed or grown as it
// takes; nil when a full-size node would not do.
func (t *Tree) fit(h uint32, need int) node {
	p := t.edit(h)
	if p.gap() >= need {
		return p
	}
	size := p.live() + need
	if size > MaxNode {
		return nil
	}
	return t.repack(h, max(len(p), min(roundUp(size+size/16), MaxNode)))
}

// trim gives back the room that a node does not use, if it is slack bytes or more.
func (t *Tree) trim(h uint32, slack int) {
	if p := t.node(h); len(p)-p.live() >= slack {
		t.repack(h, roundUp(p.live()))
	}
}

// loose is the slack that a node which loses entries may have: it may get others.
const loose = 512

// repack rewrites the node without holes in a chunk of size bytes.
func (t *Tree) repack(h uint32, size int) node {
	p := t.edit(h)
	switch {
	case p.dense():
		return t.mem.Resize(h, size)
	case p.dead() > 0:
		return t.closeHoles(h, p, size)
	case size < len(p):
		p.moveEntries(len(p), size)
		return t.mem.Resize(h, size)
	}
	grown := node(t.mem.Resize(h, size))
	grown.moveEntries(len(p), size)
	return grown
}

// closeHoles is repack of a node that has dead bytes.
func (t *Tree) closeHoles(h uint32, p node, size int) node {
	var scratch [MaxNode]byte
	old := node(scratch[:copy(scratch[:], p)])
	if size != len(p) {
		p = t.mem.Resize(h, size)
	}
	p.init(old.level(), old.dense())
	p.take(old, 0, old.len())
	return p
}

// roundUp returns the size of chunk for a node of n bytes.
func roundUp(n int) int { return min((n+growStep-1)/growStep*growStep, MaxNode) }
