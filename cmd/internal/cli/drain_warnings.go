package cli

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster"
)

// warnOfDrain prints the consequence of moving all replicas off n, if there is one.
func (c *change) warnOfDrain(s *cluster.Status, n *cluster.NodeStatus) {
	if text := c.drainWarning(s, n); text != "" {
		fmt.Fprintln(c.std.err, "warning:", text)
	}
}

func (t *target) drainWarning(s *cluster.Status, n *cluster.NodeStatus) string {
	others, free, unlimited := 0, int64(0), false
	for i := range s.Nodes {
		if other := &s.Nodes[i]; other.ID != n.ID && other.State == "alive" {
			others++
			free += max(other.MemoryMax-other.MemoryUsed, 0)
			unlimited = unlimited || other.MemoryMax == 0
		}
	}
	switch {
	case n.Replicas == 0:
	case others == 0:
		return fmt.Sprintf("no other node can take the replicas of %s. They move as soon as a node becomes available, even if you interrupt this command. To cancel, run %s", n.ID, t.command("drain", "--undo", n.ID))
	case others < s.Copies:
		return fmt.Sprintf("without %s, each partition has only %d of its %d replicas. Add a node to restore full replication", n.ID, others, s.Copies)
	case !unlimited && n.Dataset > free:
		return fmt.Sprintf("%s holds %s of data, but the other nodes have only %s free. They will evict cached keys to make room, and the move waits if the protected keys do not fit", n.ID, size(n.Dataset), size(free))
	}
	return ""
}

// stopAdvice says whether a drained node can be stopped. It keeps its vote if no other node can take it.
func (t *target) stopAdvice(s *cluster.Status, id string) string {
	if !slices.Contains(s.Meta.Voters, id) {
		return "You can stop it now."
	}
	return fmt.Sprintf("It still votes on cluster metadata, and %d of the %d voters must keep running. To retire it, run %s before you stop it.", s.Meta.Needed, len(s.Meta.Voters), t.command("remove", id))
}
