package shard

import "github.com/cachedserver/cached/server/shard/budget"

// Capacity returns the bytes of data that this node can hold with its present buffers, and without any
// buffers. Both are 0 if it has no maxmemory. The cluster assigns a node only replicas that fit.
func (l *Log) Capacity() (capacity, ceiling int64) {
	limit := l.ks.MaxMemory()
	if limit == 0 {
		return 0, 0
	}
	capacity, buffers := l.ks.Capacity(), l.ks.Charged()
	return max(capacity-budget.Margin(limit, buffers, l.ks.Evicts()), 1), max(capacity+buffers, 1)
}

// Pinned returns the bytes of partition p that its eviction policies may not evict, after compression.
func (l *Log) Pinned(p int) (bytes int64) {
	for _, g := range l.ks.Groups() {
		bytes += l.ks.Protected(p, g.Prefix)
	}
	if saved, size := l.ks.PartitionSaved(p), l.ks.PartitionSize(p); saved > 0 && size > saved {
		bytes -= int64(float64(bytes) * float64(saved) / float64(size))
	}
	return bytes
}
