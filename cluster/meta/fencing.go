package meta

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// This file decides when one of two replicas is fenced. ../ARBITRATION.md has the safety argument.

const (
	// maxSurvivors ensures that a majority of the survivors is all of them.
	maxSurvivors = 2

	// restartGrace is how long a node of an arbitrating cluster may be unreachable before its replicas
	// are placed elsewhere. Its partitions have a single replica in the meantime.
	restartGrace = 10 * time.Second
)

// Stalled is the report of a replica that has no leader.
type Stalled struct {
	LogEnd
	For time.Duration
}

// Arbitrates reports whether the metadata group fences unreachable replicas.
func (s *State) Arbitrates() bool {
	return s.Replicas == 2 && len(s.Nodes) >= 3 && s.Feature >= FeatureRelease6
}

func (r Replica) certainlyVotes() bool { return r.Role == Voter || r.Role == Leaving }

// votersExcept returns the replicas that may vote, without the given generation.
func (p *Partition) votersExcept(generation uint64) []Replica {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return r.Role == Learner || r.Generation == generation })
}

// fencedReplica returns the fenced replica, or nil.
func (p *Partition) fencedReplica() *Replica {
	if i := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.Generation == p.Fenced }); i >= 0 {
		return &p.Replicas[i]
	}
	return nil
}

// survivorsOf returns the replicas that can continue without the given one. It returns nil if they
// might lack an acknowledged write.
func (s *State) survivorsOf(p *Partition, fenced *Replica) []Replica {
	rest := p.votersExcept(fenced.Generation)
	switch {
	case len(rest) > maxSurvivors, !slices.ContainsFunc(rest, Replica.certainlyVotes):
		return nil
	case slices.ContainsFunc(rest, func(r Replica) bool { return s.Dead(&r) }):
		return nil
	case s.soleLives(p) && (len(rest) > 1 || rest[0].Generation != p.Sole): // the roles may not match the group yet
		return nil
	}
	return rest
}

func (s *State) fenceReplica(c *Command) error {
	p, r, err := s.replica(c)
	if err != nil {
		return err
	}
	if !s.Arbitrates() || p.Fenced != 0 || r.Role == Learner || s.survivorsOf(p, r) == nil {
		return errtext.Reword(ErrStale, "the replica of partition %d on node %s is unreachable, but cannot be removed safely", c.Partition, c.ID)
	}
	p.Fenced, r.Role = r.Generation, Expelling
	return nil
}

// checkFence refuses a SetRole or Unassign command that would invalidate a takeover in flight.
func (s *State) checkFence(p *Partition, r *Replica, c *Command) error {
	if p.Fenced == 0 || s.Dead(r) {
		return nil
	}
	othersVote := slices.ContainsFunc(p.votersExcept(r.Generation), Replica.certainlyVotes)
	var refused bool
	switch {
	case r.Generation == p.Fenced: // it regains its role only as the last voter of its group
		refused = c.Kind == SetRole && othersVote
	case c.Kind == Unassign:
		refused = r.Role != Learner
	default:
		refused = c.Role == Promoting || c.Role == Expelling && r.certainlyVotes() && !othersVote
	}
	if refused {
		return errtext.Reword(ErrStale, "cannot change the replicas of partition %d while an unreachable replica is being removed", c.Partition)
	}
	return nil
}

// arbitrate fences a replica of a stalled partition, or orders a survivor to take over.
func (pl *planner) arbitrate(p int, part *Partition) (Step, bool) {
	if len(pl.seen.Stalled[p]) == 0 {
		return Step{}, false
	}
	if fenced := part.fencedReplica(); fenced != nil {
		best := pl.bestSurvivor(p, fenced)
		if best == nil {
			return Step{}, false
		}
		return Step{Action: TakeOver, Leader: best.Node, Replica: *fenced, Survivors: part.votersExcept(part.Fenced), Why: "the partition must continue without its unreachable replica"}, true
	}
	if !pl.state.Arbitrates() {
		return Step{}, false
	}
	for _, r := range part.votersExcept(0) {
		if n := pl.state.Nodes[r.Node]; n != nil && n.FullStop && !n.Silent { // it returns with the rest of the cluster
			continue
		}
		wait, why := pl.seen.FenceAfter, "the replica is unreachable"
		best := pl.bestSurvivor(p, &r)
		switch {
		case best == nil:
			continue
		case pl.evacuates(r.Node):
			wait, why = 0, whyUnhealthy
		case pl.stalled(p, &r) == nil:
		case pl.evacuates(best.Node): // the other replica is the one to keep
			continue
		default: // a split vote may still resolve itself
			wait, why = 2*wait, "the replicas cannot elect a leader"
		}
		if best.For >= wait && best.For > 0 {
			return Step{Action: Commit, Why: why, Command: Command{Kind: FenceReplica, Partition: p, ID: r.Node, Generation: r.Generation}}, true
		}
	}
	return Step{}, false
}

