package metagroup

import (
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
)

// A restarted node applies its metadata log only when a leader reports what is committed. Without
// a majority that never happens, so status and recovery read the log instead.

// AwaitsMetaLeader reports whether the node has not rejoined its cluster and sees no metadata leader.
func (t *Replica) AwaitsMetaLeader() bool {
	return t.group.Load() != nil && !t.IsMember() && !t.WasRemoved(t.Meta()) && t.Leader() == ""
}

// StoredMeta returns Meta, except on a restarted node without a metadata leader. There it returns
// the state that Recover would start from, which may include uncommitted changes.
func (t *Replica) StoredMeta() *meta.State {
	s := t.Meta()
	if !t.AwaitsMetaLeader() {
		return s
	}
	entries, err := t.group.Load().Unapplied(func() { s = t.Meta() })
	if err != nil {
		t.log.Warn("cannot read the latest changes to the cluster metadata", "error", err)
	}
	for _, data := range entries {
		if cmd, err := meta.Decode(data[min(8, len(data)):]); err == nil { // see Replica.Apply for the format
			s, _ = meta.Apply(s, cmd) //nolint:errcheck // a refused command changes nothing
		}
	}
	return quorum.WithLineage(s, t.me.Node, t.proc.Lineage())
}

// MetaEnd tells what this node's log of the metadata ends with: of several
// survivors the one with the largest (term, index) is the one to recover from.
func (t *Replica) MetaEnd() (term, index uint64) {
	if g := t.group.Load(); g != nil {
		return g.End()
	}
	return 0, 0
}
