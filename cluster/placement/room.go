package placement

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/ring"
)

// This file keeps a new replica off a node that cannot hold it even after evictions. Only pinned bytes
// count here: those that the eviction policies may not evict. space.go avoids the evictions.

// headroomShare: a node that cannot take all of its replicas keeps 1/headroomShare of its capacity
// free for writes. Filling it would stop the writes without making the cluster fully redundant.
const headroomShare = 16

// Room is the amount of data that a node can hold. The zero value means that there is no limit.
type Room struct {
	Capacity int64 `json:"capacity"` // with the node's present buffers; writes are refused beyond it
	Ceiling  int64 `json:"ceiling"`  // without buffers; no earlier Capacity was higher
}

// Memory is what the nodes have reported about their memory.
type Memory struct {
	Room   map[NodeID]Room // of the nodes that have reported
	Pinned map[int]int64   // by partition, from its last leader
	Stored map[int]int64   // like Pinned, but including the evictable keys; since meta.FeatureRelease9
}

// NodesWithoutRoom returns the nodes that could not hold their share of the replicas if the given node were replaced.
func NodesWithoutRoom(s *meta.State, m Memory, replaced NodeID) []NodeID {
	pl := &planner{state: s, seen: &Observations{Memory: m, Nodes: map[NodeID]Health{replaced: {}}}}
	pl.desired = pl.place(ring.Limits{})
	return slices.DeleteFunc(s.NodeIDs(), func(id NodeID) bool { return !pl.mayCarry(id) || pl.shareFits(id) })
}

// pinnedOn returns the pinned bytes of the replicas that a node has or was assigned in this plan, and
// those of the further replicas that the ring wants on it.
func (pl *planner) pinnedOn(id NodeID) (held, wanted int64) {
	for p, bytes := range pl.seen.Memory.Pinned { // order: summed
		if pl.holds(p, id) {
			held += bytes
		} else if slices.Contains(pl.desired[p], id) {
			wanted += bytes
		}
	}
	return held, wanted
}

// shareFits reports whether a node can hold all the replicas that the ring wants on it. A node of a complete
// cluster may use its ceiling, so that it gets back the replicas with which it was full before a restart.
func (pl *planner) shareFits(id NodeID) bool {
	room := pl.seen.Memory.Room[id]
	limit := room.Capacity
	if len(pl.members()) == len(pl.state.Nodes) {
		limit = max(room.Ceiling, pl.provenRoom(id))
	}
	held, wanted := pl.pinnedOn(id)
	return room == Room{} || held+wanted <= limit
}

// provenRoom returns the most pinned bytes on another node that has no more memory than the given one. They
// may exceed the ceiling, for example after an import from a standalone node, which has less overhead.
func (pl *planner) provenRoom(id NodeID) (most int64) {
	memory := pl.state.Nodes[id].Memory
	for other, n := range pl.state.Nodes { // order: the maximum
		if other != id && 0 < n.Memory && n.Memory <= memory {
			held, _ := pl.pinnedOn(other)
			most = max(most, held)
		}
	}
	return most
}

// fitsWithHeadroom reports whether a node can add a replica of the partition and still accept writes.
func (v *view) fitsWithHeadroom(id NodeID) bool {
	room, reported := v.seen.Memory.Room[id]
	held, _ := v.pinnedOn(id)
	return reported && (room == Room{} || held+v.seen.Memory.Pinned[v.p] <= room.Capacity-room.Capacity/headroomShare)
}

// roomFor returns the node that gets the replica which the ring wants on id, or "" if none has room.
// It returns false while reports are missing.
func (v *view) roomFor(id NodeID, want []NodeID) (target NodeID, known bool) {
	if v.measuresSpace() && v.hasAllReplicas(v.p) {
		if _, reported := v.seen.Memory.Room[id]; !reported || len(v.seen.Memory.Stored) < len(v.state.Partitions) && !v.counted() {
			return "", false
		}
		if room, limited := v.limits.Room[id]; limited && v.storedOn(id)+v.limits.Sizes[v.p] > room {
			return "", true // other replicas must leave the node first
		}
	}
	// Retired nodes exit at their deadline, and the partition would lose its majority.
	if v.state.Feature < meta.FeatureRelease7 || v.seen.Memory.Pinned[v.p] == 0 || v.state.PartitionNeedsRetired(v.part) {
		return id, true
	}
	if _, reported := v.seen.Memory.Room[id]; !reported || len(v.seen.Memory.Pinned) < len(v.state.Partitions) && !v.counted() {
		return "", false
	}
	if v.shareFits(id) {
		return id, true
	}
	staying := v.staying(v.p)
	if len(staying) >= len(want) { // the move would only balance the nodes
		return "", true
	}
	if v.fitsWithHeadroom(id) {
		return id, true
	}
	for _, n := range v.members() {
		crowded := n.Zone != v.state.Nodes[id].Zone && slices.ContainsFunc(staying, func(r meta.Replica) bool { return v.state.Nodes[r.Node].Zone == n.Zone })
		if v.part.Find(n.ID) == nil && v.seen.Nodes[n.ID].Alive && !crowded && v.fitsWithHeadroom(n.ID) {
			return n.ID, v.fills[n.ID] < fillsPerNode
		}
	}
	return "", true
}

// noteNoRoom records the node that has no room for the partition's next replica, or "" if there is none.
func (v *view) noteNoRoom(id NodeID) (Step, bool) {
	why := "the partition's keys do not fit into the node's maxmemory"
	if id == "" {
		why = "the partition no longer waits for room"
	}
	return Step{Action: Commit, Why: why, Command: meta.Command{Kind: meta.SetNoRoom, Partition: v.p, Epoch: v.part.Epoch, ID: id}}, v.part.NoRoom != id
}
