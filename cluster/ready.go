package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

// Readiness has two users. A rolling restart must know that a starting node has restored
// the redundancy that its restart took away. A load balancer must know whether a node can
// serve. So a node checks its replicas only until they have all caught up once. After that,
// a replica that resyncs does not matter, because commands are forwarded to its leader.

// startupCheckEvery is how often a starting node checks its replicas.
const startupCheckEvery = 100 * time.Millisecond

const (
	// startupJoinTimeout is how long AwaitResync waits for a node to join its cluster.
	startupJoinTimeout = 5 * time.Second
	// startupStallTimeout is how long AwaitResync waits for a resync to begin or to advance.
	startupStallTimeout = 15 * time.Second
)

// Ready reports whether this node should receive clients, and the reason if it should not.
func (n *Node) Ready() (bool, string) {
	why := n.unreadyReason()
	return why == "", why
}

// AwaitResync waits until a started node is ready, or ctx ends. It also returns if the node cannot join or
// no resync advances, because the node may depend on others that a supervisor starts only afterwards.
func (n *Node) AwaitResync(ctx context.Context) {
	began, loaded := time.Now(), n.SaveProgress()
	stalled := time.NewTimer(startupStallTimeout)
	defer stalled.Stop()
	defer watchResyncs(n, func() { stalled.Reset(startupStallTimeout) })()
	for n.Starting() {
		if ready, _ := n.Ready(); ready || !n.metadata.IsMember() && time.Since(began) >= startupJoinTimeout {
			return
		}
		if now := n.SaveProgress(); now != loaded {
			loaded = now
			stalled.Reset(startupStallTimeout)
		}
		select {
		case <-ctx.Done():
			return
		case <-stalled.C:
			return
		case <-time.After(startupCheckEvery):
		}
	}
}

// Recovering reports whether this node keeps its logs on disk and has not finished starting.
func (n *Node) Recovering() bool { return n.replicas.WAL() != nil && n.Starting() }

func (n *Node) unreadyReason() string {
	s := n.Meta()
	switch self, fault := s.Nodes[n.me.Node], n.replicas.Fault(); {
	case n.proc.Draining():
		return "leaving"
	case n.proc.Bus() == nil:
		return "not started"
	case fault != "":
		return fault
	case n.replicas.WAL() != nil && (n.watch.DiskFault() != "" || n.replicas.WAL().Fault() != nil) && !n.diskFaultIsShared():
		return "cannot write the WAL: " + cmp.Or(n.watch.DiskFault(), "the last write failed")
	case !s.Born() && n.proc.Bus().ClusterID() == "": // not me.Cluster, which JoinLoop writes
		return n.joiner.OutsiderReason()
	case n.metadata.WasRemoved(s):
		return "this node was removed from the cluster"
	case self == nil || self.Incarnation != n.me.Incarnation:
		return "not a member of the cluster yet"
	case s.Outdated():
		return "waiting for members that last ran a release before " + meta.OldestRelease + "; run cached status"
	case s.Partitions[0].Epoch == 0:
		return n.joiner.FormingReason(s.Expect)
	case !n.Starting():
		return ""
	}
	now := time.Now()
	n.joinedAt.CompareAndSwap(nil, &now)
	voting, why := n.allVote(s)
	if voting {
		n.proc.FinishStartup()
	}
	return why
}

// diskFaultIsShared reports whether most other members also fail to write. This node then stays ready,
// because it serves reads as well as they do.
func (n *Node) diskFaultIsShared() bool {
	return quorum.IsMajority(n.metadata.Peers(), func(id NodeID) bool { return n.Health(id).DiskSuspect })
}

// startupLoop completes the startup even if nobody calls Ready.
func (n *Node) startupLoop() {
	for n.proc.Context().Err() == nil && n.Starting() {
		n.Ready()
		n.proc.SleepOrStop(startupCheckEvery)
	}
}

