// Package layout maps keys and hash slots to partitions.
package layout

import (
	"iter"
	"slices"

	"github.com/cachedserver/cached/protocol"
)

// Layout divides the hash slots among the partitions of one Kind, in equal, consecutive ranges. Colocated keys belong to
// the last partition, whatever their slot. A Layout is immutable. The zero value has no partitions, and stands for a
// standalone node.
type Layout struct {
	first, count int
	kind         Kind
	unsplit      bool
	rules        *Rules
}

// SplitCount is the number of partitions that a split creates.
const SplitCount = 16

// Unsplit returns the layout of one durable partition that can be split.
func Unsplit() Layout { return Layout{count: 1, unsplit: true} }

// New returns the layout of count durable partitions, which must be 0 or a power of two.
func New(count int) Layout { return Layout{count: count} }

// With returns the layout with other colocation rules.
func (l Layout) With(r *Rules) Layout {
	l.rules = r
	return l
}

// Kind returns the kind of the partitions.
func (l Layout) Kind() Kind { return l.kind }

// First returns the number of the first partition.
func (l Layout) First() int { return l.first }

// End returns the number after that of the last partition.
func (l Layout) End() int { return l.first + l.count }

// All yields the partitions in ascending order.
func (l Layout) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for p := l.first; p < l.End() && yield(p); p++ {
		}
	}
}

// Rules returns the colocation rules, or nil.
func (l Layout) Rules() *Rules { return l.rules }

// Last returns the partition of the colocated keys.
func (l Layout) Last() int { return l.first + max(l.count-1, 0) }

// Count returns the number of partitions.
func (l Layout) Count() int { return l.count }

// CanSplit reports whether there is one partition that can be split.
func (l Layout) CanSplit() bool { return l.unsplit }

// MaxCount returns the number of partitions after any split.
func (l Layout) MaxCount() int {
	if l.unsplit {
		return SplitCount
	}
	return l.count
}

// Partitioned reports whether there are partitions, as on every node of a cluster.
func (l Layout) Partitioned() bool { return l.count > 0 }

// Single reports whether one partition holds all keys of its kind.
func (l Layout) Single() bool { return l.count == 1 }

// Has reports whether p is the number of a partition.
func (l Layout) Has(p int) bool { return p >= l.first && p < l.End() }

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
func (l Layout) OfSlot(slot int) int { return l.first + slot*l.count/protocol.Slots }

// FirstSlot returns the lowest hash slot of a partition.
func (l Layout) FirstSlot(p int) int { return (p - l.first) * protocol.Slots / l.count }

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
	for p := range l.All() {
		if p != excluded {
			list = append(list, p)
		}
	}
	return list
}
