package placement

import (
	"cmp"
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
		return Step{Action: TakeOver, Leader: best.Node, Replica: *fenced, Survivors: part.VotersExcept(part.Fenced), End: best.LogEnd, Why: "the partition must continue without its unreachable replica"}, true
	}
	if !pl.state.Arbitrates() {
		return Step{}, false
	}

	// The replica with the worst symptoms is fenced, if that is possible. Another one waits longer.
	voters := part.VotersExcept(0)
	slices.SortStableFunc(voters, func(a, b meta.Replica) int { return pl.compareSymptoms(p, &b, &a) })

	for _, r := range voters {
		if n := pl.state.Nodes[r.Node]; n != nil && n.FullStop && !n.Silent && !part.Cache { // it returns with the rest of the cluster
			continue
		}
		best := pl.bestSurvivor(p, &r)
		if best == nil || !pl.mayFence(r.Node, best.Node) {
			continue
		}

		wait, why := pl.seen.FenceAfter, "the replica is unreachable"
		switch {
		case pl.evacuates(r.Node):
			wait, why = 0, whyUnhealthy
		case pl.stalled(p, &r) == nil && !pl.seen.Nodes[r.Node].Heard:
		case pl.stalled(p, &r) != nil && pl.evacuates(best.Node): // the other replica is the one to keep
			continue
		case pl.compareSymptoms(p, &r, part.Find(best.Node)) < 0:
			wait, why = 6*wait, "the replicas cannot elect a leader"
		case pl.compareSymptoms(p, &r, part.Find(best.Node)) == 0 && pl.stalled(p, &r).For < 2*wait: // more symptoms may appear
			continue
		default: // a split vote may still resolve itself
			wait, why = 2*wait, "the replicas cannot elect a leader"
		}
		if pl.evidence(best.For) >= wait && best.For > 0 {
			return pl.fence(p, &r, why), true
		}
	}
	return Step{}, false
}

// compareSymptoms returns a positive number if the replica a is more likely than b to be the cause of a stall.
func (pl *planner) compareSymptoms(p int, a, b *meta.Replica) int {
	symptoms := func(r *meta.Replica) []int {
		h := pl.seen.Nodes[r.Node]
		return []int{oneIf(pl.evacuates(r.Node)), oneIf(!h.Heard), pl.stalledPeers(r.Node), h.Lapses, int(h.Delay.Milliseconds()), oneIf(pl.stalled(p, r) == nil)}
	}
	return slices.Compare(symptoms(a), symptoms(b))
}

// stalledPeers counts the other nodes with which a node shares a stalled partition. A bad node is their common
// factor, which shows even while a recent network blip distorts the other symptoms.
func (pl *planner) stalledPeers(id NodeID) int {
	peers := map[NodeID]bool{}
	for p, reports := range pl.seen.Stalled { // order: fills a set
		if len(reports) == 0 {
			continue
		}

		voters := pl.state.Partition(p).VotersExcept(0)
		if slices.ContainsFunc(voters, func(r meta.Replica) bool { return r.Node == id }) {
			for _, r := range voters {
				peers[r.Node] = true
			}
		}
	}

	delete(peers, id)
	return len(peers)
}

// mayFence reports whether the controller is fit to fence a node in favour of another. If it is unwell, the fault may
// be its own or the network's, so it fences only itself, and only if it has had more lapses.
func (pl *planner) mayFence(id, survivor NodeID) bool {
	return pl.seen.Unwell == "" || pl.seen.Unwell == id && pl.seen.Nodes[id].Lapses > pl.seen.Nodes[survivor].Lapses
}

// evidence returns the part of a duration up to now in which the controller has heard other nodes.
func (pl *planner) evidence(d time.Duration) time.Duration {
	return min(d, cmp.Or(pl.seen.SinceLapse, d))
}

// fence returns the step that fences a replica. A cache replica keeps its memory, and catches up when it returns.
func (pl *planner) fence(p int, r *meta.Replica, why string) Step {
	keep := r.Cache && !pl.state.Dead(r) && pl.state.Feature >= meta.FeatureRelease13
	return Step{Action: Commit, Why: why, Command: meta.Command{Kind: meta.FenceReplica, Partition: p, ID: r.Node, Generation: r.Generation, Demote: keep}}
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

// fenced removes or demotes the fenced replica of a partition that has a leader. It does not wait for a
// replacement, because no learner is promoted during a fence.
func (v *view) fenced() (Step, bool) {
	const why = "the partition has continued without this replica"
	r := v.part.FencedReplica()
	switch {
	case r == nil:
	case v.server(r) == nil:
		return v.commit(meta.Unassign, r, 0, why)
	case r.Kept && !v.server(r).Voter:
		return v.commit(meta.SetRole, r, meta.Learner, why)
	case !v.quorumWithout(r.Node, r.Generation):
	case r.Node != v.group.Leader && r.Kept:
		return v.order(Demote, *r, why)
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
		} else if v.mayLead(v.group.Leader) && v.quorumWithout(r.Node, r.Generation) && v.mayFence(r.Node, v.group.Leader) {
			return v.fence(v.p, r, whyUnhealthy), true
		}
	}
	return Step{}, false
}
