// Package tree is a counted B+tree that lives in chunks of somebody else's
// memory: the one large form of every collection.
//
// A hash, set, sorted set, list or stream that has outgrown its packed form is
// one or two of these trees: elements ordered by a byte key (or by position
// alone, when all keys are empty), every subtree's element count beside the
// pointer to it. So a look-up, an insertion, a rank, the element at a rank and
// an unbiased random pick each cost O(log n), and a range is a walk over
// neighbours.
//
// There is no Go pointer inside: a node is a chunk of at most MaxNode bytes,
// named by the uint32 handle that Memory gave it. The garbage collector never
// sees an element, compaction may move every chunk between two calls, and
// freeing a tree of a million elements can be done in steps (FreeStep).
//
// A node is a slotted page, after the row pages of databases (Gray and Reuter,
// "Transaction Processing", 1993, 14.3):
//
//	+-------+---+-----+-------+--------+---------------+ .... +---------------+
//	| level | 0 | n   | low   | dead   | n slots:      | free | entries       |
//	| u8    |   | u16 | u16   | u16    | u16 offset,   |      | low .. end    |
//	|       |   |     |       |        | u32 key head  |      |               |
//	+-------+---+-----+-------+--------+---------------+ .... +---------------+
//
//	slot offset   from the entry to the node's end
//	leaf entry    key value            each: uvarint(length<<1|outside) then the bytes,
//	inner entry   child count key      or, when outside, the u32 handle of a chunk with them
//
// A tree made by NewSequence has no keys: its elements are found by position, and
// its leaves have no slots either, but one element behind the other from the
// header up to low. That is as dense as Redis's listpack, and one element costs
// a byte or two beside its own:
//
//	sequence entry   uvarint(length<<2|0) bytes,  1 and the u32 handle of a chunk,
//	                 or uvarint(zigzag(n)<<2|2) for a canonical decimal integer n
//
// In an inner node, key i is a lower bound of child i's keys and above all keys
// of child i-1; key 0 is not looked at. Nodes grow in small steps, so that a
// tree of any size wastes little; a node that overflows at its edge is split at
// the edge, so that appending fills nodes to the brim.
//
// A Tree is not safe for concurrent use. Slices it returns end at the next
// change of the tree.
package tree

import "encoding/binary"

// Memory keeps chunks by handle. Handle 0 is never given out. Bytes of a chunk
// stay where they are until that chunk is resized or freed.
type Memory interface {
	// Alloc returns a new chunk of n bytes, whose content is undefined.
	Alloc(n int) uint32
	// Bytes returns the chunk's n bytes.
	Bytes(h uint32) []byte
	// Edit is Bytes for a caller that is about to write. A chunk may be written only after Alloc, Edit
	// or Resize, because that is when a snapshot copies it.
	Edit(h uint32) []byte
	// Resize makes the chunk n bytes long, keeping the first bytes and the handle.
	Resize(h uint32, n int) []byte
	// Free gives the chunk back.
	Free(h uint32)
}

// HeaderSize is the length in bytes of a tree's header (Append, Load).
const HeaderSize = 16

// Tree is an ordered sequence of (key, value) pairs. Make one with New or Load.
type Tree struct {
	mem      Memory
	root     uint32    // 0: empty
	height   int       // levels below the root; 0: the root is a leaf
	n        uint64    // elements = sum of the counts in the root
	sequence bool      // no keys, dense leaves
	digits   *[20]byte // where integers of a sequence are formatted; nil: in memory of their own
}

// New returns an empty tree that keeps its chunks in mem.
func New(mem Memory) Tree { return Tree{mem: mem} }

// NewSequence returns an empty tree without keys.
func NewSequence(mem Memory) Tree { return Tree{mem: mem, sequence: true} }

// Load returns the tree that Append wrote; header has HeaderSize bytes.
func Load(mem Memory, header []byte) (t Tree) {
	t.Load(mem, header)
	return t
}

// Load makes t the tree that Append wrote, without the cost of copying one.
func (t *Tree) Load(mem Memory, b []byte) {
	header := (*[HeaderSize]byte)(b)
	height := binary.LittleEndian.Uint32(header[4:])
	t.mem, t.root, t.n = mem, binary.LittleEndian.Uint32(header[:]), binary.LittleEndian.Uint64(header[8:])
	t.height, t.sequence = int(height&^sequenceBit), height&sequenceBit != 0
}

const sequenceBit = 1 << 31 // of the header's height

// Append appends the tree's header, by which Load finds it again.
func (t *Tree) Append(b []byte) []byte {
	b = append(b, make([]byte, HeaderSize)...)
	t.Store(b[len(b)-HeaderSize:])
	return b
}

// Store writes the tree's header over the first HeaderSize bytes of b.
func (t *Tree) Store(b []byte) {
	header, height := (*[HeaderSize]byte)(b), uint32(t.height)
	if t.sequence {
		height |= sequenceBit
	}
	binary.LittleEndian.PutUint32(header[:], t.root)
	binary.LittleEndian.PutUint32(header[4:], height)
	binary.LittleEndian.PutUint64(header[8:], t.n)
}

