package placement

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// retirements retires stopped nodes that have not returned within dead-after, and removes
// retired nodes that have exited and hold neither a replica nor a vote.
func (pl *planner) retirements() {
	s := pl.state
	for _, id := range s.NodeIDs() {
		n := s.Nodes[id]
		step := Step{Action: Commit, Partition: -1, Command: meta.Command{ID: id, Generation: n.Incarnation}}
		switch {
		case pl.seen.Nodes[id].Alive:
			continue
		case n.Silent && s.CanRetire(id, s.MinNodes()):
			step.Command.Kind, step.Command.Keep = meta.Retire, s.MinNodes()
			step.Why = "the node was shut down and has not restarted within the dead-after timeout"
		case n.Retired && s.Carries(id) == 0 && !slices.Contains(pl.seen.MetaVoters, id):
			step.Command.Kind, step.Why = meta.Depart, "the node was shut down and its replicas have moved"
		default:
			continue
		}
		pl.steps = append(pl.steps, step)
	}
}

// hasUrgentMoves reports whether a working partition would lose its majority if the retired
// nodes exited now. Those nodes have a deadline, so other partitions start no resync meanwhile.
func (pl *planner) hasUrgentMoves() bool {
	for p, part := range pl.state.Partitions {
		if pl.group(p).Leader != "" && pl.state.PartitionNeedsRetired(part) {
			return true
		}
	}
	return false
}
