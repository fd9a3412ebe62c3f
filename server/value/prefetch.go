package value

import "github.com/cachedserver/cached/server/value/tree"

// prefetchFrom is how many bytes a collection must have for PrefetchElements to do anything. A smaller one that is
// in use is in the processor's caches, and a second descent costs more than it saves.
const prefetchFrom = 8 << 20

// PrefetchElements is tree.Prefetch of some fields of a hash, or members of a set or sorted set, whose payload is Chunked.
func PrefetchElements(mem tree.Prefetcher, payload []byte, elements [][]byte) {
	if Charged(payload) < prefetchFrom {
		return
	}
	t := tree.Load(mem, payload[ChunkHeader:])
	var heads [tree.MaxPrefetch]uint32
	n := min(len(elements), len(heads))
	for i := range n {
		heads[i] = hashOf(elements[i])
	}
	t.Prefetch(mem, heads[:n])
}
