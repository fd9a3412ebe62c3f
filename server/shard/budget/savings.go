package budget

import (
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
)

// Savings describes the effect of value compression on one node. Partition sizes count uncompressed bytes, so
// that they are the same on all replicas. The bytes that a node saves are added to its capacity instead.
type Savings struct {
	Enabled  bool            // the node compresses the data that it loads
	Replicas []ReplicaSaving // by ascending partition; empty replicas are omitted
}

// ReplicaSaving is the uncompressed size of a replica, and the part of it that takes no memory.
type ReplicaSaving struct {
	Partition   int
	Size, Saved int64
}

// scaled returns the saving on the given number of the replica's bytes.
func (r ReplicaSaving) scaled(bytes int64) int64 {
	if bytes >= r.Size {
		return r.Saved
	}
	return int64(float64(r.Saved) * float64(bytes) / float64(r.Size))
}

func (s Savings) of(p int) ReplicaSaving {
	if i, found := slices.BinarySearchFunc(s.Replicas, p, func(r ReplicaSaving, p int) int { return r.Partition - p }); found {
		return s.Replicas[i]
	}
	return ReplicaSaving{}
}

func (s Savings) total() (saved int64) {
	for _, r := range s.Replicas {
		saved += r.Saved
	}
	return saved
}

// expectedSavings returns the bytes that a node will save once its replicas match their leaders.
func (pl *Planner) expectedSavings(n *node, covers []bool) (saved int64) {
	if !n.savings.Enabled && len(n.savings.Replicas) == 0 {
		return 0
	}
	for p, part := range pl.parts {
		if !covers[p] {
			continue
		}
		var stored int64
		for _, u := range part.groups {
			stored += u.Stored
		}
		own := n.savings.of(p)
		saved += own.scaled(max(stored, 0))
		if n.savings.Enabled && stored > own.Size {
			saved += pl.savingOnMissing(p, stored-own.Size, own.Saved)
		}
	}
	return saved
}

// savingOnMissing estimates the saving on the bytes that a replica has yet to load. Without it, the leaders would
// evict until the uncompressed data fits into a restarted node. The estimate never takes a replica beyond the
// saving that another has achieved, so new writes count in full.
func (pl *Planner) savingOnMissing(p int, missing, achieved int64) (saved int64) {
	for _, n := range pl.nodes {
		other := n.savings.of(p)
		saved = max(saved, min(other.scaled(missing), other.Saved-achieved))
	}
	return saved
}

// appendTo adds the savings to a report.
func (s Savings) appendTo(b []byte) []byte {
	b = pack.AppendUvarints(pack.AppendFlag(b, s.Enabled), uint64(len(s.Replicas)))
	for _, r := range s.Replicas {
		b = appendVarints(b, int64(r.Partition), r.Size, r.Saved)
	}
	return b
}

func readSavings(d *pack.Reader) (s Savings) {
	if !d.More() {
		return s
	}
	s.Enabled = d.Byte() != 0
	for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
		s.Replicas = append(s.Replicas, ReplicaSaving{int(d.Varint()), d.Varint(), d.Varint()})
	}
	return s
}
