package advisor

import (
	"slices"
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// usage is the fixed-size part of a node's sample. Its sizes omit the keys that are not simulated. Its
// fields are exported for encoding/binary.
type usage struct {
	Hits, Misses, Lost int64 // since the previous sample

	MaxMemory int64
	Keys      int64
	Leads     int64           // partitions
	Dataset   int64           // uncompressed
	Led       int64           // the part of Dataset in partitions that the node leads
	Capacity  [numSizes]int64 // the largest Dataset at each multiple of MaxMemory
}

// sample is a node's contribution to a round.
type sample struct {
	usage
	accesses []store.Access
	rules    ruleUsage
}

// maxRepeats limits the accesses to one key in a sample. Every simulation keeps a key that is this hot.
const maxRepeats = 16

// sampler takes the samples of this node. Its methods require mu.
type sampler struct {
	mu     sync.Mutex
	ks     *store.Keyspace
	closed bool

	tap          *store.Tap
	buffer       int
	list         []store.Access
	hits, misses int64
	sizer        sizer
}

// bufferFor returns the number of accesses that a node keeps between two rounds.
func bufferFor(maxMemory int64) int { return int(min(reserve.Advice.Of(maxMemory)/512, 4096)) }

// take returns a sample, which is valid until the next call, and sets the rate of the next one.
// node is nil on a standalone node.
func (s *sampler) take(rate float64, node *cluster.Node) sample {
	stats, mem := s.ks.Stats(), s.ks.Memory()
	u := usage{MaxMemory: s.ks.MaxMemory(), Keys: mem.Keys, Dataset: mem.Dataset, Led: mem.Dataset}
	u.Capacity = s.sizer.capacities(u.MaxMemory, mem, node != nil)
	led := []int{0}
	if node != nil {
		u.Led, led = 0, nil
		for p := range s.ks.Layout().All() {
			if node.Leads(p) != 0 {
				u.Leads++
				led = append(led, p)
				u.Led += s.ks.PartitionSize(p)
			}
		}
	}
	if s.tap != nil {
		if stats.EvictableHits < s.hits || stats.EvictableMisses < s.misses { // CONFIG RESETSTAT, or a retracted read
			s.hits, s.misses = stats.EvictableHits, stats.EvictableMisses
		}
		u.Hits, u.Misses = stats.EvictableHits-s.hits, stats.EvictableMisses-s.misses
		s.list, u.Lost = s.tap.Take(s.list)
	}
	s.hits, s.misses = stats.EvictableHits, stats.EvictableMisses
	taken := measure(s.ks, u, led)
	taken.accesses = s.list
	if node != nil && s.staysSmall(node) {
		taken.Capacity[0] = holdsNoCache
	}
	if buffer := bufferFor(u.MaxMemory); s.tap == nil || buffer != s.buffer {
		s.stop()
		s.tap, s.buffer = s.ks.OpenTap(store.TapOptions{Buffer: buffer, Repeats: maxRepeats, EvictableOnly: true}), buffer
	}
	s.tap.SetRate(rate)
	return taken
}

// holdsNoCache replaces the first capacity of a node for which staysSmall holds.
const holdsNoCache = -1

// staysSmall reports whether all cached data is on other nodes, so that this node's memory does not limit it.
func (s *sampler) staysSmall(node *cluster.Node) bool {
	parts := node.Meta().CachePartitions()
	here := func(p *meta.Partition) bool { return len(p.Replicas) == 0 || p.Find(node.ID()) != nil }
	return !s.ks.EvictsDurable() && len(parts) > 0 && !slices.ContainsFunc(parts, here)
}

func (s *sampler) stop() {
	if s.tap != nil {
		s.tap.Close()
	}
	s.tap, s.list = nil, nil
}
