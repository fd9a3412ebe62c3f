package store

import (
	"bytes"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/tree"
)

// snapshotTree is a collection in chunks at the mark. It is read in steps, and ends with its Record.
type snapshotTree struct {
	p       *snapshotView
	owner   uint32               // handle of the entry that has the chunks now; 0: none
	old     map[uint32]keptChunk // chunks as they were, of those that were written
	bytes   int64                // of old
	done    bool                 // end was called
	removed []*removedChunks     // what was deleted of the collection since the mark

	removedBytes int64 // of removed; 0 for a savepoint, whose deletions count as data until the commit
	large        bool  // removedBytes is too much for writes to wait until it has been read

	// A savepoint restores the collection in place, which needs these.
	added   map[uint32]struct{} // chunks that are newer than the mark
	freed   []uint32            // chunks that were freed since the mark; they stay allocated until the end
	others  []*snapshotTree     // the same collection in other snapshots
	written []uint32            // chunks that were copied since the last Compact
}

// keptChunk is a copy of a chunk, or a delta against the chunk's current bytes.
type keptChunk struct {
	bytes   []byte
	isDelta bool
}

// newTree begins to keep the chunks of an entry for the view.
func (p *snapshotView) newTree(handle uint32) *snapshotTree {
	c := &snapshotTree{p: p, owner: handle}
	for _, q := range p.s.snapshots {
		switch other := q.trees[handle]; {
		case other == nil || q.heap != p.heap:
		case p.sn.savepoint:
			c.others = append(c.others, other)
		case q.sn.savepoint:
			other.others = append(other.others, c)
		}
	}
	if p.trees == nil {
		p.trees = map[uint32]*snapshotTree{}
	}
	p.trees[handle] = c
	return c
}

// keep copies a chunk, unless it is newer than the mark or has been copied already.
func (c *snapshotTree) keep(handle uint32) {
	switch {
	case c.p.wants(handle):
		c.setOld(handle, keptChunk{bytes: bytes.Clone(c.p.s.chunks.Bytes(handle))})
	case c.old[handle].isDelta:
		c.setOld(handle, keptChunk{bytes: c.original(handle)})
	default:
		return
	}
	if c.p.sn.savepoint {
		if len(c.written) == 0 {
			c.p.writtenTrees = append(c.p.writtenTrees, c)
		}
		c.written = append(c.written, handle)
	}
}

// setOld records a kept chunk and accounts for its memory.
func (c *snapshotTree) setOld(handle uint32, k keptChunk) {
	if c.old == nil {
		c.old = map[uint32]keptChunk{}
	}
	n := int64(len(k.bytes)) + mapEntryHeap
	if before, ok := c.old[handle]; ok {
		n = int64(len(k.bytes) - len(before.bytes))
	}
	c.old[handle] = k
	c.bytes += n
	c.p.sn.charge(n, n)
}

// original returns a chunk as it was at the mark.
func (c *snapshotTree) original(handle uint32) []byte {
	k, kept := c.old[handle]
	if kept && !k.isDelta {
		return k.bytes
	}
	b := chunkOf(c.p.heap, c.p.s.ks.arena, handle)
	if kept {
		return delta(k.bytes).apply(b)
	}
	return b
}

// hadAtMark reports whether one of the collection's chunks existed at the mark.
func (c *snapshotTree) hadAtMark(handle uint32) bool {
	_, kept := c.old[handle]
	return kept || !c.p.marks.Has(handle)
}

// retain takes over a chunk instead of freeing it. Only its handle is needed if it has been copied.
func (c *snapshotTree) retain(handle uint32) {
	if k, kept := c.old[handle]; kept && !k.isDelta {
		c.p.s.chunks.Resize(handle, minResized)
	}
	c.freed = append(c.freed, handle)
}

// removedChunks are chunks that no key has any more, and that snapshots still read. The last frees them.
type removedChunks struct {
	payload  []byte
	trees    int  // that have it in removed
	restored bool // a rollback has given the chunks back to their collection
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
			c.setRemovedBytes(c.removedBytes + value.Charged(payload))
		}
	}
}

