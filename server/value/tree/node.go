package tree

import "encoding/binary"

// MaxNode is the largest node in bytes: with a block header of 16 it fits a
// page of 4 KiB.
const MaxNode = 4096 - 16

const (
	nodeHeader = 8
	slotSize   = 6  // an entry's offset and its head
	growStep   = 32 // a node's chunk is a multiple; it grows by this and a sixteenth
	firstNode  = 64 // bytes of a new root

	// Longer fields live in a chunk of their own, so that at least five entries
	// fit into any node.
	maxInlineKey   = 256
	maxInlineValue = 512
)

// node is the bytes of one chunk; see the package comment for its layout.
type node []byte

func (p node) level() int    { return int(p[0]) }
func (p node) len() int      { return int(binary.LittleEndian.Uint16(p[2:4])) }
func (p node) low() int      { return int(binary.LittleEndian.Uint16(p[4:6])) }
func (p node) setLen(n int)  { binary.LittleEndian.PutUint16(p[2:4], uint16(n)) }
func (p node) setLow(n int)  { binary.LittleEndian.PutUint16(p[4:6], uint16(n)) }
func (p node) setDead(n int) { binary.LittleEndian.PutUint16(p[6:8], uint16(n)) }

func (p node) dead() int {
	if p.dense() {
		return 0
	}
	return int(binary.LittleEndian.Uint16(p[6:8]))
}

// dense tells whether the node is a sequence's leaf; low is then where the
// entries end, and there are no slots and no dead bytes.
func (p node) dense() bool { return p[1] != 0 }

// off returns where entry i begins.
func (p node) off(i int) int {
	if p.dense() {
		return p.denseOff(i)
	}
	return p.slotted(i)
}

// slotted returns where entry i of a node that is not dense begins. A slot counts from the node's end, so
// it stays as it is when the node is resized.
func (p node) slotted(i int) int {
	return len(p) - int(binary.LittleEndian.Uint16(p.slotAt(i)[:]))
}

func (p node) slotAt(i int) *[slotSize]byte {
	at := nodeHeader + slotSize*i
	return (*[slotSize]byte)(p[at : at+slotSize])
}

// headAt returns the head of entry i's key.
func (p node) headAt(i int) uint32 { return binary.LittleEndian.Uint32(p.slotAt(i)[2:]) }

func (p node) setSlot(i, off int, head uint32) {
	at := p.slotAt(i)
	binary.LittleEndian.PutUint16(at[:], uint16(len(p)-off))
	binary.LittleEndian.PutUint32(at[2:], head)
}

// gap is the free room between the slots and the entries.
func (p node) gap() int {
	if p.dense() {
		return len(p) - p.low()
	}
	return p.low() - nodeHeader - slotSize*p.len()
}

// live is how many bytes the node needs when it is packed.
func (p node) live() int { return len(p) - p.gap() - p.dead() }

func (p node) init(level int, dense bool) {
	p[0], p[1] = byte(level), 0
	p.setLen(0)
	p.setLow(len(p))
	p.setDead(0)
	if dense && level == 0 {
		p.setLow(nodeHeader)
		p.setHint(0, nodeHeader)
	}
}

// open makes room for an entry of size bytes before entry i, whose key has that
// head, and returns it. The gap must hold size+slotSize.
func (p node) open(i, size int, head uint32) []byte {
	if p.dense() {
		return p.denseOpen(i, size)
	}
	n, low := p.len(), p.low()-size
	at, end := nodeHeader+slotSize*i, nodeHeader+slotSize*n
	copy(p[at+slotSize:end+slotSize], p[at:end])
	p.setSlot(i, low, head)
	p.setLen(n + 1)
	p.setLow(low)
	return p[low : low+size]
}

// cut takes k entries from i on out of the node.
func (p node) cut(i, k int) {
	if p.dense() {
		p.denseCut(i, k)
		return
	}
	gone := 0
	for j := i; j < i+k; j++ {
		gone += p.size(j)
	}
	n := p.len()
	copy(p[nodeHeader+slotSize*i:], p[nodeHeader+slotSize*(i+k):nodeHeader+slotSize*n])
	p.setLen(n - k)
	p.setDead(p.dead() + gone)
}

// size returns the length of entry i in bytes.
func (p node) size(i int) int {
	if p.dense() {
		return denseSize(p[p.denseOff(i):])
	}
	at := p.slotted(i)
	if p.level() > 0 {
		return childField + p.fieldSize(at+childField)
	}
	key := p.fieldSize(at)
	return key + p.fieldSize(at+key)
}

