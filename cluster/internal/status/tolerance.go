package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
)

// Tolerance is the number of nodes that can fail together right now, whichever they are, while all
// durable keys remain available and the metadata group keeps its majority.
type Tolerance struct {
	Failures int    `json:"node_failures"`
	Why      string `json:"why,omitempty"`    // set if Failures is 0
	Remedy   string `json:"remedy,omitempty"` // set if Failures is 0
}

func (g *View) tolerance() *Tolerance {
	const repair = "fix the problems that cached status lists, and wait for resyncs to finish"
	failures, fragile := g.out.Meta.Alive-len(g.unreliableVoters())-g.out.Meta.Needed, 0
	for p := range g.durable() {
		spare := g.spareReplicas(p)
		if failures = min(failures, spare); spare <= 0 {
			fragile++
		}
	}
	switch nodes := len(g.state.Nodes); {
	case !g.state.Born() || g.removed:
		return &Tolerance{Why: "this node is not a member and cannot check the cluster", Remedy: "run " + g.suggestStatus("on a member of the cluster")}
	case g.out.State == statusDown:
		return &Tolerance{Why: "some keys are already unavailable", Remedy: repair}
	case failures > 0:
		return &Tolerance{Failures: failures}
	case nodes == 1:
		return &Tolerance{Why: "it has only one node", Remedy: g.addNodesRemedy(2)}
	case nodes == 2:
		return &Tolerance{Why: "one node of a two-node cluster is not a majority", Remedy: g.addNodesRemedy(1)}
	case g.state.Replicas == 1:
		return &Tolerance{Why: "each partition has only one replica", Remedy: "run CONFIG SET replicas 3"}
	case g.state.Replicas == 2 && g.inFullStop():
		return &Tolerance{Why: "an unreachable replica is not fenced while prepare-stop is in effect", Remedy: "run " + g.suggest("prepare-stop", "--undo")}
	case fragile > 0:
		why := fmt.Sprintf("%d of %d partitions cannot tolerate the loss of a replica", fragile, g.out.Count)
		return &Tolerance{Why: why + g.fragileCause(), Remedy: cmp.Or(g.roomRemedy(), repair)}
	}
	why := "losing one more voting node would leave the cluster metadata without a majority"
	if ids := append(g.silent(g.out.Meta.Voters), g.unreliableVoters()...); len(ids) > 0 {
		why += ", because it cannot rely on " + nameNodes(ids)
	}
	return &Tolerance{Why: why, Remedy: repair}
}

// unreliableVoters returns the metadata voters that answer, but have no working disk or are shutting down.
func (g *View) unreliableVoters() []meta.NodeID {
	return slices.DeleteFunc(slices.Clone(g.out.Meta.Voters), func(id meta.NodeID) bool {
		a, answers := g.accounts[id]
		return !answers || a.Fault == "" && !g.state.IsStopped(id)
	})
}

// inFullStop reports whether cached prepare-stop is in effect on any member.
func (g *View) inFullStop() bool {
	return slices.ContainsFunc(g.state.NodeIDs(), g.state.InFullStop)
}

// replicaFault returns why a partition cannot rely on a replica after a failure, as a phrase about its node, or "".
func (g *View) replicaFault(r ReplicaStatus) string {
	switch a, answers := g.accounts[r.Node]; {
	case !answers:
		return "is unreachable"
	case g.state.IsStopped(r.Node):
		return "is shutting down"
	case a.Fault != "" && a.Durable:
		return "cannot write its WAL"
	case a.Unanswered:
		return "gets no replies from the other nodes"
	case a.Clock == clock.Unchecked:
		return "cannot lead until its clock has been checked"
	case r.Dead || !r.CaughtUp:
		return "has not caught up"
	}
	return ""
}

// fragileCause returns a clause that names a node because of which a partition has no spare replica, or "".
func (g *View) fragileCause() string {
	for p, part := range g.durable() {
		for _, r := range part.Replicas {
			if fault := g.replicaFault(r); fault != "" && g.spareReplicas(p) <= 0 {
				return ", because node " + r.Node + " " + fault
			}
		}
	}
	return ""
}

// spareReplicas returns how many more replicas a partition can lose and remain available, after the given nodes have failed.
func (g *View) spareReplicas(p int, lost ...meta.NodeID) int {
	voters, healthy := 0, 0
	for i, r := range g.out.Partitions[p].Replicas {
		role := g.state.Partitions[p].Replicas[i].Role
		fails := slices.Contains(lost, r.Node)
		if role == meta.Learner || role == meta.Promoting && !fails || role == meta.Expelling && !r.Known {
			continue
		}
		voters++
		if g.replicaFault(r) == "" && !fails {
			healthy++
		}
	}
	if voters == 2 && g.state.Arbitrates() && !g.inFullStop() {
		return healthy - 1
	}
	return healthy - (voters/2 + 1)
}

// rebuildObstacle returns the reason why other nodes cannot rebuild an unreachable node's replicas, or "".
func (g *View) rebuildObstacle(id meta.NodeID) string {
	if g.out.Meta.Alive < g.out.Meta.Needed {
		return "the metadata group has no majority"
	}
	for p, part := range g.state.DurablePartitions() {
		if part.Find(id) != nil && g.out.Partitions[p].Leader == "" {
			return "their partitions have no leader"
		}
	}
	if active := g.activeNodes(); len(active)-len(g.silent(active)) < g.state.Replicas {
		return "no other node is available for them"
	}
	if full := g.nodesWithoutRoom(id); len(full) > 0 {
		return "they do not all fit into the maxmemory of " + nameNodes(full)
	}
	return ""
}

// rebuildOutlook describes what happens to the replicas of a node after dead-after.
func (g *View) rebuildOutlook(id meta.NodeID) string {
	if g.state.Carries(id) == 0 {
		return "It has no replicas left"
	}
	if obstacle := g.rebuildObstacle(id); obstacle != "" {
		return "Its replicas cannot be rebuilt while " + obstacle
	}
	return "Its replicas are reassigned to other nodes"
}
