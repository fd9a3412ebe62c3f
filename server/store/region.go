package store

import "github.com/cachedserver/cached/internal/layout"

// region is the stripes of one kind of partition. The cache's stripes follow the durable ones, so that these keep the
// numbers, hashes and cursors that they have in a cluster without a cache. A standalone node has only the durable region.
type region struct {
	kind   layout.Kind
	lo, hi int  // stripes
	shift  uint // of a hash, to the number of its stripe in the region
	first  int  // partition
	fixed  int  // stripes of a partition after any split
}

// cacheStripes gives each partition of a split cache one stripe.
const cacheStripes = layout.SplitCount

// openRegions creates the stripes, and a layout in which the durable partitions are split and the cache has none.
func (ks *Keyspace) openRegions() {
	l, durable := layout.NewCluster(ks.layout), ks.o.Stripes
	ks.regions[layout.Durable] = region{hi: durable, shift: 64 - ks.bits, fixed: durable / max(ks.o.Partitions, 1)}
	ks.regions[layout.Cache] = region{kind: layout.Cache, lo: durable, hi: durable}
	if first := l.Cache().First(); l.Partitioned() {
		ks.regions[layout.Cache] = region{layout.Cache, durable, durable + cacheStripes, 60, first, cacheStripes / (l.Limit() - first)}
	}
	ks.stripes = make([]stripe, ks.regions[layout.Cache].hi)
	ks.current.Store(l)
}

// Layout returns the node's partitions. A standalone node has none.
func (ks *Keyspace) Layout() *layout.Cluster { return ks.current.Load() }

// number returns the number of the stripe that holds a hash.
func (r *region) number(hash uint64) int { return r.lo + int(hash>>r.shift) }

// regionOf returns the region of partition p.
func (ks *Keyspace) regionOf(p int) *region { return &ks.regions[ks.Layout().KindOf(p)] }

// regionIn returns the region in which the node expects the keys of a database.
func (ks *Keyspace) regionIn(db int) *region { return &ks.regions[ks.Layout().KindIn(db)] }

// StripesIn returns the number of stripes over which the SCAN cursors of a database range.
func (ks *Keyspace) StripesIn(db int) int {
	r := ks.regionIn(db)
	return r.hi - r.lo
}

// stripesEach returns the number of stripes in each partition of a region.
func (ks *Keyspace) stripesEach(r *region) int {
	if ks.Layout().Of(r.kind).Count() <= 1 {
		return r.hi - r.lo
	}
	return r.fixed
}

// region returns the region that holds the view's keys. A restricted view does not consult the node's list of cache
// databases, because its replica may be applying entries from before the list changed.
func (v *view) region() *region {
	if v.within != nil {
		return v.within
	}
	return v.ks.regionIn(v.main.n)
}

// stripe returns the stripe of a hash.
func (v *view) stripe(hash uint64) *stripe { return &v.ks.stripes[v.region().number(hash)] }

// stripeIn returns the stripe in which the node expects a key.
func (ks *Keyspace) stripeIn(db int, key []byte) *stripe {
	l := ks.Layout().In(db)
	return &ks.stripes[ks.regions[l.Kind()].number(ks.hashBy(l.Rules(), key))]
}

// region returns the stripe's region.
func (s *stripe) region() *region {
	if s.inCache() {
		return &s.ks.regions[layout.Cache]
	}
	return &s.ks.regions[layout.Durable]
}

func (s *stripe) inCache() bool { return s.number >= s.ks.o.Stripes }

// partition returns the stripe's partition, or 0 on a standalone node.
func (s *stripe) partition() int {
	r := s.region()
	return r.first + (s.number-r.lo)/s.ks.stripesEach(r)
}