// fieldSize returns the length of the field at off. It is cheaper than field, which a split would call for every
// entry. The length of an inline field takes at most two bytes.
func (p node) fieldSize(off int) int {
	switch x := int(p[off]); {
	case x&1 != 0:
		return 5
	case x < 0x80:
		return 1 + x>>1
	default:
		return 2 + (x&0x7f|int(p[off+1])<<7)>>1
	}
}

// take appends entries [from, to) of src.
func (p node) take(src node, from, to int) {
	if src.dense() {
		start, end := src.off(from), src.off(to)
		copy(p.denseOpen(p.len(), end-start), src[start:end])
		p.setLen(p.len() - 1 + to - from)
		return
	}
	n, low := p.len(), p.low()
	for i := from; i < to; i++ {
		off, size := src.slotted(i), src.size(i)
		low -= size
		copy(p[low:low+size], src[off:])
		p.setSlot(n, low, src.headAt(i))
		n++
	}
	p.setLen(n)
	p.setLow(low)
}

// moveEntries moves the entries of a node that is not dense from its old end to its new one.
func (p node) moveEntries(oldEnd, newEnd int) {
	low, shift := p.low(), newEnd-oldEnd
	copy(p[low+shift:], p[low:oldEnd])
	p.setLow(low + shift)
}

// bytesOf returns what entries [from, to) take, slots included.
func (p node) bytesOf(from, to int) int {
	if p.dense() {
		return p.off(to) - p.off(from)
	}
	n := 0
	for i := from; i < to; i++ {
		n += slotSize + p.size(i)
	}
	return n
}

// link is the beginning of an inner node's entry: a child, and how many elements are below it.
type link [childField]byte

func (l *link) child() uint32     { return binary.LittleEndian.Uint32(l[:]) }
func (l *link) count() uint32     { return binary.LittleEndian.Uint32(l[4:]) }
func (l *link) setCount(n uint32) { binary.LittleEndian.PutUint32(l[4:], n) }
func (l *link) add(delta int)     { l.setCount(l.count() + uint32(delta)) }

func (p node) linkAt(i int) *link {
	at := p.slotted(i)
	return (*link)(p[at : at+childField])
}

func (p node) childAt(i int) uint32     { return p.linkAt(i).child() }
func (p node) countAt(i int) uint32     { return p.linkAt(i).count() }
func (p node) setCount(i int, n uint32) { p.linkAt(i).setCount(n) }

// sepAt returns the lower bound of child i.
func (p node) sepAt(i int) slot {
	f, _ := field(p[p.off(i)+8:])
	return f
}

// total returns the number of elements at and below the node.
func (p node) total() uint32 {
	if p.level() == 0 {
		return uint32(p.len())
	}
	var n uint32
	for i := range p.len() {
		n += p.countAt(i)
	}
	return n
}

// slot is a field as it stands in an entry: bytes, or the handle of a chunk that has them.
type slot struct {
	bytes   []byte
	outside bool
	// borrowed means that the chunk belongs to a key of another tree; see borrow.go.
	borrowed bool
}

// The first bytes of the fields that are outside.
const (
	outsideField  = 1
	borrowedField = 3
)

// field reads the field at the head of b and returns its length in b.
func field(b []byte) (slot, int) {
	if x := b[0]; x < 0x80 { // one-byte length: nearly always
		if x&1 == 0 {
			end := 1 + int(x>>1)
			return slot{bytes: b[1:end:end]}, end
		}
		return slot{b[1:5:5], true, x == borrowedField}, 5
	}
	x, n := binary.Uvarint(b)
	end := n + int(x>>1)
	return slot{bytes: b[n:end:end]}, end
}

// size returns the field's length in an entry.
func (f slot) size() int {
	switch n := len(f.bytes); {
	case f.outside:
		return 5 // the length byte says no more than "outside"
	case n < 0x40:
		return 1 + n
	default:
		return 2 + n
	}
}

// putField writes a field and returns its length.
func putField(b []byte, f slot) int {
	if f.outside {
		if b[0] = outsideField; f.borrowed {
			b[0] = borrowedField
		}
		copy(b[1:5], f.bytes)
		return 5
	}
	n := binary.PutUvarint(b, uint64(len(f.bytes))<<1)
	return n + copy(b[n:], f.bytes)
}
