package value

import (
	"slices"
	"strconv"

	"github.com/cachedserver/cached/server/value/tree"
)

// listElement is what an element of a chunked list is charged beside its bytes:
// its header and its share of the leaf.
const listElement = 2

// List is a sequence of byte strings. It is Packed up to Limits.Node bytes, else
// Chunked: one tree without keys, so that every position is reached in O(log n).
type List struct {
	it  Item
	lim *Limits
	num [20]byte // digits of the element last returned
	tmp [96]byte // encoding of the element at hand
}

// NewList makes the item an empty list.
func NewList(it Item, lim *Limits) List {
	InitPacked(it)
	return List{it: it, lim: lim}
}

// OpenList opens the item's list.
func OpenList(it Item, lim *Limits) List { return List{it: it, lim: lim} }

// Open makes l the item's list, whatever it was before, without the cost of copying one.
func (l *List) Open(it Item, lim *Limits) { l.it, l.lim = it, lim }

func (l *List) chunked() bool { return l.it.Encoding() == Chunked }

// Len returns the number of elements.
func (l *List) Len() int {
	if !l.chunked() {
		return packed(l.it.Payload()).len()
	}
	t := openTree(l.it, 0)
	return t.Len()
}

// At returns element i, 0 <= i < Len; it ends at the next call.
func (l *List) At(i int) []byte {
	if !l.chunked() {
		p := packed(l.it.Payload())
		e, _ := next(p[p.at(i):])
		return e.bytes(&l.num)
	}
	t := l.tree()
	_, v := t.At(i)
	return v
}

// tree opens the tree of a chunked list.
func (l *List) tree() tree.Tree {
	t := openTree(l.it, 0)
	t.Digits(&l.num)
	return t
}

// Insert puts v before position i, 0 <= i <= Len. v is none of the list's own slices.
func (l *List) Insert(i int, v []byte) {
	if !l.chunked() && !l.fits(len(v)) {
		l.becomeTree()
	}
	if !l.chunked() {
		off := packed(l.it.Payload()).at(i)
		splice(l.it, off, off, appendElem(l.tmp[:0], v), 1)
		return
	}
	t := l.tree()
	t.InsertAt(i, v)
	saveCharged(l.it, &t, len(v)+listElement)
}

// Push puts v at the head or the tail and returns how many elements there are then.
func (l *List) Push(head bool, v []byte) (n int) {
	isPacked := !l.chunked()
	if isPacked && !l.fits(len(v)) {
		l.becomeTree()
	} else if isPacked {
		off := EmptyPacked
		if !head {
			off = len(l.it.Payload())
		}
		splice(l.it, off, off, appendElem(l.tmp[:0], v), 1)
		return packed(l.it.Payload()).len()
	}
	var t tree.Tree
	p := loadTree(l.it, &t)
	t.Push(head, v)
	saveChargedIn(l.it, p, &t, len(v)+listElement)
	return t.Len()
}

// Pop removes the element at the head or the tail, of a list that has one, once it
// was given to gone. It returns how many are left.
func (l *List) Pop(head bool, gone func(v []byte)) (left int) {
	if !l.chunked() {
		i, last := 0, l.Len()-1
		if !head {
			i = last
		}
		gone(l.At(i))
		l.Delete(i, 1)
		return last
	}
	var t tree.Tree
	p := loadTree(l.it, &t)
	t.Digits(&l.num)
	n := t.Pop(head, gone)
	saveChargedIn(l.it, p, &t, -n-listElement)
	return t.Len()
}

// fits tells whether the packed form may take one more element of n bytes.
func (l *List) fits(n int) bool {
	p := packed(l.it.Payload())
	return l.lim.listFits(p.len(), len(p)+n)
}

// listFits reports whether a packed list of count elements may take another and grow to size bytes.
func (lim *Limits) listFits(count, size int) bool {
	return count < min(lim.Entries, maxPacked) && size <= lim.Node
}

