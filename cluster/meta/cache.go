package meta

import (
	"iter"

	"github.com/cachedserver/cached/internal/layout"
)

// cacheReplicas is the number of replicas of a cache partition. A write needs both voters, so either survivor has
// every acknowledged deletion. A lone survivor of three may not.
const cacheReplicas = 2

// Cache describes the partitions that hold the cache databases. They exist from the first such database on.
// See ../CACHE.md.
type Cache struct {
	Databases []int  `json:"databases,omitempty"` // in ascending order; never database 0
	Version   uint64 `json:"version"`             // counts the changes of Databases
	First     int    `json:"first"`               // the number of the first cache partition
	Split     *Split `json:"split,omitempty"`     // nil if the cache is fixed to one partition

	Cleanup Cleanup `json:"cleanup,omitzero"` // since FeatureRelease13
}

// setCacheDatabases replaces the list of cache databases. The first call adds a cache partition that has no replicas yet.
func (s *State) setCacheDatabases(databases []int) {
	if s.Cache.First == 0 {
		s.Cache.First = s.MaxPartitions()
		s.growPartitions(s.Cache.First + 1)
		s.Partitions[s.Cache.First] = &Partition{Cache: true}
		if s.Layout().Cache().CanSplit() {
			s.Cache.Split = &Split{First: s.Cache.First}
		}
	}
	s.Cache.Databases = databases
	s.Cache.Version++
}

// Layout returns the mapping of keys to partitions.
func (s *State) Layout() *layout.Cluster {
	durable := layout.New(s.MaxPartitions())
	if s.CanSplit() {
		durable = layout.Unsplit()
	}
	return layout.NewCluster(durable.With(s.Colocation.Rules)).WithCache(len(s.CachePartitions()), s.Cache.Databases)
}

// DurablePartitions returns the durable partitions, which are numbered from 0.
func (s *State) DurablePartitions() []*Partition {
	if s.CanSplit() {
		return s.Partitions[:1]
	}
	return s.Partitions[:s.MaxPartitions()]
}

// CachePartitions returns the cache partitions, which are numbered from Cache.First.
func (s *State) CachePartitions() []*Partition {
	if s.Cache.First == 0 {
		return nil
	}
	return s.Partitions[s.Cache.First:]
}

// All yields the partitions of both kinds, with their numbers. It skips the empty entries of Partitions that only a
// split of the durable partition will fill.
func (s *State) All() iter.Seq2[int, *Partition] {
	return func(yield func(int, *Partition) bool) {
		durable := len(s.DurablePartitions())
		for p, part := range s.Partitions {
			if (p < durable || part.Cache) && !yield(p, part) {
				return
			}
		}
	}
}

// ReplicasOf returns the number of replicas that a partition should have.
func (s *State) ReplicasOf(p *Partition) int {
	if p.Cache {
		return min(cacheReplicas, s.Replicas)
	}
	return s.Replicas
}

// LineageOf returns the lineage of the node's durable or cache replicas. No cache replica survives its process.
func (n *Node) LineageOf(cache bool) uint64 {
	if cache {
		return n.Incarnation
	}
	return n.Lineage
}
