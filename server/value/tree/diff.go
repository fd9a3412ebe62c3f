package tree

import "bytes"

// Edit is one step from an old version of a tree to a new one.
type Edit struct {
	At         int  // the position after all earlier edits
	Delete     bool // removes the element at At; otherwise Key and Value are inserted there
	Key, Value []byte
}

// IsSequence reports whether the tree has no keys.
func (t *Tree) IsSequence() bool { return t.sequence }

// Diff yields the edits that turn old, an earlier version of the tree, into t. changed must report every leaf of t
// that is new or has different elements. Only those leaves and the inner nodes are read. Diff returns false if
// yield does, or if the trees are unrelated.
func (t *Tree) Diff(old *Tree, changed func(h uint32) bool, yield func(Edit) bool) bool {
	var before []leafRef
	old.eachLeaf(func(l leafRef) bool {
		before = append(before, l)
		return true
	})
	var was, is span // the elements since the last leaf that both trees have
	complete := t.eachLeaf(func(l leafRef) bool {
		if changed(l.handle) {
			is.to += int(l.count)
			return true
		}
		for ; len(before) > 0 && before[0] != l; before = before[1:] {
			was.to += int(before[0].count)
		}
		if len(before) == 0 || !t.diffSpans(old, was, is, yield) {
			return false
		}
		before, was, is = before[1:], was.after(l), is.after(l)
		return true
	})
	was.to = old.Len()
	return complete && t.diffSpans(old, was, is, yield)
}

// leafRef is a leaf and the number of its elements.
type leafRef struct{ handle, count uint32 }

// span is the positions [from, to).
type span struct{ from, to int }

func (s span) len() int { return s.to - s.from }

// after returns the empty span behind the leaf that follows s.
func (s span) after(l leafRef) span { return span{s.to + int(l.count), s.to + int(l.count)} }

// eachLeaf visits the leaves in order without reading them. It returns false if visit does.
func (t *Tree) eachLeaf(visit func(leafRef) bool) bool {
	return t.root == 0 || t.leavesBelow(leafRef{t.root, uint32(t.n)}, t.height, visit)
}

func (t *Tree) leavesBelow(top leafRef, level int, visit func(leafRef) bool) bool {
	if level == 0 {
		return visit(top)
	}
	p := t.node(top.handle)
	for i := range p.len() {
		if !t.leavesBelow(leafRef{p.childAt(i), p.countAt(i)}, level-1, visit) {
			return false
		}
	}
	return true
}

// diffSpans yields the edits that turn the elements was of old into the elements is of t. Where two sequences
// differ, it takes an element from the longer one. That is minimal unless they have edits of several kinds.
func (t *Tree) diffSpans(old *Tree, was, is span, yield func(Edit) bool) bool {
	if was.len() == 0 && is.len() == 0 {
		return true
	}
	var a, b Cursor
	if was.len() > 0 {
		a = old.SeekAt(was.from)
	}
	if is.len() > 0 {
		b = t.SeekAt(is.from)
	}
	for was.len() > 0 || is.len() > 0 {
		order, equal := is.len()-was.len(), false
		if was.len() > 0 && is.len() > 0 {
			if !t.sequence {
				order = bytes.Compare(a.Key(), b.Key())
			}
			equal = (t.sequence || order == 0) && bytes.Equal(a.Value(), b.Value())
		}
		if equal || order <= 0 {
			if !equal && !yield(Edit{At: is.from, Delete: true}) {
				return false
			}
			a.Next()
			was.from++
		}
		if equal || order >= 0 {
			if !equal && !yield(Edit{At: is.from, Key: b.Key(), Value: b.Value()}) {
				return false
			}
			b.Next()
			is.from++
		}
	}
	return true
}
