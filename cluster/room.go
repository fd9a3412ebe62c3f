package cluster

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// This file carries the measurements with which the planner checks that a new replica fits (placement/space.go).

// roomMeter is a Machine whose data is subject to a memory limit.
type roomMeter interface {
	// Capacity returns the fields of placement.Room.
	Capacity() (capacity, ceiling int64)
	// Pinned returns the bytes of partition p that cannot be evicted.
	Pinned(p int) int64
	// Occupied returns the bytes of partition p, including its evictable keys.
	Occupied(p int) int64
}

// quotaMeter is a Machine with prefix quotas.
type quotaMeter interface {
	// QuotaNeeds returns placement.Room.MaxMemory, and placement.Memory.QuotaNeeds for some partitions.
	QuotaNeeds(partitions []int) (maxMemory int64, needs map[int]map[string]int64)
}

// floorKeeper is a Machine that evicts no data below a floor.
type floorKeeper interface{ FloorState() FloorState }

// Relief is what an overfull node asks the cluster to take from it.
type Relief = placement.Relief

// FloorState describes the floor of a node.
type FloorState struct {
	Bytes         int64 // 0 if the node has none
	Crowded       bool  // see placement.Room
	Relief        Relief
	RebuildEvicts bool // keys may be evicted to make a new replica fit
}

// roomReport is a node's room, and the sizes of the partitions that it leads.
type roomReport struct {
	placement.Room
	Pinned map[int]int64 `json:"pinned,omitempty"` // omits partitions without any
	Stored map[int]int64 `json:"stored,omitempty"` // likewise; since meta.FeatureRelease9
	Floor  int64         `json:"floor,omitempty"`  // since meta.FeatureRelease10

	QuotaNeeds map[int]map[string]int64 `json:"quota_needs,omitempty"` // since meta.FeatureRelease10
}

func (h *replicaHost) reportRoom(led []int) (r roomReport) {
	meter, ok := h.options.Machine.(roomMeter)
	if !ok {
		return r
	}
	r.Capacity, r.Ceiling = meter.Capacity()
	if keeper, ok := h.options.Machine.(floorKeeper); ok && h.metadata.Feature() >= meta.FeatureRelease10 && r.Capacity > 0 {
		f := keeper.FloorState()
		r.Usable = h.proc.usableMemory()
		r.Floor, r.Crowded, r.Relief, r.KeepsKeys = f.Bytes, f.Crowded, f.Relief, f.Bytes > 0 && !f.RebuildEvicts
	}
	if quotas, ok := h.options.Machine.(quotaMeter); ok && h.metadata.Feature() >= meta.FeatureRelease10 {
		r.MaxMemory, r.QuotaNeeds = quotas.QuotaNeeds(led)
	}
	r.Pinned, r.Stored = map[int]int64{}, map[int]int64{}
	for _, p := range led {
		if bytes := meter.Occupied(p); bytes > 0 && h.metadata.Feature() >= meta.FeatureRelease9 {
			r.Stored[p] = bytes
		}
		if bytes := meter.Pinned(p); bytes > 0 {
			r.Pinned[p] = bytes
		}
	}
	return r
}

// addRoom records the measurements in a node's report.
func (c *controller) addRoom(from NodeID, r *report) {
	if r.Incarnation == 0 || r.Joining { // not a whole report, or the node does not have the cluster's settings yet
		return
	}
	c.room.Room[from] = r.Room.Room
	for _, g := range r.Groups {
		c.room.Pinned[g.Partition] = r.Room.Pinned[g.Partition]
		c.room.Stored[g.Partition] = r.Room.Stored[g.Partition]
		c.room.QuotaNeeds[g.Partition] = r.Room.QuotaNeeds[g.Partition]
	}
}

// observeRoom returns a copy of the measurements. It omits nodes that have restarted since they reported,
// possibly with another maxmemory. The caller must hold c.mu.
func (c *controller) observeRoom(s *meta.State) placement.Memory {
	m := placement.NewMemory()
	for id, room := range c.room.Room {
		if n := s.Nodes[id]; n != nil && n.Incarnation == c.nodes[id].incarnation {
			m.Room[id] = room
		}
	}
	for p, bytes := range c.room.Pinned {
		if p < len(s.Partitions) {
			m.Pinned[p], m.Stored[p], m.QuotaNeeds[p] = bytes, c.room.Stored[p], c.room.QuotaNeeds[p]
		}
	}
	return m
}

// lacksRoom reports whether a partition needs another replica, for which no node has room.
func lacksRoom(s *meta.State, part *meta.Partition) bool {
	if part.NoRoom == "" {
		return false
	}
	return liveVoters(s, part) < s.Replicas || slices.ContainsFunc(part.Replicas, func(r meta.Replica) bool {
		n := s.Nodes[r.Node]
		return n == nil || n.State != meta.Active || n.Silent
	})
}
