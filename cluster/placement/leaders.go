package placement

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

func (pl *planner) mayLead(id NodeID) bool {
	n := pl.state.Nodes[id]
	h, known := pl.seen.Nodes[id]
	return n != nil && n.State == meta.Active && (!known || (h.Alive && h.MayLead && !h.Unhealthy))
}

// led counts the partitions that each node leads.
func (pl *planner) led() map[NodeID]int {
	led := map[NodeID]int{}
	for p := range pl.state.Partitions {
		if l := pl.group(p).Leader; l != "" {
			led[l]++
		}
	}
	return led
}

// incoming counts the replicas that each node has still to get.
func (pl *planner) incoming() map[NodeID]int {
	taking := map[NodeID]int{}
	for p, part := range pl.state.Partitions {
		for _, id := range pl.desired[p] {
			if r := part.Find(id); r == nil && part.NoRoom == "" || r != nil && (r.Role == meta.Learner || r.Role == meta.Promoting) {
				taking[id]++
			}
		}
	}
	return taking
}

// fitter says whether a should lead rather than b: a node that is being filled is busy
// with that, and clients would wait for it; of others, the one that leads less.
func (pl *planner) fitter(a, b NodeID, led map[NodeID]int) bool {
	if x, y := pl.taking[a] > 0, pl.taking[b] > 0; x != y {
		return y
	}
	return led[a] < led[b]
}

// counted says whether it is known who leads what. Of a leader that was not heard of lately
// that is not so for a while: it, or this planner, may be new, and it is about to report.
func (pl *planner) counted() bool {
	return !slices.ContainsFunc(pl.seen.Partitions, func(g Group) bool {
		return g.Leader == "" && g.Leaderless < leaderPatience
	})
}

// balanceLeaders hands leadership from nodes that lead more than their share, or
// must not lead, to those that lead less. A leader that follows the traffic goes to its
// preferred node instead. Partitions with another step are left alone.
func (pl *planner) balanceLeaders() {
	counted := pl.counted()
	busy := map[int]bool{}
	for _, s := range pl.steps {
		busy[s.Partition] = true
	}
	led, given := pl.led(), 0
	for p, part := range pl.state.Partitions {
		g, limit := pl.group(p), transfersAtOnce
		if pl.state.Anchor(p) != "" {
			limit = gathersAtOnce
		}
		if g.Leader == "" || busy[p] || given >= limit || !part.Resting() {
			continue
		}
		v := &view{pl, p, part, g}
		to, forTraffic := v.nextLeader(led, counted)
		if to == nil {
			continue
		}
		why := "balancing leaders"
		if forTraffic {
			why = "following the traffic"
		}
		led[g.Leader]--
		led[to.Node]++
		given++
		pl.steps = append(pl.steps, Step{Action: Transfer, Partition: p, Epoch: part.Epoch, Leader: g.Leader,
			Config: g.Config, Replica: *to, Why: why, Optional: pl.mayLead(g.Leader)})
	}
}

// nextLeader returns the replica that should take over the leadership now, or nil.
func (v *view) nextLeader(led map[NodeID]int, counted bool) (to *meta.Replica, forTraffic bool) {
	leader, anchor := v.group.Leader, v.state.Anchor(v.p)
	if to = v.part.Find(anchor); to != nil && v.canTakeOver(to) && (!v.seen.Streaming || !v.mayLead(leader)) {
		return to, true
	}
	if !v.mayLead(leader) {
		return v.lighter(led), false
	}
	if v.seen.Streaming || anchor != "" {
		return nil, false
	}
	if v.p < len(v.seen.Affinities) {
		if node := v.seen.Affinities[v.p].Preferred(leader); node != "" {
			if to = v.part.Find(node); to == nil || !v.canTakeOver(to) || v.taking[node] > 0 {
				return nil, false
			}
			return to, true
		}
	}
	if to = v.lighter(led); to == nil || !counted || led[leader]-led[to.Node] < 2 || v.taking[to.Node] > 0 {
		return nil, false
	}
	return to, false
}

// canTakeOver reports whether r is a follower that can become the leader without delay.
func (v *view) canTakeOver(r *meta.Replica) bool {
	s := v.server(r)
	return r.Node != v.group.Leader && s != nil && s.Voter && s.CaughtUp && s.Contact && !v.state.Dead(r) && v.mayLead(r.Node)
}

// lighter is the replica whose node is the fittest by the counts given.
func (v *view) lighter(led map[NodeID]int) *meta.Replica {
	var best *meta.Replica
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if !v.canTakeOver(r) {
			continue
		}
		if best == nil || v.fitter(r.Node, best.Node, led) {
			best = r
		}
	}
	return best
}
