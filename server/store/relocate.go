package store

import (
	"slices"

	"github.com/cachedserver/cached/server/value"
)

// relocate moves the chunks of a payload to another stripe, and rewrites the payload. No snapshot may want them.
//
// Runs, and pages that hold nothing else, change their owner without a copy. Only a chunk that shares its page with
// another key is copied. The table of handles takes 8 bytes per chunk.
func (s *stripe) relocate(payload []byte, to *stripe) {
	var moves []uint64 // page<<32 | handle; later handle<<32 | new handle
	value.Remap(payload, &s.chunks, func(h uint32) uint32 {
		moves = append(moves, uint64(s.heap.PageOf(h))<<32|uint64(h))
		return h
	})
	slices.Sort(moves)
	var handles []uint32
	for rest := moves; len(rest) > 0; rest = rest[len(handles):] {
		for handles = handles[:0]; len(handles) < len(rest) && rest[len(handles)]>>32 == rest[0]>>32; {
			handles = append(handles, uint32(rest[len(handles)]))
		}
		s.moveChunks(handles, to)
		for i, moved := range handles {
			rest[i] = rest[i]<<32 | uint64(moved)
		}
	}
	slices.Sort(moves)
	value.Remap(payload, &to.chunks, func(h uint32) uint32 {
		i, _ := slices.BinarySearch(moves, uint64(h)<<32)
		return uint32(moves[i])
	})
}

// moveChunks moves chunks of one page to another stripe, and replaces their handles.
func (s *stripe) moveChunks(handles []uint32, to *stripe) {
	for _, h := range handles {
		if b := s.heap.Bytes(h); b[0]&chunkRun != 0 {
			held := int64(s.ks.arena.Pages(desc(b[1:]).length()) * s.ks.arena.PageSize())
			s.large, to.large = s.large-held, to.large+held
		}
	}
	if s.heap.GivePage(handles, to.heap) {
		return
	}
	for i, h := range handles {
		handles[i] = s.copyBlock(h, to)
		s.heap.Free(h)
	}
}

// copyBlock copies a chunk's block to another stripe. If the chunk is in a run, the copy refers to the same run.
func (s *stripe) copyBlock(handle uint32, to *stripe) (copied uint32) {
	b := s.heap.Bytes(handle)
	if b[0]&chunkRun == 0 {
		content := s.chunks.Bytes(handle)
		copied = to.chunks.Alloc(len(content))
		copy(to.chunks.Bytes(copied), content)
		return copied
	}
	copied = to.chunks.Alloc(descLen)
	copy(to.heap.Bytes(copied), b[:1+descLen])
	to.heap.MarkRun(copied, true)
	return copied
}
