package advisor

import (
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/store"
)

// sizer estimates how much data a node could hold with other values of maxmemory.
type sizer struct {
	external float64 // moving average of the memory outside the keyspace
}

// measurable is the dataset from which the store's overhead is roughly proportional to it.
const measurable = 1 << 20

// capacities returns the largest uncompressed dataset for each of advice.Factors. Twice the memory
// holds more than twice the data, because most of the memory outside the keyspace does not grow.
func (s *sizer) capacities(maxMemory int64, mem store.Memory, clustered bool) (capacity [numSizes]int64) {
	s.external += (float64(mem.External) - s.external) / 8
	density := 1.0 // uncompressed bytes per byte of memory
	if mem.Dataset >= measurable {
		density = float64(mem.Dataset) / float64(max(mem.Used-mem.External, mem.Stored(), 1))
	}
	for i, factor := range advice.Factors {
		limit := int64(factor * float64(maxMemory))
		external := max(int64(s.external)+growingHeap(limit, clustered)-growingHeap(maxMemory, clustered), 0)
		room := store.UsableMemory(limit) - external
		if clustered {
			room -= budget.Margin(limit, external, true) + reserve.EvictAhead.Of(limit)
		}
		capacity[i] = int64(density * float64(max(room, 0)))
	}
	return capacity
}

// growingHeap returns the part of a full node's Go heap that depends on maxmemory.
func growingHeap(maxMemory int64, clustered bool) int64 {
	n := reserve.GCHeadroom.Of(maxMemory) + reserve.Advice.Of(maxMemory)
	if clustered {
		n += reserve.LogEntries.Of(maxMemory)
	}
	return n
}

// coverAll reports whether the samples include a leader for each partition. During a failover they
// do not, and describe would underestimate the cache.
func coverAll(samples []sample, partitions int) bool {
	for _, s := range samples {
		partitions -= int(s.Leads)
	}
	return partitions == 0
}

// assumedSize is the mean size of an entry until the cache has enough keys to measure it. It is large,
// because a rate that starts too high can be lowered without a restart.
const assumedSize = 8192

// describe derives the size of the cache from the samples of its nodes. The node that fills first
// limits the capacity, because an eviction removes a key from all replicas.
func describe(samples []sample) (c cache) {
	var keys, bytes, largest float64
	for _, s := range samples {
		keys, bytes, largest = keys+float64(s.Keys), bytes+float64(s.Dataset), max(largest, float64(s.Dataset))
		c.dataset += float64(s.Led)
		c.totalMemory += s.MaxMemory
		c.rules.add(s.rules)
	}
	c.dataset, c.meanSize = max(c.dataset, largest), assumedSize
	c.keys = keys * (c.dataset / max(bytes, 1))
	if bytes >= measurable || keys >= minSampledKeys {
		c.meanSize = max(bytes/max(keys, 1), 1)
	}
	for _, s := range samples {
		if s.MaxMemory == 0 || s.Capacity[0] == holdsNoCache {
			continue
		}
		share := float64(s.Dataset+assumedSize) / (c.dataset + assumedSize)
		for i, capacity := range s.Capacity {
			if n := float64(capacity) / share; c.maxMemory == 0 || n < c.capacity[i] {
				c.capacity[i] = n
			}
		}
		if c.maxMemory == 0 || s.MaxMemory < c.maxMemory {
			c.maxMemory = s.MaxMemory
		}
	}
	return c
}
