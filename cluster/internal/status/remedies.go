package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/remedy"
)

// A remedy advises waiting only if the cluster can make progress without an operator.

// No remedy advises restarting an unreachable node, because it may only be slow or cut off.
const keepRunning = "Do not restart a running node, because its memory may hold the last copy of some keys"

// suggest lists a command in the status, and returns its text.
func (g *View) suggest(args ...string) string { return g.out.Commands.Suggest(args...) }

// suggestStatus suggests asking a different node for its status.
func (g *View) suggestStatus(where string) string {
	return g.out.Commands.Add(remedy.Command{Args: []string{"status"}, Where: where})
}

// restartCaution follows the advice to change a setting that needs a restart.
const restartCaution = "Without persistence, restart a node only while other nodes have all its keys, or after cached backup"

// startStopped advises starting those unreachable nodes whose process has exited.
func startStopped(ids ...meta.NodeID) string {
	if len(ids) == 1 {
		return "start " + ids[0] + " if it is not running"
	}
	return "start " + strings.Join(ids, ", ") + " if they are not running"
}

// activeNodes returns the members that placement may give replicas to.
func (g *View) activeNodes() []meta.NodeID {
	return slices.DeleteFunc(g.state.NodeIDs(), func(id meta.NodeID) bool {
		n := g.state.Nodes[id]
		return n.State != meta.Active || n.Silent
	})
}

// isReplaceable reports whether other nodes will take over from an active node after dead-after.
func (g *View) isReplaceable(id meta.NodeID) bool {
	return slices.Contains(g.activeNodes(), id) && g.rebuildObstacle(id) == ""
}

// answeringMembers counts the reachable members that may get a metadata vote.
func (g *View) answeringMembers() (count int) {
	for _, n := range g.out.Nodes {
		if m := g.state.Nodes[n.ID]; n.Answers && m.State != meta.Removed && !m.Retired {
			count++
		}
	}
	return count
}

// addNodesRemedy explains how to get more active nodes.
func (g *View) addNodesRemedy(needed int) string {
	remedy := fmt.Sprintf("start more nodes with cached --join HOST:BUSPORT (the cluster needs %d more)", needed)
	for _, n := range g.out.Nodes {
		if m := g.state.Nodes[n.ID]; n.Answers && m.State == meta.Draining && !m.Stopped {
			return remedy + ", or run " + g.suggest("drain", "--undo", n.ID)
		}
	}
	return remedy
}

// creationRemedy is for a cluster whose partitions do not exist yet.
func (g *View) creationRemedy() string {
	if needed := max(g.state.Expect, 1) - len(g.activeNodes()); needed > 0 {
		return "start as many nodes as --bootstrap-expect specifies, or " + g.addNodesRemedy(needed)
	}
	return g.waitUnlessBlocked("wait a moment and check again")
}

// electionRemedy is for leaderless partitions whose surviving replicas are all reachable.
func (g *View) electionRemedy(leaderless []int) string {
	if remedy := g.awaitedCopyRemedy(); remedy != "" {
		return remedy
	}
	for _, n := range g.out.Nodes {
		if slices.ContainsFunc(g.accounts[n.ID].Withheld, func(p int) bool { return slices.Contains(leaderless, p) }) {
			return "repair the disk of node " + n.ID + " or free up space on it. The node has a copy of the keys, and retries the recovery automatically"
		}
	}
	for _, n := range g.out.Nodes {
		for _, p := range g.accounts[n.ID].Unreadable {
			if slices.Contains(leaderless, p) && g.out.Partitions[p].Copy == nil {
				return fmt.Sprintf("restore the data directory of node %s, whose WAL is unreadable. "+
					"To continue with empty partitions instead, delete its %s* directories and restart it", n.ID, datadir.WALDir+datadir.AsideSuffix)
			}
		}
	}
	if len(g.activeNodes()) == 0 {
		return g.addNodesRemedy(1)
	}
	if remedy := g.clockRemedy(); remedy != "" {
		return remedy
	}
	return g.waitUnlessBlocked("wait a few seconds for leader elections to finish")
}

// resyncRemedy is for partitions that lack replicas although there are enough nodes.
func (g *View) resyncRemedy() string {
	if g.out.Led < g.out.Count {
		return "first fix the partitions that have no leader, because replicas resync from their leader"
	}
	if remedy := g.roomRemedy(); remedy != "" {
		return remedy
	}
	return g.waitUnlessBlocked("wait for the replicas to resync; " + g.suggest("status", "--watch") + " shows the progress")
}

// waitUnlessBlocked returns the advice to wait, unless a problem prevents automatic repairs.
func (g *View) waitUnlessBlocked(advice string) string {
	if m := g.out.Meta; m.Alive < m.Needed {
		return startStopped(g.silent(m.Voters)...) + "; the cluster cannot repair itself until a majority of the metadata group is running"
	}
	for _, n := range g.out.Nodes {
		if n.DiskFault != "" && n.Replicas > 0 {
			return "repair the disk of node " + n.ID + " or free up space on it, or run " + g.suggest("drain", n.ID)
		}
		if slow, isSlow := slowness[n.Health.Cause]; isSlow && n.Replicas > 0 {
			return "node " + n.ID + " is slow; " + g.unlessOverloaded(slow.remedy, n.ID)
		}
	}
	return advice
}
