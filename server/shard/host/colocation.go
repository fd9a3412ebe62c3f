package host

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// versionShift is the position of the rules' version in the partition number of a request.
const versionShift = 48

// numberMask removes the flags that a request adds to a partition number.
const numberMask = 2*meta.MaxPartitions - 1

// Colocation returns the outcome of the moves that this node knows. The caller must not change it.
func (h *Host) Colocation() *meta.Colocation { return h.colocation.Load() }

// AdoptColocation makes the node route by c. The node must be sealed if the rules change.
func (h *Host) AdoptColocation(c meta.Colocation) {
	if was := h.colocation.Swap(&c); c.Released != was.Released {
		released, err := was.Rules.Without(c.Rules)
		if err != nil || c.Version != was.Version+1 { // this node has not seen the previous rules
			released = layout.Everything()
		}
		h.Keyspace.NoteRelease(c.Released, released)
	}
	h.Keyspace.SetRules(c.Rules)
}

// AdoptCache makes the node route by c, with count cache partitions. The node must be sealed.
func (h *Host) AdoptCache(count int, c meta.Cache) {
	h.cacheVersion.Store(c.Version)
	h.Keyspace.SetCache(count, c.Databases)
}

// Stamp adds the versions of the rules and of the list of cache databases to the partition number of a request, which may
// arrive after its keys have moved. For a cache partition, it also tells whether the cache has split.
func (h *Host) Stamp(partition uint64) uint64 {
	version := h.Colocation().Version + h.cacheVersion.Load()<<8
	if cache := h.Layout().Cache(); cache.Count() > 1 && cache.Has(int(partition&numberMask)) {
		version ^= 1 << 15
	}
	return partition | version<<versionShift
}

// Unstamp undoes Stamp, and reports whether the request was routed by this node's rules.
func (h *Host) Unstamp(stamped uint64) (partition uint64, current bool) {
	partition = stamped & (1<<versionShift - 1)
	return partition, h.Stamp(partition) == stamped
}
