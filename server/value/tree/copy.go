package tree

import "encoding/binary"

// Copy returns a copy of the tree with chunks of its own in mem: node by node, so
// that it costs little more than moving the bytes.
func (t *Tree) Copy(mem Memory) Tree {
	return t.Remap(mem, func(h uint32) uint32 {
		copied := mem.Alloc(len(t.mem.Bytes(h)))
		copy(mem.Bytes(copied), t.mem.Bytes(h))
		return copied
	})
}

// Remap returns the tree that consists of the chunks of mem for which place exchanges the tree's handles.
// place is called once per chunk, and must return a chunk with the same bytes.
func (t *Tree) Remap(mem Memory, place func(h uint32) uint32) Tree {
	c := Tree{mem: mem, height: t.height, n: t.n, sequence: t.sequence}
	if t.root != 0 {
		c.root = remapNode(mem, t.root, place)
	}
	return c
}

func remapNode(mem Memory, h uint32, place func(uint32) uint32) uint32 {
	placed := place(h)
	p := node(mem.Bytes(placed))
	if p.dense() {
		for off := nodeHeader; off < p.low(); off += denseSize(p[off:]) {
			remapOutside(denseField(p[off:]), place)
		}
		return placed
	}
	for i := range p.len() {
		e := p[p.off(i):]
		switch {
		case p.level() > 0:
			binary.LittleEndian.PutUint32(e, remapNode(mem, p.childAt(i), place))
			remapOutside(p.sepAt(i), place)
		default:
			key, n := field(e)
			value, _ := field(e[n:])
			remapOutside(key, place)
			remapOutside(value, place)
		}
	}
	return placed
}

// remapOutside exchanges the handle of a field that has a chunk of its own.
func remapOutside(f slot, place func(uint32) uint32) {
	if f.outside {
		binary.LittleEndian.PutUint32(f.bytes, place(binary.LittleEndian.Uint32(f.bytes)))
	}
}
