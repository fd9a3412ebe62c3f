package status

import (
	"errors"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/meta"
)

// StartingStatus returns the status of a server whose cluster node has not started yet.
func StartingStatus(name string) *Status {
	return &Status{
		Name: name, State: "down", Nodes: []NodeStatus{}, Partitions: []PartitionStatus{},
		Problems: []Problem{{What: "this node is starting", Remedy: "wait, and run the command again", Down: true}},
	}
}

// judgeJoin reports why this node does not belong to a cluster yet.
func (g *View) judgeJoin() {
	if problems := g.in.Join.ClientPorts; len(problems) > 0 {
		g.out.Problems = append(g.out.Problems, problems...)
		return
	}
	const checkPorts = "check that --join lists bus ports (by default, the client port + 10000)"
	if err := g.in.Join.Refusal; err != nil {
		remedy := "correct the configuration and restart this node"
		if errors.Is(err, bus.ErrHandshake) {
			remedy += ". Also " + checkPorts
		}
		g.problem(true, remedy, "this node cannot join a cluster: %v", err)
		return
	}
	if err := g.in.Join.ExistingCluster; err != nil {
		g.problem(true, "check that the existing cluster is running. To create a new cluster because the old one is gone, restart this node", "this node is waiting to join an existing cluster: %v", err)
		return
	}
	g.problem(true, "start the missing nodes, and "+checkPorts+"; this node's log shows what it is waiting for", "the cluster is not formed yet")
}

// judgeHandshake reports a failed handshake with a member. Either side may be misconfigured.
func (g *View) judgeHandshake(id meta.NodeID, err error) {
	cause := err.Error()
	if errors.Is(err, bus.ErrUnproven) { // its text assumes that this node is the one to correct
		cause = "authentication failed"
	}
	g.problem(false, "check that all nodes have the same cluster-secret and tls-cluster settings, and correct the node that differs. "+restartCaution,
		"node %s is unreachable: %s", id, cause)
}

// unlessRunning returns the remedy for unreachable nodes, unless one of them is probably running.
// Restarting or recovering such a node would lose data without fixing the cause.
func (g *View) unlessRunning(unreachable []meta.NodeID, remedy string) string {
	for _, id := range unreachable {
		if g.rejected[id] != nil {
			return "first fix the failed handshake with " + id + ", which is probably still running. Only if it is not running, see docs/recover/quorum-loss.md"
		}
	}
	return g.unlessOverloaded(remedy+". "+keepRunning, append([]meta.NodeID{g.out.Asked}, unreachable...)...)
}

// judgeImport reports an unfinished import, which keeps the whole cluster from serving keys.
func (g *View) judgeImport() {
	if !g.state.Importing() {
		return
	}
	id := g.state.Import.Node
	remedy := "keep all nodes running until the import finishes"
	if _, reachable := g.accounts[id]; !reachable {
		remedy = startStopped(id) + ", to resume the import; only if that node is permanently lost, run " + g.suggest("recover", "--lost", id)
	}
	g.problem(true, remedy, "node %s has not finished importing its standalone data into the cluster. Until it finishes, commands fail with LOADING", id)
}
