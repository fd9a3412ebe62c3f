package tree

import (
	"math"

	"github.com/cachedserver/cached/internal/prefetch"
)

// MaxPrefetch is how many keys one Prefetch looks for.
const MaxPrefetch = 16

// Prefetcher is a Memory that can begin to fetch the beginnings of chunks into the processor's caches.
type Prefetcher interface {
	Memory
	Prefetch(handles [MaxPrefetch]uint32, n int)
}

// Prefetch brings what look-ups of some keys will read into the processor's caches, and changes nothing. mem is the
// tree's memory. heads are the keys' first four bytes, as numbers, and should be evenly spread.
//
// A look-up waits for memory four times on a level: for the node's place, its header, its slots and the entry. Here
// each step is done for all keys before the next, so that their waits overlap.
func (t *Tree) Prefetch(mem Prefetcher, heads []uint32) {
	if t.height == 0 || t.sequence {
		return
	}
	var memory [MaxPrefetch]descent
	all := memory[:min(len(heads), MaxPrefetch)]
	var handles [MaxPrefetch]uint32
	root := t.node(t.root)
	for i := range all {
		all[i] = descent{node: root, want: target{head: heads[i], high: math.MaxUint32}}
	}
	for range t.height {
		for i := range all {
			all[i].chooseChild()
		}
		for i := range all {
			handles[i] = all[i].node.childAt(all[i].child)
		}
		mem.Prefetch(handles, len(all))
		for i := range all {
			all[i].enter(t.node(handles[i]))
		}
	}
	for i := range all {
		all[i].fetchEntry()
	}
}

// descent is a key on its way from the root to a leaf.
type descent struct {
	node  node
	child int
	want  target
}

// chooseChild goes by heads alone. Where that is wrong, the look-up waits as it would have.
func (d *descent) chooseChild() {
	n := d.node.len()
	i := d.node.firstHead(1, n, &d.want)
	if i > 1 {
		d.want.low = d.node.headAt(i - 1)
	}
	if i < n {
		d.want.high = d.node.headAt(i)
	}
	d.child = i - 1
	prefetch.Line(&d.node[d.node.slotted(d.child)])
}

// enter fetches the slot at which the search of a node begins.
func (d *descent) enter(p node) {
	d.node = p
	prefetch.Line(&p[nodeHeader+slotSize*d.want.guess(0, p.len())])
}

// fetchEntry fetches the leaf's entry that has the head, or else the place of a new one.
func (d *descent) fetchEntry() {
	n, at := d.node.len(), d.node.low()-1
	if i := d.node.firstHead(0, n, &d.want); i < n && d.node.headAt(i) == d.want.head {
		at = d.node.slotted(i)
	}
	prefetch.Line(&d.node[at])
}
