package tree

// Move replaces the key from, which has an empty value, by the absent key to of the same length.
// Within a leaf it reuses the entry, because a deletion leaves a hole that only repacking reclaims.
func (t *Tree) Move(from, to []byte) {
	var src path
	t.find(&src, from)
	leaf, i := t.editLeaf(&src)
	j, sameLeaf := t.findNear(leaf, i, to)
	if !sameLeaf {
		var dst path
		t.find(&dst, to)
		if src.at[t.height].node != dst.at[t.height].node {
			t.moveBetweenLeaves(&src, &dst, leaf.size(i), to)
			return
		}
		j = int(dst.at[t.height].index)
	}
	key, _ := field(leaf[leaf.slotted(i):])
	copy(t.editField(key), to)
	leaf.moveSlot(i, j, headOf(to))
}

// moveBetweenLeaves replaces the entry at src, which has size bytes, by a key at dst.
func (t *Tree) moveBetweenLeaves(src, dst *path, size int, key []byte) {
	if target, _ := t.leaf(dst); target.live()+size+slotSize <= MaxNode { // no split, so src stays valid
		t.insert(dst, key, nil)
		t.remove(src, 1)
		return
	}
	t.remove(src, 1)
	t.Put(key, nil)
}

// findNear returns the place of an absent key if that lies inside the leaf.
// Most changes of a score are small, so the head of entry i is a close bound for the search.
func (t *Tree) findNear(leaf node, i int, key []byte) (j int, inside bool) {
	want := target{key: key, head: headOf(key), low: leaf.headAt(0), high: leaf.headAt(leaf.len() - 1)}
	if want.head <= want.low || want.head >= want.high {
		return 0, false
	}

	from := 0
	if own := leaf.headAt(i); own < want.head {
		from, want.low = i, own
	}
	j, _ = t.search(leaf, from, 0, &want)
	return j, true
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