// Set replaces element i, 0 <= i < Len.
func (l *List) Set(i int, v []byte) {
	old := len(l.At(i))
	if !l.chunked() && len(v) > old && !l.fits(len(v)-old) {
		l.becomeTree()
	}
	if !l.chunked() {
		p := packed(l.it.Payload())
		off := p.at(i)
		e, _ := next(p[off:])
		splice(l.it, off, off+len(e), appendElem(l.tmp[:0], v), 0)
		return
	}
	t := l.tree()
	t.SetAt(i, v)
	saveCharged(l.it, &t, len(v)-old)
}

// Delete removes n elements from position i on; i+n <= Len.
func (l *List) Delete(i, n int) {
	if !l.chunked() {
		p := packed(l.it.Payload())
		off := p.at(i)
		splice(l.it, off, p.off(skip(p[off:], n)), nil, -n)
		return
	}
	bytes := l.bytes(i, n)
	t := l.tree()
	t.DeleteRange(i, n)
	saveCharged(l.it, &t, -bytes)
}

// bytes returns what n elements from i on are charged.
func (l *List) bytes(i, n int) int {
	if n == 1 {
		return len(l.At(i)) + listElement
	}
	sum, left := 0, n
	for v := range l.Ascend(i) {
		if left == 0 {
			break
		}
		sum += len(v) + listElement
		left--
	}
	return sum
}

// Ascend yields the elements from i on towards the tail; each ends with the next.
// The list must not change meanwhile.
func (l *List) Ascend(i int) func(yield func(v []byte) bool) {
	return func(yield func(v []byte) bool) {
		l.Walk(i, func(text []byte, n int64) bool {
			if text == nil {
				text = strconv.AppendInt(l.num[:0], n, 10)
			}
			return yield(text)
		})
	}
}

// Walk is like Ascend, but passes an element that is stored as an integer as n, with nil text.
func (l *List) Walk(i int, visit func(text []byte, n int64) bool) {
	if l.chunked() {
		t := openTree(l.it, 0)
		t.WalkSequence(i, visit)
		return
	}
	p := packed(l.it.Payload())
	for off := p.at(i); off < len(p); {
		x, from, end := p.header(off)
		var text []byte
		if x&1 == 0 {
			text = p[from:end:end]
		}
		if off = end; !visit(text, unzigzag(x>>1)) {
			return
		}
	}
}

// Descend yields the elements from i on towards the head.
func (l *List) Descend(i int) func(yield func(v []byte) bool) {
	return func(yield func(v []byte) bool) {
		if l.chunked() {
			t := l.tree()
			c := t.SeekAt(i)
			for ; c.Valid(); c.Prev() {
				if !yield(c.Value()) {
					return
				}
			}
			return
		}
		p := packed(l.it.Payload())
		p.descend(i, 1, func(off int) bool { return yield(elem(p[off:p.end(off)]).bytes(&l.num)) })
	}
}

// LastPositions yields the positions of the elements that equal v, from the tail to the head.
func (l *List) LastPositions(v []byte, yield func(i int) bool) {
	if l.chunked() {
		t := openTree(l.it, 0)
		t.LastPositions(v, yield)
		return
	}
	p := packed(l.it.Payload())
	if len(v) > max(len(p), len(l.num)) {
		return
	}
	e, matches := appendElem(l.tmp[:0], v), make([]uint16, 0, 32)
	for i, off := 0, packedHeader; off < len(p); i++ {
		end := p.end(off)
		if p[end-1] == e[len(e)-1] && string(p[off:end]) == string(e) {
			matches = append(matches, uint16(i))
		}
		off = end
	}
	for _, i := range slices.Backward(matches) {
		if !yield(int(i)) {
			return
		}
	}
}

func (l *List) becomeTree() {
	t := tree.NewSequence(l.it.Memory())
	bytes := 0
	for v := range l.Ascend(0) {
		t.InsertAt(t.Len(), v)
		bytes += len(v) + listElement
	}
	becomeChunked(l.it, 1)
	saveCharged(l.it, &t, bytes)
}