// Len returns the number of elements.
func (t *Tree) Len() int { return int(t.n) }

// Get returns the value at key, which must not be written.
func (t *Tree) Get(key []byte) ([]byte, bool) {
	var p path
	if !t.find(&p, key) {
		return nil, false
	}
	return t.keyed(&p), true
}

// Edit is Get for a value that will be overwritten in place. It returns nil if the key is absent.
func (t *Tree) Edit(key []byte) []byte {
	var p Place
	if !t.find(&p.path, key) {
		return nil
	}
	return t.EditFound(&p)
}

// EditAt is Edit for the element at position i. In a sequence, that element must not be an integer.
func (t *Tree) EditAt(i int) []byte {
	var p Place
	t.locate(&p.path, i)
	return t.EditFound(&p)
}

// EditFound is Edit for the element that Find or Locate has found since the tree was last changed.
func (t *Tree) EditFound(p *Place) []byte {
	leaf, i := t.editLeaf(&p.path) // even for an outside value, so that the edited leaves cover all changed elements
	e := leaf[leaf.off(i):]
	if !leaf.dense() {
		_, n := field(e)
		f, _ := field(e[n:])
		return t.editField(f)
	}
	if f := denseField(e); f.outside {
		return t.editField(f)
	}
	x, n := binary.Uvarint(e)
	return e[n : n+int(x>>2)]
}

// Put sets the value at key and tells whether the key was there.
func (t *Tree) Put(key, value []byte) (replaced bool) {
	var p path
	if t.find(&p, key) {
		t.replace(&p, value)
		return true
	}
	t.insert(&p, key, value)
	return false
}

// Place is where a key is in a tree, or would be: see Find.
type Place struct {
	path  path
	found bool
}

// Find returns the key's value as Get does, and sets p to its place, at which
// PutAt can then put another without a second search.
func (t *Tree) Find(p *Place, key []byte) ([]byte, bool) {
	if p.found = t.find(&p.path, key); !p.found {
		return nil, false
	}
	return t.keyed(&p.path), true
}

// PutAt sets the value at key, at the place that Find gave since the tree was last
// changed.
func (t *Tree) PutAt(p *Place, key, value []byte) {
	if p.found {
		t.replace(&p.path, value)
		return
	}
	t.insert(&p.path, key, value)
}

// PutJoinedAt is PutAt, in a tree with keys, of a value that comes in two parts. A long one is copied once only.
func (t *Tree) PutJoinedAt(p *Place, key, head, tail []byte) {
	n := len(head) + len(tail)
	if n <= maxInlineValue {
		var joined [128]byte
		t.PutAt(p, key, append(append(joined[:0], head...), tail...))
		return
	}
	h := t.mem.Alloc(n)
	b := t.mem.Bytes(h)
	copy(b[copy(b, head):], tail)
	value := slot{bytes: binary.LittleEndian.AppendUint32(nil, h), outside: true}
	if p.found {
		t.replaceField(&p.path, value)
		return
	}
	t.insertField(&p.path, key, value)
}

// DeleteAt removes the element at the place where Find or Locate has found it since the
// tree was last changed.
func (t *Tree) DeleteAt(p *Place) { t.remove(&p.path, 1) }

// Delete removes key and tells whether it was there.
func (t *Tree) Delete(key []byte) bool {
	var p path
	if !t.find(&p, key) {
		return false
	}
	t.remove(&p, 1)
	return true
}

// Rank returns how many keys are below key, and whether key is there.
func (t *Tree) Rank(key []byte) (int, bool) {
	var p path
	found := t.find(&p, key)
	return t.rank(&p), found
}

// Digits says where integers of a sequence are formatted when they are read; each
// ends with the next.
func (t *Tree) Digits(b *[20]byte) { t.digits = b }

// At returns the element at position i, 0 <= i < Len.
func (t *Tree) At(i int) (key, value []byte) {
	var p path
	t.locate(&p, i)
	return t.key(&p), t.value(&p)
}

// Locate is At of a tree with keys, and sets p to the element's place, at which DeleteAt can then delete
// it without a second search.
func (t *Tree) Locate(p *Place, i int) (key, value []byte) {
	t.locate(&p.path, i)
	p.found = true
	leaf, at := t.leaf(&p.path)
	return t.keyOf(leaf, at), t.valueOf(leaf, at)
}

// InsertAt puts value before position i, 0 <= i <= Len, in a sequence.
func (t *Tree) InsertAt(i int, value []byte) {
	var p path
	t.locate(&p, i)
	t.insert(&p, nil, value)
}

// SetAt replaces the value at position i, 0 <= i < Len.
func (t *Tree) SetAt(i int, value []byte) {
	var p path
	t.locate(&p, i)
	t.replace(&p, value)
}

// DeleteRange removes n elements from position i on; i+n <= Len.
func (t *Tree) DeleteRange(i, n int) {
	for n > 0 {
		var p path
		t.locate(&p, i)
		leaf, at := t.leaf(&p)
		k := min(n, leaf.len()-at)
		t.remove(&p, k)
		n -= k
	}
}

