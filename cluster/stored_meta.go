package cluster

import (
	"maps"

	"github.com/cachedserver/cached/cluster/meta"
)

// A restarted node applies its metadata log only when a leader reports what is committed. Without
// a majority that never happens, so status and recovery read the log instead.

// awaitsMetaLeader reports whether the node has not rejoined its cluster and sees no metadata leader.
func (t *metadata) awaitsMetaLeader() bool {
	return t.group.Load() != nil && !t.isMember() && !t.wasRemoved(t.Meta()) && t.leader() == ""
}

// StoredMeta returns Meta, except on a restarted node without a metadata leader. There it returns
// the state that Recover would start from, which may include uncommitted changes.
func (t *metadata) StoredMeta() *meta.State {
	s := t.Meta()
	if !t.awaitsMetaLeader() {
		return s
	}
	entries, err := t.group.Load().Unapplied(func() { s = t.Meta() })
	if err != nil {
		t.log.Warn("cannot read the latest changes to the cluster metadata", "error", err)
	}
	for _, data := range entries {
		if cmd, err := meta.Decode(data[min(8, len(data)):]); err == nil { // see metadata.Apply for the format
			s, _ = meta.Apply(s, cmd) //nolint:errcheck // a refused command changes nothing
		}
	}
	return withLineage(s, t.me.Node, t.proc.Lineage())
}

// afterRejoins returns s with the lineages that the members have reported.
func afterRejoins(s *meta.State, accounts map[NodeID]nodeAccount) *meta.State {
	for _, id := range s.NodeIDs() {
		s = withLineage(s, id, accounts[id].Lineage)
	}
	return s
}

// withLineage returns s with the lineage that a restarted node will register when it rejoins,
// so that the replicas it has lost count as dead. A lineage of 0 is unknown.
func withLineage(s *meta.State, id NodeID, lineage uint64) *meta.State {
	if s.Nodes[id] == nil || lineage == 0 || s.Nodes[id].Lineage == lineage {
		return s
	}
	next, node := *s, *s.Nodes[id]
	node.Lineage = lineage
	next.Nodes = maps.Clone(s.Nodes)
	next.Nodes[id] = &node
	return &next
}
