// Package layout maps keys and hash slots to partitions.
package layout

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
)

// Layout divides the hash slots into equal, consecutive ranges, one per partition. Colocated keys belong to the last
// partition, whatever their slot. A Layout is immutable. The zero value has no partitions, and stands for a standalone node.
type Layout struct {
	count   int
	unsplit bool
	rules   *Rules
}

// SplitCount is the number of partitions that a split creates.
const SplitCount = 16

// Unsplit returns the layout of one partition that can be split.
func Unsplit() Layout { return Layout{count: 1, unsplit: true} }

// New returns the layout of count partitions, which must be 0 or a power of two.
func New(count int) Layout { return Layout{count: count} }

// With returns the layout with other colocation rules.
func (l Layout) With(r *Rules) Layout { return Layout{l.count, l.unsplit, r} }

// Rules returns the colocation rules, or nil.
func (l Layout) Rules() *Rules { return l.rules }

// Last returns the partition of the colocated keys.
func (l Layout) Last() int { return max(l.count-1, 0) }

// Count returns the number of partitions.
func (l Layout) Count() int { return l.count }

// CanSplit reports whether this is the Unsplit layout.
func (l Layout) CanSplit() bool { return l.unsplit }

// MaxCount returns the number of partitions after any split. Tables that are indexed by partition need this size.
func (l Layout) MaxCount() int {
	if l.unsplit {
		return SplitCount
	}
	return l.count
}

// Partitioned reports whether there are partitions, as on every node of a cluster.
func (l Layout) Partitioned() bool { return l.count > 0 }

// Single reports whether one partition holds all keys.
func (l Layout) Single() bool { return l.count == 1 }

// Central reports whether p is the only partition or holds the colocated keys. Such a partition may receive most
// requests, so it gets the limits of a whole node.
func (l Layout) Central(p int) bool { return l.count == 1 || l.rules != nil && p == l.Last() }

// Has reports whether p is the number of a partition.
func (l Layout) Has(p int) bool { return p >= 0 && p < l.count }

// Of returns the partition of a key, or 0 if there are no partitions.
func (l Layout) Of(key []byte) int {
	if l.count <= 1 || l.rules.Match(key) {
		return l.Last()
	}
	return l.OfSlot(int(protocol.Slot(key)))
}

// Group returns the hash slot of a key, or protocol.Slots if it is colocated. The keys of a group share a partition.
func (l Layout) Group(key []byte) int {
	if l.rules.Match(key) {
		return protocol.Slots
	}
	return int(protocol.Slot(key))
}

// OfSlot returns the partition of a hash slot.
func (l Layout) OfSlot(slot int) int { return slot * l.count / protocol.Slots }

// FirstSlot returns the lowest hash slot of a partition.
func (l Layout) FirstSlot(p int) int { return p * protocol.Slots / l.count }

// LastSlot returns the highest hash slot of a partition.
func (l Layout) LastSlot(p int) int { return l.FirstSlot(p+1) - 1 }

// Width returns the number of hash slots in each partition.
func (l Layout) Width() int { return protocol.Slots / l.count }

// OfKeys returns the distinct partitions of keys, in ascending order.
func (l Layout) OfKeys(keys [][]byte) (list []int) {
	for _, key := range keys {
		list = append(list, l.Of(key))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// AllIn reports whether all keys are in partition p.
func (l Layout) AllIn(p int, keys [][]byte) bool {
	return !slices.ContainsFunc(keys, func(key []byte) bool { return l.Of(key) != p })
}

// Together reports whether keys, which must not be empty, share a Group or the only partition.
func (l Layout) Together(keys [][]byte) bool {
	if l.Single() {
		return true
	}
	group := l.Group(keys[0])
	return !slices.ContainsFunc(keys[1:], func(key []byte) bool { return l.Group(key) != group })
}

// AllExcept returns all partitions except one, in ascending order.
func (l Layout) AllExcept(excluded int) (list []int) {
	for p := range l.count {
		if p != excluded {
			list = append(list, p)
		}
	}
	return list
}
