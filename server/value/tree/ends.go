package tree

import (
	"encoding/binary"
	"math/bits"
)

// The ends of a sequence, where queues work. Nearly always only the outermost leaf and the counts above it
// change, so these are reached in one descent and without a path.

// Push puts value before the first element of a sequence, or behind the last.
func (t *Tree) Push(first bool, value []byte) {
	if t.root != 0 && len(value) <= maxInlineValue {
		f := slot{bytes: value}
		header, content := f.denseHeader()
		size := uvarintLen(header) + content
		leaf, _ := t.edge(first, 1)
		if leaf.len() < maxDense && leaf.gap() >= size+slotSize {
			i, off := 0, nodeHeader
			if !first {
				i, off = leaf.len(), leaf.low()
			}
			b := leaf.denseOpenAt(i, off, size)
			copy(b[binary.PutUvarint(b, header):], value[:content])
			t.n++
			return
		}
		t.edge(first, -1)
	}
	t.InsertAt(endOf(first, t.Len()), value)
}

// Pop removes the first or the last element of a sequence that has one, once it was given to gone. It returns
// the element's length.
func (t *Tree) Pop(first bool, gone func(value []byte)) int {
	leaf, h := t.edge(first, -1)
	i, off := 0, nodeHeader
	if !first {
		i = leaf.len() - 1
		off = leaf.denseFind(i)
	}
	value := t.denseValue(leaf[off:])
	gone(value)
	if leaf.len() == 1 { // the leaf goes
		t.edge(first, 1)
		t.DeleteRange(endOf(first, t.Len()-1), 1)
		return len(value)
	}
	t.denseRemove(leaf, i, 1, off)
	t.n--
	if leaf.gap() >= loose {
		t.trim(h, loose)
	}
	return len(value)
}

// edge returns the first or the last leaf to be written, and adds delta to the counts above it.
func (t *Tree) edge(first bool, delta int) (leaf node, h uint32) {
	h = t.root
	for range t.height {
		inner := t.edit(h)
		l := inner.linkAt(endOf(first, inner.len()-1))
		l.add(delta)
		h = l.child()
	}
	return t.edit(h), h
}

// endOf is 0 for the first, else last.
func endOf(first bool, last int) int {
	if first {
		return 0
	}
	return last
}

func uvarintLen(x uint64) int { return (bits.Len64(x|1) + 6) / 7 }
