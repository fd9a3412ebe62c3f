package status

import (
	"fmt"

	"github.com/cachedserver/cached/cluster/meta"
)

// ColocationStatus describes the colocated keys. With one partition, only Rules is set.
type ColocationStatus struct {
	Rules []string      `json:"rules"`
	Bytes int64         `json:"bytes,omitempty"` // an estimate
	Room  int64         `json:"room,omitempty"`  // the size that they can reach if all other evictable keys make way; 0 if unknown
	Nodes []meta.NodeID `json:"nodes,omitempty"` // that store them
}

// colocation returns nil if there are no rules.
func (g *View) colocation() *ColocationStatus {
	if g.state.Colocation.Rules == nil {
		return nil
	}
	x := &ColocationStatus{Rules: g.state.Colocation.Rules.Words(), Bytes: g.ColocatedBytes()}
	last, memory := g.out.Count-1, g.Memory()
	if last < 1 {
		return x
	}
	for _, r := range g.state.Partitions[last].Replicas {
		x.Nodes = append(x.Nodes, r.Node)
		room := memory.Room[r.Node].Capacity
		if room == 0 {
			continue
		}
		room -= max(memory.Pinned[last]-x.Bytes, 0)
		for p, part := range g.state.Partitions[:last] {
			if part.Find(r.Node) != nil {
				room -= memory.Pinned[p]
			}
		}
		if room = max(room, x.Bytes, 1); x.Room == 0 || room < x.Room {
			x.Room = room
		}
	}
	return x
}

// ColocatedBytes returns by how much the last partition exceeds the average of the others, which needs no scan.
func (g *View) ColocatedBytes() int64 {
	if g.state.Colocation.Rules == nil || g.out.Led < 2 {
		return 0
	}
	last := g.led[g.out.Count-1].group.Bytes
	return max(last-(g.out.Data.Bytes.Total-last)/int64(g.out.Led-1), 0)
}

// ShareOf returns bytes as a share of the dataset.
func (g *View) ShareOf(bytes int64) float64 {
	return min(float64(bytes)/float64(max(g.out.Data.Bytes.Total, 1)), 1)
}

// History merges the stored history of the durable keys with those of the nodes. An unsplit cluster can do without the latter.
func (g *View) History() (meta.History, error) {
	all := meta.History{}.Merge(g.state.History, 0)
	for _, id := range g.state.NodeIDs() {
		a, answered := g.accounts[id]
		if !answered && !g.state.CanSplit() {
			return all, fmt.Errorf("node %s does not respond", id)
		}
		all = all.Merge(a.History, 0)
	}
	for _, recent := range []meta.RecentPrefixes{all.Used, all.Busy, all.Bursts} {
		delete(recent, meta.CacheKeys)
	}
	return all, nil
}
