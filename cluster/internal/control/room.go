package control

import (
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// addRoom records the measurements in a node's report.
func (c *Controller) addRoom(from meta.NodeID, r *wire.Report) {
	if r.Incarnation == 0 || r.Joining { // not a whole report, or the node does not have the cluster's settings yet
		return
	}
	c.room.Room[from], c.room.Disk[from] = r.Room.Room, r.Room.DiskRoom
	for _, g := range r.Groups {
		c.room.Pinned[g.Partition] = r.Room.Pinned[g.Partition]
		c.room.Stored[g.Partition] = r.Room.Stored[g.Partition]
		c.room.QuotaNeeds[g.Partition] = r.Room.QuotaNeeds[g.Partition]
	}
}

// observeRoom returns a copy of the measurements. It omits nodes that have restarted since they reported,
// possibly with another maxmemory. The caller must hold c.mu.
func (c *Controller) observeRoom(s *meta.State) placement.Memory {
	m := placement.NewMemory()
	for id, room := range c.room.Room {
		if n := s.Nodes[id]; n != nil && n.Incarnation == c.nodes[id].incarnation {
			m.Room[id], m.Disk[id] = room, c.room.Disk[id]
		}
	}
	for p, bytes := range c.room.Pinned {
		if p < len(s.Partitions) {
			m.Pinned[p], m.Stored[p], m.QuotaNeeds[p] = bytes, c.room.Stored[p], c.room.QuotaNeeds[p]
		}
	}
	return m
}
