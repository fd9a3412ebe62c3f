package tree

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
)

// This file finds the path from the root to an element, by key or by position.

// maxHeight is never reached: an inner node has at least seven children once it
// was split, and seven to the sixteenth is above any memory.
const maxHeight = 16

// path is the way from the root to a leaf's entry.
type path struct {
	at [maxHeight]step
}

type step struct {
	node  uint32
	index int32
}

// leaf is the path's step in the leaf.
func (t *Tree) leaf(p *path) (leaf node, i int) {
	at := p.at[t.height]
	return t.node(at.node), int(at.index)
}

// editLeaf is leaf for a caller that will write.
func (t *Tree) editLeaf(p *path) (leaf node, i int) {
	at := p.at[t.height]
	return t.edit(at.node), int(at.index)
}

// find sets p to key's place: where it is, or where it would be inserted.
func (t *Tree) find(p *path, key []byte) (found bool) {
	if t.root == 0 {
		return false
	}
	h, want := t.root, target{key: key, head: headOf(key), high: math.MaxUint32}
	for level := range t.height {
		inner := t.node(h)
		i, equal := t.search(inner, 1, childField, &want)
		if !equal {
			i--
		}
		p.at[level] = step{h, int32(i)}
		h = inner.childAt(i)
	}
	leaf := t.node(h)
	i := 0
	if leaf.dense() {
		found = leaf.len() > 0 // without keys all are equal
	} else {
		i, found = t.search(leaf, 0, 0, &want)
	}
	p.at[t.height] = step{h, int32(i)}
	return found
}

// target is a key that is looked for, and what is known of its neighbours: the
// heads of the last entry met below it and of the first met above it. Keys in hash
// order are spread evenly between the two, those of a sorted set more or less.
type target struct {
	key       []byte
	head      uint32 // headOf(key)
	low, high uint32 // low <= head <= high
}

// guess is where among the entries [lo, hi) the head should be.
func (want *target) guess(lo, hi int) int {
	return lo + int(uint64(want.head-want.low)*uint64(hi-lo)/(uint64(want.high-want.low)+1))
}

// childField is where in an inner node's entry its key begins.
const childField = 8

// search returns the first entry of a node, from from on, whose key is not below
// that wanted, and whether it is that; at is where in an entry its key begins.
//
// It looks at heads, which lie side by side, and at the keys of those entries only
// that have the head wanted: entries lie all over the node, and each is likely to be
// a wait for memory. Against halving over the entries, finding one of a million keys
// takes half the time; it costs four bytes an entry.
func (t *Tree) search(p node, from, at int, want *target) (i int, found bool) {
	n := p.len()
	i = p.firstHead(from, n, want)
	if i > from {
		want.low = p.headAt(i - 1)
	}
	if i == n {
		return n, false
	}
	want.high = p.headAt(i)
	if want.high != want.head {
		return i, false
	}
	want.low = want.head
	hi := i + 1
	if hi < n && p.headAt(hi) == want.head {
		hi = p.lastHead(hi, n, want.head)
	}
	for i < hi {
		mid := int(uint(i+hi) >> 1)
		switch c := t.compare(p, p.slotted(mid)+at, want.key); {
		case c < 0:
			i = mid + 1
		case c > 0:
			hi = mid
		default:
			return mid, true
		}
	}
	if i < n {
		want.high = p.headAt(i)
	}
	return i, false
}

// near is how far from where a head should be it is looked for by going there.
const near = 16

// firstHead returns the first of the entries [lo, hi) whose head is not below that
// wanted, hi if there is none.
func (p node) firstHead(lo, hi int, want *target) int {
	i := want.guess(lo, hi)
	if i < hi && p.headAt(i) < want.head {
		lo = i + 1
		for end := min(lo+near, hi); lo < end; lo++ {
			if p.headAt(lo) >= want.head {
				return lo
			}
		}
	} else {
		hi = i
		for end := max(hi-near, lo); hi > end; hi-- {
			if p.headAt(hi-1) < want.head {
				return hi
			}
		}
	}
	return p.halve(lo, hi, func(head uint32) bool { return head < want.head })
}

// lastHead returns the first of the entries [lo, hi) whose head is above head.
func (p node) lastHead(lo, hi int, head uint32) int {
	if p.headAt(hi-1) == head { // in a stream's groups, most nodes have one head
		return hi
	}
	return p.halve(lo, hi, func(h uint32) bool { return h <= head })
}

// halve returns the first of the entries [lo, hi) whose head is not before.
func (p node) halve(lo, hi int, before func(head uint32) bool) int {
	for lo < hi {
		if mid := int(uint(lo+hi) >> 1); before(p.headAt(mid)) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// headOf is the first four bytes of a key as a number, zeros standing for those
// that it has not: nearly all comparisons are decided by them.
func headOf(key []byte) uint32 {
	if len(key) >= 4 {
		return binary.BigEndian.Uint32(key)
	}
	var h uint32
	for i, c := range key {
		h |= uint32(c) << (24 - 8*i)
	}
	return h
}

// compare compares the field at off of a node with a key that has the same head.
func (t *Tree) compare(p node, off int, key []byte) int {
	if x := p[off]; x&1 == 0 && x < 0x80 {
		own := p[off+1 : off+1+int(x>>1)]
		for len(own) >= 8 && len(key) >= 8 { // scores and times often have equal heads
			if a, b := binary.BigEndian.Uint64(own), binary.BigEndian.Uint64(key); a != b {
				return cmp.Compare(a, b)
			}
			if own, key = own[8:], key[8:]; len(key) > 24 {
				break
			}
		}
		return bytes.Compare(own, key)
	}
	f, _ := field(p[off:])
	if f.borrowed {
		return bytes.Compare(t.tailOf(f), key[min(headSize, len(key)):])
	}
	return bytes.Compare(t.resolve(f), key)
}

// locate sets p to position i; i == Len is the place behind the last element.
func (t *Tree) locate(p *path, i int) {
	if t.root == 0 {
		return
	}
	h := t.root
	rest, total := uint64(i), t.n
	for level := range t.height {
		inner := t.node(h)
		var c int
		c, rest, total = inner.pick(rest, total)
		p.at[level] = step{h, int32(c)}
		h = inner.childAt(c)
	}
	p.at[t.height] = step{h, int32(rest)}
}

// pick returns the child of an inner node, which has total elements, that holds
// position i, the position in that child, and how many elements the child has. It
// counts from the nearer end.
func (p node) pick(i, total uint64) (c int, rest, below uint64) {
	last := p.len() - 1
	if i < total/2 {
		for ; c < last; c++ {
			if below = uint64(p.countAt(c)); i < below {
				return c, i, below
			}
			i -= below
		}
		return c, i, uint64(p.countAt(c))
	}
	from := total // where child c begins
	for c = last; ; c-- {
		below = uint64(p.countAt(c))
		if from -= below; i >= from || c == 0 {
			return c, i - from, below
		}
	}
}

func (t *Tree) rank(p *path) int {
	if t.root == 0 {
		return 0
	}
	r := int(p.at[t.height].index)
	for level := range t.height {
		inner := t.node(p.at[level].node)
		for c := range p.at[level].index {
			r += int(inner.countAt(int(c)))
		}
	}
	return r
}
