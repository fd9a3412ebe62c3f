package store

import (
	"slices"

	"github.com/cachedserver/cached/internal/layout"
)

// PartitionEvictions returns the number of keys evicted from this node's replica of a partition
// since the keyspace was opened or its statistics were reset.
func (ks *Keyspace) PartitionEvictions(p int) (n int64) {
	ks.eachOf(p, func(s *stripe) { n += s.evicted })
	return n
}

// PartitionCounters are the counters of this node's replica of a partition. If two readings are
// equal, its keys were neither read nor changed in between.
type PartitionCounters struct {
	Evicted, Expired    int64
	hits, writes, bytes int64
}

// PartitionCounters returns the counters of a partition.
func (ks *Keyspace) PartitionCounters(p int) (c PartitionCounters) {
	ks.eachOf(p, func(s *stripe) {
		c.Evicted += s.evicted
		c.Expired += s.expired
		hits, _ := s.lookups()
		c.hits += hits
		c.writes += int64(s.writes)
		c.bytes += s.dataset
	})
	return c
}

// PartitionPrefixUses is PrefixUses for one partition, in no particular order. Refused counts the whole node.
func (ks *Keyspace) PartitionPrefixUses(p int) (uses []PrefixUse) {
	ks.eachOf(p, func(s *stripe) {
		for i := range s.prefixes {
			h := &s.prefixes[i]
			at := slices.IndexFunc(uses, func(u PrefixUse) bool { return u.Name == h.Name })
			if at < 0 {
				at, uses = len(uses), append(uses, PrefixUse{Name: h.Name})
			}
			uses[at].add(h, ks)
			if h.group != nil {
				uses[at].Quota = ks.partitionQuota(h.group, p)
			}
		}
	})
	return uses
}

// partitionQuota returns a partition's equal share of a quota. The shares of a quota in bytes add up exactly.
func (ks *Keyspace) partitionQuota(g *prefixGroup, p int) int64 {
	l := ks.Layout()
	if !ks.mayHold(l.KindOf(p), g) {
		return 0
	}
	if l.KindOf(p) == layout.Cache {
		p += l.Durable().Count() - l.Cache().First() // closes the gap in the numbers
	}
	n, hosted := ks.spread(g)
	if g.rule.Load().percent != 0 {
		n = hosted
	}
	return (ks.quotaOf(g) + int64(p)%n) / n
}
