package tree

import "encoding/binary"

// Remapper moves trees to other chunks. A tree that borrows keys must be remapped before their lender, and by the
// same Remapper.
type Remapper struct {
	To Memory
	// Place is called once per chunk, and must return a chunk of To with the same bytes.
	Place func(h uint32) uint32

	borrowed map[uint32]uint32 // the results of Place for the chunks of borrowed keys
}

// Copier returns a Remapper that copies trees node by node, which costs little more than moving their bytes.
func Copier(to, from Memory) *Remapper {
	return &Remapper{To: to, Place: func(h uint32) uint32 {
		copied := to.Alloc(len(from.Bytes(h)))
		copy(to.Bytes(copied), from.Bytes(h))
		return copied
	}}
}

// Remap returns the tree that consists of the chunks for which Place exchanges the handles of t.
func (r *Remapper) Remap(t *Tree) Tree {
	c := Tree{mem: r.To, height: t.height, n: t.n, sequence: t.sequence}
	if t.root != 0 {
		c.root = r.node(t.root)
	}
	return c
}

func (r *Remapper) node(h uint32) uint32 {
	placed := r.Place(h)
	p := node(r.To.Bytes(placed))
	if p.dense() {
		for off := nodeHeader; off < p.low(); off += denseSize(p[off:]) {
			r.field(denseField(p[off:]))
		}
		return placed
	}
	for i := range p.len() {
		e := p[p.off(i):]
		switch {
		case p.level() > 0:
			binary.LittleEndian.PutUint32(e, r.node(p.childAt(i)))
			r.field(p.sepAt(i))
		default:
			key, n := field(e)
			value, _ := field(e[n:])
			r.field(key)
			r.field(value)
		}
	}
	return placed
}

// field exchanges the handle of a field whose bytes are outside its node.
func (r *Remapper) field(f slot) {
	if f.outside {
		binary.LittleEndian.PutUint32(f.bytes, r.chunk(binary.LittleEndian.Uint32(f.bytes), f.borrowed))
	}
}

func (r *Remapper) chunk(h uint32, borrowed bool) uint32 {
	if placed, ok := r.borrowed[h]; ok {
		return placed
	}
	placed := r.Place(h)
	if borrowed {
		if r.borrowed == nil {
			r.borrowed = map[uint32]uint32{}
		}
		r.borrowed[h] = placed
	}
	return placed
}
