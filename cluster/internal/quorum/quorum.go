package quorum

import (
	"maps"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// VotersOf returns the nodes that vote in a group.
func VotersOf(g *group.Group) (voters []meta.NodeID) {
	for _, s := range g.Configuration().Servers {
		if node, _ := wire.ServerOf(s.ID); s.Voter {
			voters = append(voters, node)
		}
	}
	return voters
}

// IsMajority reports whether more than half of the nodes satisfy f.
func IsMajority(nodes []meta.NodeID, f func(meta.NodeID) bool) bool {
	count := 0
	for _, id := range nodes {
		if f(id) {
			count++
		}
	}
	return 2*count > len(nodes)
}

// IsWritable reports whether a partition can commit entries with only the nodes that work, after
// fencing if necessary.
func IsWritable(s *meta.State, part *meta.Partition, electorate []meta.NodeID, works func(meta.NodeID) bool) bool {
	var voters []meta.NodeID
	for i := range part.Replicas {
		if r := &part.Replicas[i]; IsVoter(s, r) {
			voters = append(voters, r.Node)
		}
	}
	return CanCommit(voters, s.Arbitrates() && IsMajority(electorate, works), works)
}

// CanCommit reports whether the working voters suffice. One of two does if the other can be fenced.
func CanCommit(voters []meta.NodeID, canFence bool, works func(meta.NodeID) bool) bool {
	return IsMajority(voters, works) || canFence && len(voters) == 2 && slices.ContainsFunc(voters, works)
}

// IsVoter reports whether a replica certainly votes and is not proven dead.
func IsVoter(s *meta.State, r *meta.Replica) bool {
	return (r.Role == meta.Voter || r.Role == meta.Leaving) && !s.Dead(r)
}

// LiveVoters counts the replicas of a partition that certainly vote and are not proven dead.
func LiveVoters(s *meta.State, part *meta.Partition) (voters int) {
	for i := range part.Replicas {
		if IsVoter(s, &part.Replicas[i]) {
			voters++
		}
	}
	return voters
}

// HeardLately judges the time since a peer's last answer; one below 0 is none in this term.
func HeardLately(since, heartbeat time.Duration) bool { return since >= 0 && since < 2*heartbeat }

// LacksRoom reports whether a partition needs another replica, for which no node has room.
func LacksRoom(s *meta.State, part *meta.Partition) bool {
	if part.NoRoom == "" {
		return false
	}
	return LiveVoters(s, part) < s.ReplicasOf(part) || slices.ContainsFunc(part.Replicas, func(r meta.Replica) bool {
		n := s.Nodes[r.Node]
		return n == nil || n.State != meta.Active || n.Silent
	})
}

// AwaitsCopy reports whether a partition has lost its majority for good, and members may have its data on disk.
func AwaitsCopy(s *meta.State, part *meta.Partition) bool {
	return len(s.FormerReplicas(part)) > 0 && s.QuorumLost(part)
}

// WithLineage returns s with the lineage that a restarted node will register when it rejoins,
// so that the replicas it has lost count as dead. A lineage of 0 is unknown.
func WithLineage(s *meta.State, id meta.NodeID, lineage uint64) *meta.State {
	if s.Nodes[id] == nil || lineage == 0 || s.Nodes[id].Lineage == lineage {
		return s
	}
	next, node := *s, *s.Nodes[id]
	node.Lineage = lineage
	next.Nodes = maps.Clone(s.Nodes)
	next.Nodes[id] = &node
	return &next
}
