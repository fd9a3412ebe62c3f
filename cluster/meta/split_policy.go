package meta

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/ring"
	"github.com/cachedserver/cached/internal/layout"
)

// This file decides when a cluster splits by itself. See "Policy" in ../SPLIT.md.

const (
	// A cluster is nearly empty below nearlyEmptyBytes and 1/nearlyEmptyShare of its capacity.
	nearlyEmptyBytes = 16 << 20
	nearlyEmptyShare = 20
	// manyTransactions is a rate per second. It is not a share of the traffic, because each transaction
	// between nodes locks its partitions for several round trips, whatever the other commands are.
	manyTransactions = 10

	maxSplitBackoff = 10 * time.Minute
)

// Mix classifies commands by how a split would affect them. Each field is a subset of the previous one.
// A transaction or script counts as one command.
type Mix struct {
	Commands     float64 `json:"commands"`
	Spanning     float64 `json:"spanning"`     // would use several partitions
	Transactions float64 `json:"transactions"` // would lock several partitions
}

// Plus returns m + factor * other.
func (m Mix) Plus(other Mix, factor float64) Mix {
	return Mix{m.Commands + factor*other.Commands, m.Spanning + factor*other.Spanning, m.Transactions + factor*other.Transactions}
}

// ManyTransactions reports whether these rates per second postpone an automatic split.
func (m Mix) ManyTransactions() bool { return m.Transactions >= manyTransactions }

// Usage is what a node reports until the split.
type Usage struct {
	Rates Mix   `json:"rates"`           // per second, over the last minutes
	Early bool  `json:"early,omitempty"` // the node has just restarted, so its clients may not be back
	Bytes int64 `json:"bytes"`           // in its replica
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
func DecideSplit(s *State, o *Observations, usage map[NodeID]Usage, delayOver bool) SplitReason {
	var rates Mix
	active, measured := 0, true
	for _, id := range s.NodeIDs() {
		if !o.Nodes[id].Alive {
			continue
		}
		if n := s.Nodes[id]; n.State == Active && !n.Silent && !n.Stopped {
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
func parentFill(s *State, m Memory, usage map[NodeID]Usage) (empty, full bool) {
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
func DesiredAfterSplit(s *State) [][]NodeID {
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
