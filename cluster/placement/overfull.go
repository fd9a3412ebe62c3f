package placement

import "github.com/cachedserver/cached/cluster/meta"

// A node that has no room for its replicas, and nothing else to free, would block the writes of its partitions. It
// first gives up its leaders, whose work may be what takes its memory, and then as many replicas as necessary.

// Relief is what an overfull node asks the cluster to take from it.
type Relief uint8

// Each level includes the previous one.
const (
	NoRelief Relief = iota
	ShedLeaders
	ShedReplicas
)

// overfull removes the replica of an overfull or undersized node, if all other replicas are healthy and form a
// majority. One of the cache's two replicas is enough, because it has every write.
func (v *view) overfull() (Step, bool) {
	needed := max(v.state.Replicas/2+1, v.possible()-1)
	if v.part.Cache {
		needed = 1
	}
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		room := v.seen.Memory.Room[r.Node]
		asks := room.Relief == ShedReplicas && r.Node != v.group.Leader && v.keptOn(r.Node) > room.WithoutEvictions()
		if r.Role != meta.Voter || !asks && !v.outgrown(r.Node) {
			continue
		}
		if v.healthyOthers(r) >= needed && v.quorumWithout(r.Node, r.Generation) {
			return v.commit(meta.SetRole, r, meta.Expelling, "the replica does not fit on its node")
		}
	}
	return Step{}, false
}

// keptOn returns the bytes of a node's replicas, without those that it is giving up.
func (pl *planner) keptOn(id NodeID) (bytes int64) {
	for p, part := range pl.state.Partitions {
		if r := part.Find(id); r != nil && r.Role != meta.Expelling && !pl.state.Dead(r) {
			bytes += pl.seen.Memory.Stored[p]
		}
	}
	for _, s := range pl.steps {
		if c := s.Command; c.Kind == meta.SetRole && c.ID == id && c.Role == meta.Expelling {
			bytes -= pl.seen.Memory.Stored[s.Partition]
		}
	}
	return bytes
}

// shed reports whether a replica that is marked for removal must not wait for its substitute, because memory is short.
func (v *view) shed(r *meta.Replica) bool {
	return v.seen.Memory.Room[r.Node].Relief == ShedReplicas || v.part.NoRoom != "" && v.state.Replicas > 2
}
