package layout

import (
	"iter"
	"slices"
)

// Kind says how a partition keeps its keys. See cluster/CACHE.md.
type Kind uint8

// The kinds of partitions.
const (
	Durable Kind = iota // holds every database that is not a cache database
	Cache               // holds the cache databases, and never writes a file
)

// Kinds lists the kinds in the order of their partition numbers.
var Kinds = [...]Kind{Durable, Cache}

// String returns "durable" or "cache".
func (k Kind) String() string { return [...]string{"durable", "cache"}[k] }

// Cluster is the layout of all partitions. The database chooses the kind, and that kind's Layout chooses the partition.
// Cache partitions are numbered after all durable partitions that a split can create, so the numbers may have a gap.
// A Cluster is immutable.
type Cluster struct {
	kinds     [len(Kinds)]Layout
	databases []int
}

// NewCluster returns a cluster without cache partitions.
func NewCluster(durable Layout) *Cluster {
	return &Cluster{kinds: [...]Layout{durable, {kind: Cache, first: durable.MaxCount()}}}
}

// WithDurable returns the cluster with another layout of the durable partitions, whose MaxCount must be the same.
func (c *Cluster) WithDurable(durable Layout) *Cluster {
	next := *c
	next.kinds[Durable] = durable
	return &next
}

// WithCache returns the cluster with count cache partitions, which hold the given databases. count is 0, 1 or SplitCount.
func (c *Cluster) WithCache(count int, databases []int) *Cluster {
	next, cache := *c, c.kinds[Cache]
	cache.count, cache.unsplit = count, count == 1 && c.maxCache() > 1
	next.kinds[Cache], next.databases = cache, databases
	return &next
}

// maxCache returns the number of cache partitions after any split. The cache can split only if the keyspace orders
// keys by their slots, which it does from SplitCount durable partitions.
func (c *Cluster) maxCache() int {
	if durable := c.kinds[Durable].MaxCount(); durable < SplitCount {
		return min(durable, 1)
	}
	return SplitCount
}

// Of returns the layout of one kind.
func (c *Cluster) Of(k Kind) Layout { return c.kinds[k] }

// Durable returns the layout of the durable partitions.
func (c *Cluster) Durable() Layout { return c.kinds[Durable] }

// Cache returns the layout of the cache partitions. Its Count is 0 if the cluster never had a cache database.
func (c *Cluster) Cache() Layout { return c.kinds[Cache] }

// In returns the layout of the keys in a database.
func (c *Cluster) In(db int) Layout { return c.kinds[c.KindIn(db)] }

// Beside returns the layout of the kind to which partition p belongs.
func (c *Cluster) Beside(p int) Layout { return c.kinds[c.KindOf(p)] }

// KindIn returns the kind of the partitions that hold a database.
func (c *Cluster) KindIn(db int) Kind {
	if slices.Contains(c.databases, db) {
		return Cache
	}
	return Durable
}

// KindOf returns the kind of partition p.
func (c *Cluster) KindOf(p int) Kind {
	if c.Partitioned() && p >= c.kinds[Cache].first {
		return Cache
	}
	return Durable
}

// CacheDatabases returns the cache databases in ascending order. The caller must not change the result.
func (c *Cluster) CacheDatabases() []int { return c.databases }

// Partitioned reports whether there are partitions, as on every node of a cluster.
func (c *Cluster) Partitioned() bool { return c.kinds[Durable].count > 0 }

// Has reports whether p is the number of a partition.
func (c *Cluster) Has(p int) bool { return c.Beside(p).Has(p) }

// Total returns the number of partitions of both kinds.
func (c *Cluster) Total() int { return c.kinds[Durable].count + c.kinds[Cache].count }

// Limit returns a number above that of every partition, now and later. Tables that are indexed by partition need this size.
func (c *Cluster) Limit() int { return c.kinds[Cache].first + c.maxCache() }

// All yields the partitions of both kinds in ascending order.
func (c *Cluster) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, l := range c.kinds {
			for p := l.first; p < l.End(); p++ {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// Central reports whether p is the only partition of its kind, or holds the colocated keys. Such a partition may
// receive most requests, so it gets the limits of a whole node.
func (c *Cluster) Central(p int) bool {
	l := c.Beside(p)
	return l.count == 1 || l.rules != nil && p == l.Last()
}

// Equal reports whether both clusters put every key into the same partition.
func (c *Cluster) Equal(other *Cluster) bool {
	same := func(a, b Layout) bool { return a.With(nil) == b.With(nil) && a.rules.Equal(b.rules) }
	return slices.EqualFunc(c.kinds[:], other.kinds[:], same) && slices.Equal(c.databases, other.databases)
}
