package value

import "github.com/cachedserver/cached/server/value/tree"

// prefetchFrom is how many elements a collection must have for PrefetchElements to do anything: fewer
// are in the processor's caches anyway.
const prefetchFrom = 1 << 14

// PrefetchElements is tree.Prefetch of some fields of a hash, or members of a set or sorted set, whose payload is Chunked.
func PrefetchElements(mem tree.Prefetcher, payload []byte, elements [][]byte) {
	t := tree.Load(mem, payload[ChunkHeader:])
	if t.Len() < prefetchFrom {
		return
	}
	var heads [tree.MaxPrefetch]uint32
	n := min(len(elements), len(heads))
	for i := range n {
		heads[i] = hashOf(elements[i])
	}
	t.Prefetch(mem, heads[:n])
}