// allVote reports whether every replica that this node has or will get is a caught-up voter.
func (n *Node) allVote(s *meta.State) (bool, string) {
	waiting, total, elsewhere := 0, 0, 0
	for p, desired := range placement.Desired(s) {
		r, wanted := s.Partitions[p].Find(n.me.Node), slices.Contains(desired, n.me.Node)
		lostReplica := n.startedEmpty() || s.Partitions[p].Cache
		if full := s.Partitions[p].NoRoom; r == nil && full != "" {
			// A rolling restart must not continue without the replica. With a node missing, this one is needed to serve.
			if lostReplica && s.AllActive() && quorum.LacksRoom(s, s.Partitions[p]) && !n.awaitsNode(s, p) {
				return false, fmt.Sprintf("a replica of partition %d does not fit into the maxmemory of node %s", p, full)
			}
			continue
		}
		if r == nil && !wanted {
			if lostReplica && n.isBeingRebuilt(s, p, desired) {
				elsewhere++
			}
			continue
		}
		total++
		if r == nil || !quorum.IsVoter(s, r) || !n.caughtUp(s, p, r) {
			waiting++
		}
	}
	voters := n.metadata.Electorate()
	switch {
	case waiting > 0:
		return false, fmt.Sprintf("%d of %d replicas on this node are still resyncing or joining their partitions", waiting, total)
	case elsewhere > 0:
		return false, fmt.Sprintf("%d partitions have lost a replica; the replacements are being built on other nodes", elsewhere)
	case len(voters) < n.peers.VotesWanted(s) && !slices.Contains(voters, n.me.Node) && s.Nodes[n.me.Node].State == meta.Active:
		return false, "this node is waiting to become a voter of the Raft group that stores cluster metadata"
	}
	return true, ""
}

func (n *Node) startedEmpty() bool { return n.proc.Lineage() == n.me.Incarnation }

// awaitsNode reports whether p is a cache partition whose rebuild may be waiting for a member that is down.
func (n *Node) awaitsNode(s *meta.State, p int) bool {
	return s.Partitions[p].Cache && slices.ContainsFunc(s.NodeIDs(), func(id NodeID) bool { return !n.mayBeAlive(id) && !s.IsReplaced(id) })
}

// isBeingRebuilt reports whether partition p lacks a voter that a reachable node will provide.
// Placement may give a replica that this node lost in its restart to another node.
func (n *Node) isBeingRebuilt(s *meta.State, p int, desired []NodeID) bool {
	part := s.Partitions[p]
	return quorum.LiveVoters(s, part) < len(desired) && n.reachesQuorum(s, part) && slices.ContainsFunc(desired, func(id NodeID) bool {
		r := part.Find(id)
		return (r == nil || !quorum.IsVoter(s, r)) && n.mayBeAlive(id)
	})
}

// caughtUp reports whether this node's voter of partition p has applied what its leader committed.
func (n *Node) caughtUp(s *meta.State, p int, r *meta.Replica) bool {
	age, fresh, open := n.replicas.Freshness(p, r.Generation)
	if !open {
		return false
	}
	// It founded the group or was promoted because it had caught up. A founder waits for the first election.
	if leader, _ := n.peers.LeaderOf(p); (n.startedEmpty() || r.Cache) && leader != "" {
		return true
	}
	if fresh && age < n.proc.SilentAfter() {
		return true
	}
	// Without a quorum there is no leader to catch up with, and the other partitions need this node.
	return !n.reachesQuorum(s, s.Partitions[p])
}

// reachesQuorum reports whether a majority of a partition's voters may be running.
func (n *Node) reachesQuorum(s *meta.State, part *meta.Partition) bool {
	voters, alive := 0, 0
	for i := range part.Replicas {
		if r := &part.Replicas[i]; r.Role != meta.Learner {
			voters++
			if !s.Dead(r) && n.mayBeAlive(r.Node) {
				alive++
			}
		}
	}
	return 2*alive > voters
}

// mayBeAlive reports whether a starting node has heard from a member, or has not had time to.
func (n *Node) mayBeAlive(id NodeID) bool {
	return id == n.me.Node || n.peers.Book().Alive(id) || time.Since(*n.joinedAt.Load()) < n.proc.SilentAfter()
}

// ReachesMajority reports whether most members or most metadata voters respond to this node.
// If they do, missing leaders are no sign that this node is isolated.
func (n *Node) ReachesMajority() bool {
	mostRespond := func(nodes []NodeID) bool {
		responding := 0
		for _, id := range nodes {
			if id != "" && n.Responds(id) {
				responding++
			}
		}
		return 2*responding > len(nodes)
	}
	return mostRespond(n.metadata.Electorate()) || mostRespond(n.Meta().NodeIDs())
}
