package placement

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/ring"
	"github.com/cachedserver/cached/internal/layout"
)

// This file decides when a cluster splits by itself. See "Policy" in ../SPLIT.md.

const (
	// A cluster is nearly empty below nearlyEmptyBytes and 1/nearlyEmptyShare of its capacity.
	nearlyEmptyBytes = 16 << 20
	nearlyEmptyShare = 20

	maxSplitBackoff = 10 * time.Minute
)

// Usage is what a node reports until the split.
type Usage struct {
	Rates meta.Mix `json:"rates"`           // per second, over the last minutes
	Early bool     `json:"early,omitempty"` // the node has just restarted, so its clients may not be back
	Bytes int64    `json:"bytes"`           // in its replica
}

// SplitReason explains why a cluster does or does not split now. The values appear in JSON output.
type SplitReason string

// The reasons to wait, followed by the reasons to split.
const (
	SplitNoSpare      SplitReason = "no-spare-nodes"
	SplitMeasuring    SplitReason = "measuring"
	SplitTransactions SplitReason = "transactions"
	SplitDelayed      SplitReason = "delayed"

	SplitFull  SplitReason = "full"
	SplitEmpty SplitReason = "nearly-empty"
	SplitGrown SplitReason = "grown"
)

// Due reports whether r is a reason to split.
func (r SplitReason) Due() bool { return r == SplitFull || r == SplitEmpty || r == SplitGrown }

// DecideSplit applies the policy to a cluster that can split. usage has the nodes that have reported recently.
// delayOver is true if the result has differed from SplitNoSpare for the whole delay.
func DecideSplit(s *meta.State, o *Observations, usage map[NodeID]Usage, delayOver bool) SplitReason {
	var rates meta.Mix
	active, measured := 0, true
	for _, id := range s.NodeIDs() {
		if !o.Nodes[id].Alive {
			continue
		}
		if n := s.Nodes[id]; n.State == meta.Active && !n.Silent && !n.Stopped {
			active++
		}
		u, reported := usage[id]
		rates, measured = rates.Plus(u.Rates, 1), measured && reported && !u.Early
	}
	empty, full := parentFill(s, o.Memory, usage)
	switch {
	case active <= s.Replicas:
		return SplitNoSpare
	case full:
		return SplitFull
	case rates.ManyTransactions():
		return SplitTransactions
	case !measured || o.Partitions[0].Leader == "" || s.Importing():
		return SplitMeasuring
	case empty:
		return SplitEmpty
	case delayOver:
		return SplitGrown
	}
	return SplitDelayed
}

// parentFill reports whether the only partition is nearly empty, and whether it refuses writes or is about to.
func parentFill(s *meta.State, m Memory, usage map[NodeID]Usage) (empty, full bool) {
	bytes, limit := int64(0), int64(nearlyEmptyBytes)
	for _, r := range s.Partitions[0].Replicas {
		bytes = max(bytes, usage[r.Node].Bytes)
		if room := m.Room[r.Node]; room != (Room{}) {
			limit = min(limit, room.Ceiling/nearlyEmptyShare)
			full = full || m.Pinned[0] >= room.Capacity-room.Capacity/headroomShare
		}
	}
	return bytes < limit, full
}

// SplitBackoff returns how long to wait after a number of failed attempts, each of which may have paused the clients.
func SplitBackoff(attempts uint64) time.Duration {
	return min(time.Second<<min(attempts, 16), maxSplitBackoff)
}

// DesiredAfterSplit is Desired for the partitions that a split would create.
func DesiredAfterSplit(s *meta.State) [][]NodeID {
	after := *s
	after.Split, after.Partitions = nil, slices.Repeat(s.Partitions, layout.SplitCount)
	return Desired(&after)
}

// keepParentInPlace raises the weights of the nodes that hold the only partition, so that it does not move to a larger
// spare node. The move would copy all keys and postpone the split, and the smallest replica would still limit the capacity.
func keepParentInPlace(nodes []ring.Node, holders []NodeID) {
	var largest int64
	for _, n := range nodes {
		largest = max(largest, n.Weight)
	}
	for i, n := range nodes {
		if slices.Contains(holders, n.ID) {
			nodes[i].Weight = largest
		}
	}
}
