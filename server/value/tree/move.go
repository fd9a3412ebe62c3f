package tree

// Move replaces the key from, which has an empty value, by the absent key to of the same length.
// Within a leaf it reuses the entry, because a deletion leaves a hole that only repacking reclaims.
func (t *Tree) Move(from, to []byte) {
	var src, dst path
	t.find(&src, from)
	inside := t.findNear(&dst, &src, to)
	if !inside {
		t.find(&dst, to)
	}
	leaf, i := t.editLeaf(&src)
	target, j := t.leaf(&dst)
	sameLeaf := src.at[t.height].node == dst.at[t.height].node
	switch {
	case sameLeaf:
		key, _ := field(leaf[leaf.slotted(i):])
		copy(t.editField(key), to)
		leaf.moveSlot(i, j, headOf(to))
	case target.live()+leaf.size(i)+slotSize <= MaxNode: // no split, so src stays valid
		t.insert(&dst, to, nil)
		t.remove(&src, 1)
	default:
		t.remove(&src, 1)
		t.Put(to, nil)
	}
}

// findNear sets p to the place of an absent key if that lies inside the leaf of the entry at near.
// Most changes of a score are small, so the entry's own head is a close bound for the search.
func (t *Tree) findNear(p, near *path, key []byte) (inside bool) {
	leaf, i := t.leaf(near)
	want := target{key: key, head: headOf(key), low: leaf.headAt(0), high: leaf.headAt(leaf.len() - 1)}
	if want.head <= want.low || want.head >= want.high {
		return false
	}

	from := 0
	if own := leaf.headAt(i); own < want.head {
		from, want.low = i, own
	}
	j, _ := t.search(leaf, from, 0, &want)

	*p = *near
	p.at[t.height].index = int32(j)
	return true
}

// moveSlot moves entry i before entry j, and gives it a new head.
func (p node) moveSlot(i, j int, head uint32) {
	off, slots := p.slotted(i), p[nodeHeader:]
	if j > i {
		copy(slots[slotSize*i:], slots[slotSize*(i+1):slotSize*j])
		j--
	} else {
		copy(slots[slotSize*(j+1):], slots[slotSize*j:slotSize*i])
	}
	p.setSlot(j, off, head)
}