// stalled returns the report of a replica that has its data and no leader, or nil.
func (pl *planner) stalled(p int, r *Replica) *Stalled {
	for i, report := range pl.seen.Stalled[p] {
		if report.Generation == r.Generation && report.Index > 0 && !pl.state.Dead(r) {
			return &pl.seen.Stalled[p][i]
		}
	}
	return nil
}

// bestSurvivor returns the survivor with the most up-to-date log. It returns nil unless all survivors
// are stalled, and the best one may lead and still counts the fenced replica as a voter.
func (pl *planner) bestSurvivor(p int, fenced *Replica) (best *Stalled) {
	for _, r := range pl.state.survivorsOf(pl.state.Partitions[p], fenced) {
		report := pl.stalled(p, &r)
		if report == nil {
			return nil
		}
		if best == nil || !report.votesFor(&best.LogEnd) {
			best = report
		}
	}
	if best == nil {
		return nil
	}
	if h := pl.seen.Nodes[best.Node]; !h.MayLead && !h.LastResort || !slices.Contains(best.Voters, fenced.Generation) {
		return nil
	}
	return best
}

// fenced removes the fenced replica of a partition that has a leader. It does not wait for a
// replacement, because no learner is promoted during a fence.
func (v *view) fenced() (Step, bool) {
	const why = "the partition has continued without this replica"
	r := v.part.fencedReplica()
	switch {
	case r == nil:
	case v.server(r) == nil:
		return v.commit(Unassign, r, 0, why)
	case !v.quorumWithout(r.Node, r.Generation):
	case r.Node != v.group.Leader:
		return v.order(Expel, *r, why)
	default:
		for _, to := range v.part.votersExcept(r.Generation) {
			if s := v.server(&to); s != nil && s.Voter && v.seen.Nodes[to.Node].MayLead {
				return v.order(Transfer, to, why)
			}
		}
	}
	return Step{}, false
}

const whyUnhealthy = "the replica's node is unhealthy"

// evacuates reports whether an unhealthy node must give up its replicas. With two replicas every write
// waits for both, so moving only the leaders would not help.
func (pl *planner) evacuates(id NodeID) bool {
	if !pl.state.Arbitrates() || !pl.seen.Nodes[id].Unhealthy {
		return false
	}
	healthy := 0
	for other, n := range pl.state.Nodes { // order: counted
		if h := pl.seen.Nodes[other]; n.State == Active && h.Alive && !h.Unhealthy {
			healthy++
		}
	}
	return healthy >= pl.state.Replicas
}

// unhealthy fences the replica of an unhealthy node, once another replica leads.
func (v *view) unhealthy() (Step, bool) {
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if v.part.Fenced != 0 || !r.certainlyVotes() || !v.evacuates(r.Node) || v.state.survivorsOf(v.part, r) == nil {
			continue
		}
		if r.Node == v.group.Leader {
			if to := v.successor(r.Node); to != nil {
				return v.order(Transfer, *to, whyUnhealthy)
			}
		} else if v.mayLead(v.group.Leader) && v.quorumWithout(r.Node, r.Generation) {
			return Step{Action: Commit, Why: whyUnhealthy, Command: Command{Kind: FenceReplica, Partition: v.p, ID: r.Node, Generation: r.Generation}}, true
		}
	}
	return Step{}, false
}

// ReplaceAfter returns how long a member may be unreachable before its replicas are placed elsewhere.
func (s *State) ReplaceAfter(id NodeID, deadAfter time.Duration) time.Duration {
	if s.Arbitrates() && !s.InFullStop(id) && !s.StandsBy(id) {
		return min(deadAfter, restartGrace)
	}
	return deadAfter
}