// setRemovedBytes updates removedBytes and the sums that include it. The stripe is locked.
func (c *snapshotTree) setRemovedBytes(bytes int64) {
	p := c.p
	if p.sn.watch == nil || bytes == c.removedBytes {
		return
	}

	if c.large {
		p.removedLarge -= c.removedBytes
	}
	p.removed += bytes - c.removedBytes
	c.removedBytes, c.large = bytes, bytes > reserve.BackupCopies.Of(p.s.ks.MaxMemory())
	if c.large {
		p.removedLarge += bytes
	}
	p.s.tellGarbage()
}

// discountRestored subtracts the chunks that a rollback has given back to the collection.
func (c *snapshotTree) discountRestored() {
	var bytes int64
	for _, r := range c.removed {
		if !r.restored {
			bytes += value.Charged(r.payload)
		}
	}
	c.setRemovedBytes(bytes)
}

// leaveChunksToSnapshots leaves the chunks of an entry that is going to the snapshots that want them.
func (s *stripe) leaveChunksToSnapshots(handle uint32, e entry) {
	if len(s.snapshots) == 0 || !s.inSnapshot(handle) {
		return
	}
	if e.chunked() { // a JSON document may have been packed since the mark
		payload := s.value(e)
		s.freeAfterSnapshots(handle, payload)
		clear(payload)
	}
	s.handOver(handle, 0)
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
		if r.trees--; r.trees == 0 && !r.restored && c.p.detached == nil { // a detached heap goes as a whole
			c.p.s.freeCollection(r.payload)
			c.p.s.tell()
		}
	}
	if len(c.freed) > 0 && c.p.detached == nil {
		for _, handle := range c.freed {
			c.p.s.chunks.Free(handle)
		}
		c.p.s.tell()
	}
	c.setRemovedBytes(0)
	c.p.sn.charge(-c.bytes, -c.bytes)
	*c = snapshotTree{p: c.p, done: true}
}

func (c *snapshotTree) ended() bool { return c.done }

var _, _ tree.Memory = (*snapshotGuard)(nil), (*snapshotMemory)(nil)

// snapshotGuard is an item as the memory of its own collection. It keeps each chunk for the snapshots
// before the chunk is written or freed.
type snapshotGuard Item

func (g *snapshotGuard) keep(handle uint32) {
	for _, p := range g.s.snapshots {
		if c := p.trees[g.handle]; c != nil {
			c.keep(handle)
		}
	}
}

func (g *snapshotGuard) Alloc(n int) uint32 {
	handle := g.s.chunks.Alloc(n)
	for _, p := range g.s.snapshots {
		if c := p.trees[g.handle]; c != nil && p.sn.savepoint {
			if c.added == nil {
				c.added = map[uint32]struct{}{}
			}
			c.added[handle] = struct{}{}
		}
	}
	return handle
}

func (g *snapshotGuard) Bytes(handle uint32) []byte { return g.s.chunks.Bytes(handle) }

func (g *snapshotGuard) Edit(handle uint32) []byte {
	g.keep(handle)
	return g.s.chunks.Bytes(handle)
}

func (g *snapshotGuard) Resize(handle uint32, n int) []byte {
	g.keep(handle)
	return g.s.chunks.Resize(handle, n)
}

func (g *snapshotGuard) Free(handle uint32) {
	var retainer *snapshotTree
	for _, p := range g.s.snapshots {
		switch c := p.trees[g.handle]; {
		case c == nil:
		case !p.sn.savepoint:
			c.keep(handle)
		case c.hadAtMark(handle):
			retainer = c
		default:
			delete(c.added, handle)
		}
	}
	if retainer == nil {
		g.s.chunks.Free(handle)
		return
	}
	retainer.retain(handle)
}

// snapshotMemory is the memory of a collection as it was.
type snapshotMemory snapshotTree

func (o *snapshotMemory) Bytes(handle uint32) []byte { return (*snapshotTree)(o).original(handle) }

func (*snapshotMemory) Alloc(int) uint32 { panic("internal error: cannot modify a snapshot") }

func (*snapshotMemory) Edit(uint32) []byte { panic("internal error: cannot modify a snapshot") }

func (*snapshotMemory) Resize(uint32, int) []byte { panic("internal error: cannot modify a snapshot") }

func (*snapshotMemory) Free(uint32) { panic("internal error: cannot modify a snapshot") }