// FreeStep gives back at most about budget chunks and tells whether the tree is
// gone. Between steps the tree may only be freed further.
func (t *Tree) FreeStep(budget int) (done bool) {
	for t.root != 0 && budget > 0 {
		var p path
		t.locate(&p, max(int(t.n)-1, 0))
		leaf, _ := t.leaf(&p)
		left, freed := t.releaseTail(leaf, budget)
		k := leaf.len() - left
		t.n -= uint64(k)
		if left > 0 {
			leaf, _ = t.editLeaf(&p)
			leaf.cut(left, k)
			t.addCounts(&p, t.height, -k)
			return false
		}
		t.freeUp(&p, k)
		budget -= 1 + freed
	}
	return t.root == 0
}

// freeUp frees the path's leaf, which had n elements, and each node above that
// it leaves empty.
func (t *Tree) freeUp(p *path, n int) {
	for depth := t.height; depth > 0; depth-- {
		t.mem.Free(p.at[depth].node)
		up := p.at[depth-1]
		t.dropChild(up.node, int(up.index))
		if t.node(up.node).len() > 0 {
			t.addCounts(p, depth-1, -n)
			return
		}
	}
	t.mem.Free(t.root)
	t.root, t.height = 0, 0
}

// releaseTail frees what a leaf's last entries keep outside, up to most chunks or
// so, and returns how many entries are left and how many chunks it was.
func (t *Tree) releaseTail(leaf node, most int) (left, chunks int) {
	if leaf.dense() {
		if n := leaf.outsiders(); n == 0 {
			return 0, 0
		} else if n <= most {
			return 0, t.releaseRange(leaf, 0, leaf.len())
		}
	}
	for left = leaf.len(); left > 0 && chunks < most; left-- {
		if !leaf.dense() {
			if off := leaf.slotted(left - 1); leaf[off]&0x81 == 0 && leaf[off+1+int(leaf[off]>>1)]&1 == 0 {
				continue // both fields are inline
			}
		}
		chunks += t.releaseEntry(leaf, left-1)
	}
	return left, chunks
}

// releaseRange frees what entries [from, to) keep outside.
func (t *Tree) releaseRange(leaf node, from, to int) (chunks int) {
	if !leaf.dense() {
		for i := from; i < to; i++ {
			chunks += t.releaseEntry(leaf, i)
		}
		return chunks
	}
	for e := leaf[leaf.off(from):]; from < to; from++ { // off(i) would walk for each
		chunks += t.releaseField(denseField(e))
		e = e[denseSize(e):]
	}
	return chunks
}

func (t *Tree) releaseEntry(leaf node, i int) (chunks int) {
	e := leaf[leaf.off(i):]
	if leaf.dense() {
		return t.releaseField(denseField(e))
	}
	key, n := field(e)
	value, _ := field(e[n:])
	return t.releaseField(key) + t.releaseField(value)
}

func (t *Tree) releaseField(f slot) int {
	if !f.outside || f.borrowed {
		return 0
	}
	t.mem.Free(binary.LittleEndian.Uint32(f.bytes))
	return 1
}

func (t *Tree) node(h uint32) node { return node(t.mem.Bytes(h)) }

// edit is node for a caller that will write.
func (t *Tree) edit(h uint32) node { return node(t.mem.Edit(h)) }

// resolve returns the bytes that a field stands for.
func (t *Tree) resolve(f slot) []byte {
	if f.outside {
		return t.mem.Bytes(binary.LittleEndian.Uint32(f.bytes))
	}
	return f.bytes
}

// editField is resolve for a caller that will write. The node of an inline field must have been edited.
func (t *Tree) editField(f slot) []byte {
	if f.outside {
		return t.mem.Edit(binary.LittleEndian.Uint32(f.bytes))
	}
	return f.bytes
}

func (t *Tree) key(p *path) []byte { return t.keyOf(t.leaf(p)) }

func (t *Tree) keyOf(leaf node, i int) []byte {
	if leaf.dense() {
		return nil
	}
	off := leaf.slotted(i)
	if x := int(leaf[off]); x&0x81 == 0 { // inline, with a one-byte length
		end := off + 1 + x>>1
		return leaf[off+1 : end : end]
	}
	f, _ := field(leaf[off:])
	if f.borrowed {
		return t.joinBorrowed(leaf.headAt(i), f)
	}
	return t.resolve(f)
}

func (t *Tree) value(p *path) []byte {
	leaf, i := t.leaf(p)
	if leaf.dense() {
		return t.denseValue(leaf[leaf.off(i):])
	}
	return t.valueOf(leaf, i)
}

// keyed is the value of an element that has a key. It never lies in the Tree
// itself, which may therefore stay on the stack.
func (t *Tree) keyed(p *path) []byte {
	return t.valueOf(t.leaf(p))
}

func (t *Tree) valueOf(leaf node, i int) []byte {
	e := leaf[leaf.off(i):]
	_, n := field(e)
	f, _ := field(e[n:])
	return t.resolve(f)
}
