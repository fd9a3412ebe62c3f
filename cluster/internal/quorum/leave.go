package quorum

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// NeededOf is how many of so many voters must be there besides one that leaves. Where
// there are to be two copies, the other waits for it to come back. But two of three, while
// the third is being filled, are not to become one, which would be no majority: the one
// that leaves waits for the third.
func NeededOf(voters, copies int) int {
	if voters == 2 && copies == 2 {
		return 1
	}
	return voters/2 + 1
}

// ShortOfVotes says whether the meta group would lose its live majority with a node. One
// that votes alone may go: nothing changes in the cluster until it is back.
func ShortOfVotes(electorate []meta.NodeID, without meta.NodeID, there map[meta.NodeID]uint64) string {
	others := 0
	for _, node := range electorate {
		if _, answers := there[node]; answers && node != without {
			others++
		}
	}
	if len(electorate) == 1 || !slices.Contains(electorate, without) || others >= NeededOf(len(electorate), 2) {
		return ""
	}
	return fmt.Sprintf("without this node, the cluster metadata has no quorum: only %d of %d voting nodes remain", others, len(electorate))
}

// Short says which partition would lose its live majority with a node.
func Short(s *meta.State, without meta.NodeID, there map[meta.NodeID]uint64) string {
	copies := CopiesWanted(s)
	for p, part := range s.Partitions {
		mine := part.Find(without)
		if mine == nil || mine.Role == meta.Learner && !replacesMissingVoter(s, part, without, there) || s.Dead(mine) {
			continue
		}
		voters, others, unsure := tally(s, part, without, there)
		if voters+unsure == 1 { // it may not lead yet, for example just after a recovery
			if why := OnlyReplica(s, p, without); why != "" {
				return why
			}
		}
		if voters+unsure > 1 && others < NeededOf(voters, min(copies, s.ReplicasOf(part))) {
			return fmt.Sprintf("without this node, partition %d has no quorum: only %d of %d replicas remain", p, others, voters+unsure)
		}
	}
	return ""
}

// Redundant reports whether every durable partition of a node keeps its data and its majority on the nodes that are there.
func Redundant(s *meta.State, node meta.NodeID, there map[meta.NodeID]uint64) bool {
	copies := CopiesWanted(s)
	return !slices.ContainsFunc(s.DurablePartitions(), func(part *meta.Partition) bool {
		mine := part.Find(node)
		if mine == nil || s.Dead(mine) {
			return false
		}
		voters, others, _ := tally(s, part, node, there)
		return others < NeededOf(voters, copies)
	})
}

// replacesMissingVoter reports whether a node's learner may take over the vote of a node that is retired or down.
// Such a learner must count itself as a voter, because it can still be promoted just after it exits.
func replacesMissingVoter(s *meta.State, part *meta.Partition, learner meta.NodeID, there map[meta.NodeID]uint64) bool {
	return !s.IsRetired(learner) && slices.ContainsFunc(part.Replicas, func(r meta.Replica) bool {
		down := r.Role != meta.Learner && !isThere(&r, there)
		return s.IsRetired(r.Node) || down && !s.StandsByIn(part, learner)
	})
}

// isThere reports whether the node of a replica has replied, with the replica's lineage if it is durable.
func isThere(r *meta.Replica, there map[meta.NodeID]uint64) bool {
	lineage, answers := there[r.Node]
	return answers && (r.Cache || lineage == r.Lineage)
}

// tally counts who votes in a partition, and who of them is there without a node. Unsure
// are those that are there and about to get a vote, or to lose it: the others must suffice
// without them, and then do so with them, too.
func tally(s *meta.State, part *meta.Partition, without meta.NodeID, there map[meta.NodeID]uint64) (voters, others, unsure int) {
	for i := range part.Replicas {
		r := &part.Replicas[i]
		switch stays := r.Node != without && isThere(r, there) && !s.Dead(r); {
		case r.Role == meta.Learner && r.Node != without:
		case !stays:
			voters++
		case r.Role == meta.Promoting || r.Role == meta.Expelling:
			unsure++
		default:
			voters, others = voters+1, others+1
		}
	}
	return voters, others, unsure
}

// CopiesWanted is how many copies of a partition there are to be with the present members.
func CopiesWanted(s *meta.State) int {
	active := 0
	for _, m := range s.Nodes {
		if m.State == meta.Active {
			active++
		}
	}
	return min(s.Replicas, active)
}

// OnlyReplica returns why the only voter of partition p must stay, or "" if no other replica will be built.
func OnlyReplica(s *meta.State, p int, voter meta.NodeID) string {
	active := 0
	for _, m := range s.Nodes {
		if m.State == meta.Active && m.ID != voter {
			active++
		}
	}
	if active == 0 || s.Replicas == 1 {
		return ""
	}
	return fmt.Sprintf("this node has the only replica of partition %d", p)
}
