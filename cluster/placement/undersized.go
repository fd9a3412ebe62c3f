package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// An evicted key is deleted from all replicas, so the node that fills up first limits the others. Keys are therefore not
// evicted to fit a replica into a node that is smaller than the majority of the partition's nodes. A node is undersized
// if it is also much fuller than they are. It gives up replicas as the data grows. The exception is a replica with
// protected keys that fits into its memory, because a larger cache is not worth their redundancy.

// These ratios compare the sizes and loads of nodes.
const (
	// clearly is about the share of the floor. Nodes that differ less count as having the same limit.
	clearly = 7.0 / 8
	// much keeps a cluster of mixed nodes fully replicated, unless that would cost about half of the cache.
	much = 0.6
)

// DiskRoom is the amount of data that the disk of a node can hold. The zero value means that there is no limit.
type DiskRoom struct {
	Bytes    int64 `json:"disk_room,omitempty"` // in the units of Memory.Stored
	Exceeded bool  `json:"disk_exceeded,omitempty"`
}

// size returns the data that a node can hold with its present settings and disk.
func (pl *planner) size(id NodeID) int64 {
	return min(pl.memory(id), cmp.Or(pl.seen.Memory.Disk[id].Bytes, math.MaxInt64))
}

// memory is like size, but ignores the disk.
func (pl *planner) memory(id NodeID) int64 {
	return cmp.Or(pl.seen.Memory.Room[id].Usable, pl.settledMemory(id))
}

// settledMemory follows a change of maxmemory only after the operator has had time to resize all nodes.
func (pl *planner) settledMemory(id NodeID) int64 {
	if n := pl.state.Nodes[id]; n != nil && n.Memory > 0 {
		return n.Memory
	}
	return math.MaxInt64
}

// outvoted reports whether the partition's other replicas that satisfy a condition are a majority. Of two replicas,
// the other one decides.
func (v *view) outvoted(id NodeID, satisfies func(other NodeID) bool) bool {
	count := 0
	for _, r := range v.staying(v.p) {
		count += oneIf(r.Node != id && satisfies(r.Node))
	}
	return count > 0 && count >= min(v.state.Replicas/2+1, v.state.Replicas-1)
}

// smaller reports whether a node is clearly smaller than the majority.
func (v *view) smaller(id NodeID, size func(NodeID) int64) bool {
	return v.outvoted(id, func(other NodeID) bool { return float64(size(id)) < clearly*float64(size(other)) })
}

// undersized reports whether the load of the majority is below a ratio of that of a smaller node with the given bytes.
// It is false if no key would be evicted, and during an upgrade, which needs every replica for its restarts.
func (v *view) undersized(id NodeID, bytes int64, ratio float64) bool {
	stored, pinned := v.seen.Memory.Stored[v.p], v.seen.Memory.Pinned[v.p]
	if v.state.Feature < meta.FeatureRelease12 || stored-pinned <= stored/headroomShare || !v.smaller(id, v.size) {
		return false
	}

	var share int64 // it counts, so that a node remains undersized while it gives up replicas
	for p, row := range v.ideal {
		if slices.Contains(row, id) {
			share += v.seen.Memory.Stored[p]
		}
	}
	load := float64(max(bytes, share)) / float64(v.size(id))
	return v.outvoted(id, func(other NodeID) bool { return float64(v.keptOn(other))/float64(v.size(other)) < ratio*load })
}

// outgrown reports whether an undersized node must give up its replica of the partition.
func (v *view) outgrown(id NodeID) bool {
	room, disk := v.seen.Memory.Room[id], v.seen.Memory.Disk[id]
	byMemory := room.Capacity > 0 && v.seen.Memory.Pinned[v.p] == 0 && v.smaller(id, v.settledMemory)
	if !byMemory && !disk.Exceeded {
		return false
	}

	// Evictions keep a full node just below its room, which is larger while the node is idle.
	limit, kept := room.WithoutEvictions()/headroomShare*(headroomShare-1), v.keptOn(id)
	if room.Crowded { // the shortage may be brief, so the node asks for relief itself
		limit = v.settledMemory(id)
	}
	// Nothing is evicted for a single disk, so it has no other way to stay within its limit.
	return byMemory && kept > limit && v.undersized(id, kept, much) || disk.Exceeded && kept > disk.Bytes && v.undersized(id, kept, clearly)
}

// wouldLimit reports whether a new replica of the partition would nearly fill an undersized node. The margin keeps a
// node from getting back the replica that it has just given up.
func (v *view) wouldLimit(id NodeID) bool {
	m := v.seen.Memory
	held, _ := v.bytesOn(id, m.Stored)
	bytes := held + m.Stored[v.p]
	fills := func(limit int64) bool { return limit > 0 && float64(bytes) > clearly*float64(limit) }
	byMemory := m.Pinned[v.p] == 0 && fills(m.Room[id].WithoutEvictions()) && v.undersized(id, bytes, much)
	return byMemory || fills(m.Disk[id].Bytes) && v.undersized(id, bytes, clearly)
}
