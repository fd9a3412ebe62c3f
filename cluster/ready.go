package cluster

import (
	"fmt"

	"github.com/cachedserver/cached/cluster/meta"
)

// Ready says whether all replicas assigned to this node surely have their votes and
// no partition waits for one here; else why not: whoever restarts one node after the
// other goes on by it. Before the cluster is first formed a node is ready: others may
// be waiting for it to be started.
func (n *Node) Ready() (bool, string) {
	switch s := n.Meta(); {
	case n.draining.Load():
		return false, "leaving"
	case n.bus == nil:
		return false, "not started"
	case n.diskFault() != "":
		return false, "cannot write the WAL: " + n.diskFault()
	case !s.Born() && n.bus.ClusterID() == "": // not me.Cluster, which joinLoop writes
		return n.options.BootstrapExpect > 0, "not a member of a cluster yet: see the node's log for the reason"
	case !s.Born() || !n.isMember(): // isMember may see a newer state than s
		return false, "not a member of the cluster yet"
	case s.Partitions[0].Epoch == 0:
		return true, ""
	case n.wal != nil && n.wal.Fault() != nil: // watchDisk has not seen it yet
		return false, "cannot write the WAL: the last write failed"
	case n.metadata.voters() < n.votesWanted(s):
		return false, "the Raft group that stores cluster metadata does not have all its voting members yet"
	default:
		return n.allVote(s)
	}
}

func (n *Node) allVote(s *meta.State) (bool, string) {
	waiting, carried := 0, 0
	for p, part := range s.Partitions {
		r := part.Find(n.me.Node)
		if r == nil {
			continue
		}
		carried++
		if r.Role == meta.Learner || r.Role == meta.Promoting || n.replicaOf(p) == nil || s.Dead(r) {
			waiting++
		}
	}
	if waiting > 0 {
		return false, fmt.Sprintf("%d of %d replicas are resyncing or waiting to become voters", waiting, carried)
	}
	// A node that has just come back carries nothing until replicas are assigned
	// to it again: it is not ready while partitions are short of copies.
	want := copiesWanted(s)
	for p, part := range s.Partitions {
		if len(part.Replicas) < want {
			return false, fmt.Sprintf("partition %d has %d of %d replicas", p, len(part.Replicas), want)
		}
	}
	return true, ""
}
