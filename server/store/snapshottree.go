package store

import (
	"bytes"

	"github.com/cachedserver/cached/server/value/tree"
)

// snapshotTree is a collection in chunks at the mark. It is read in steps, and ends with its Record.
type snapshotTree struct {
	p       *snapshotView
	owner   uint32            // handle of the entry that has the chunks now; 0: none
	old     map[uint32][]byte // chunks as they were, of those that were touched
	bytes   int64             // of old
	removed []*removedChunks  // what was deleted of the collection since the mark
}

// removedChunks are chunks that no key has any more, and that snapshots still read. The last frees them.
type removedChunks struct {
	payload []byte
	trees   int // that have it in removed
}

// inSnapshot tells whether a snapshot wants the chunks of an entry.
func (s *stripe) inSnapshot(handle uint32) bool {
	for _, p := range s.snapshots {
		if p.trees[handle] != nil {
			return true
		}
	}
	return false
}

// freeAfterSnapshots has chunks of an entry that is inSnapshot freed when they are read.
func (s *stripe) freeAfterSnapshots(handle uint32, payload []byte) {
	r := &removedChunks{payload: bytes.Clone(payload)}
	for _, p := range s.snapshots {
		if c := p.trees[handle]; c != nil {
			c.removed = append(c.removed, r)
			r.trees++
		}
	}
}

// leaveChunksToSnapshots leaves the chunks of an entry that is going to the snapshots that want them.
func (s *stripe) leaveChunksToSnapshots(handle uint32, e entry) {
	if len(s.snapshots) == 0 || !e.chunked() || !s.inSnapshot(handle) {
		return
	}
	payload := s.value(e)
	s.freeAfterSnapshots(handle, payload)
	s.handOver(handle, 0)
	clear(payload)
}

// handOver tells that an entry's chunks belong to another now; 0: to none.
func (s *stripe) handOver(from, to uint32) {
	for _, p := range s.snapshots {
		c := p.trees[from]
		if c == nil {
			continue
		}
		delete(p.trees, from)
		if c.owner = to; to != 0 {
			p.trees[to] = c
		}
	}
}

// end tells that the collection was read. The stripe is locked.
func (c *snapshotTree) end() {
	delete(c.p.trees, c.owner)
	for _, r := range c.removed {
		if r.trees--; r.trees == 0 && c.p.detached == nil { // a detached heap goes as a whole
			c.p.s.freeCollection(r.payload)
			c.p.s.tell()
		}
	}
	c.p.sn.charge(-c.bytes, -c.bytes)
	c.owner, c.old, c.bytes, c.removed = 0, nil, 0, nil
}

var _, _ tree.Memory = (*snapshotGuard)(nil), (*snapshotMemory)(nil)

// snapshotGuard is an item as the memory of its own collection: chunks are kept for the
// snapshots before they may change. That is each that a writer looks at, since it
// may change what it gets.
type snapshotGuard Item

func (g *snapshotGuard) keep(handle uint32) {
	for _, p := range g.s.snapshots {
		if p.marks.Has(handle) {
			continue
		}
		if c := p.trees[g.handle]; c != nil && p.wants(handle) {
			b := bytes.Clone(g.s.chunks.Bytes(handle))
			c.old[handle] = b
			c.bytes += int64(len(b))
			p.sn.charge(int64(len(b)), int64(len(b)))
		}
	}
}

func (g *snapshotGuard) Alloc(n int) uint32 { return g.s.chunks.Alloc(n) }

func (g *snapshotGuard) Bytes(handle uint32) []byte {
	g.keep(handle)
	return g.s.chunks.Bytes(handle)
}

func (g *snapshotGuard) Resize(handle uint32, n int) []byte {
	g.keep(handle)
	return g.s.chunks.Resize(handle, n)
}

func (g *snapshotGuard) Free(handle uint32) {
	g.keep(handle)
	g.s.chunks.Free(handle)
}

// snapshotMemory is the memory of a collection as it was.
type snapshotMemory snapshotTree

func (o *snapshotMemory) Bytes(handle uint32) []byte {
	if b, ok := o.old[handle]; ok {
		return b
	}
	return chunkOf(o.p.heap, o.p.s.ks.arena, handle)
}

func (*snapshotMemory) Alloc(int) uint32 { panic("internal error: cannot modify a snapshot") }

func (*snapshotMemory) Resize(uint32, int) []byte { panic("internal error: cannot modify a snapshot") }

func (*snapshotMemory) Free(uint32) { panic("internal error: cannot modify a snapshot") }
