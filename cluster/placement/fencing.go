package placement

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// Stalled is the report of a replica that has no leader.
type Stalled struct {
	meta.LogEnd
	For time.Duration
}

// arbitrate fences a replica of a stalled partition, or orders a survivor to take over.
func (pl *planner) arbitrate(p int, part *meta.Partition) (Step, bool) {
	if len(pl.seen.Stalled[p]) == 0 {
		return Step{}, false
	}
	if fenced := part.FencedReplica(); fenced != nil {
		best := pl.bestSurvivor(p, fenced)
		if best == nil {
			return Step{}, false
		}
		return Step{Action: TakeOver, Leader: best.Node, Replica: *fenced, Survivors: part.VotersExcept(part.Fenced), Why: "the partition must continue without its unreachable replica"}, true
	}
	if !pl.state.Arbitrates() {
		return Step{}, false
	}
	for _, r := range part.VotersExcept(0) {
		if n := pl.state.Nodes[r.Node]; n != nil && n.FullStop && !n.Silent && !part.Cache { // it returns with the rest of the cluster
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
			return Step{Action: Commit, Why: why, Command: meta.Command{Kind: meta.FenceReplica, Partition: p, ID: r.Node, Generation: r.Generation}}, true
		}
	}
	return Step{}, false
}

// stalled returns the report of a replica that has its data and no leader, or nil.
func (pl *planner) stalled(p int, r *meta.Replica) *Stalled {
	for i, report := range pl.seen.Stalled[p] {
		if report.Generation == r.Generation && report.Index > 0 && !pl.state.Dead(r) {
			return &pl.seen.Stalled[p][i]
		}
	}
	return nil
}

// bestSurvivor returns the survivor with the most up-to-date log. It returns nil unless all survivors
// are stalled, and the best one may lead and still counts the fenced replica as a voter.
func (pl *planner) bestSurvivor(p int, fenced *meta.Replica) (best *Stalled) {
	for _, r := range pl.state.SurvivorsOf(pl.state.Partitions[p], fenced) {
		report := pl.stalled(p, &r)
		if report == nil {
			return nil
		}
		if best == nil || !report.VotesFor(&best.LogEnd) {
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
	r := v.part.FencedReplica()
	switch {
	case r == nil:
	case v.server(r) == nil:
		return v.commit(meta.Unassign, r, 0, why)
	case !v.quorumWithout(r.Node, r.Generation):
	case r.Node != v.group.Leader:
		return v.order(Expel, *r, why)
	default:
		if to := v.successor(v.led(), lastResort); to != nil {
			return v.order(Transfer, *to, why)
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
		if h := pl.seen.Nodes[other]; n.State == meta.Active && h.Alive && !h.Unhealthy {
			healthy++
		}
	}
	return healthy >= pl.state.Replicas
}

// unhealthy fences the replica of an unhealthy node, once another replica leads.
func (v *view) unhealthy() (Step, bool) {
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if v.part.Fenced != 0 || !r.CertainlyVotes() || !v.evacuates(r.Node) || v.state.SurvivorsOf(v.part, r) == nil {
			continue
		}
		if r.Node == v.group.Leader {
			if to := v.successor(v.led(), ready); to != nil {
				return v.order(Transfer, *to, whyUnhealthy)
			}
		} else if v.mayLead(v.group.Leader) && v.quorumWithout(r.Node, r.Generation) {
			return Step{Action: Commit, Why: whyUnhealthy, Command: meta.Command{Kind: meta.FenceReplica, Partition: v.p, ID: r.Node, Generation: r.Generation}}, true
		}
	}
	return Step{}, false
}
