package placement

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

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
		to, why := v.nextLeader(led, counted)
		if to == nil {
			continue
		}
		led[g.Leader]--
		led[to.Node]++
		given++
		pl.transfer(p, *to, why)
	}
	if counted && !pl.seen.Streaming && pl.atRest() {
		pl.shortenChain(led)
	}
}

// transfer orders the leader of partition p to hand over to a replica.
func (pl *planner) transfer(p int, to meta.Replica, why string) {
	g := pl.group(p)
	pl.steps = append(pl.steps, Step{Action: Transfer, Partition: p, Epoch: pl.state.Partitions[p].Epoch, Leader: g.Leader,
		Config: g.Config, Replica: to, Why: why, Optional: pl.mayLead(g.Leader)})
}

// atRest reports whether no step is planned, and no replica is moving or on a node that is down.
// Otherwise the leaders are about to change anyway.
func (pl *planner) atRest() bool {
	down := func(r meta.Replica) bool {
		h, known := pl.seen.Nodes[r.Node]
		return known && !h.Alive
	}
	return len(pl.steps) == 0 && len(pl.taking) == 0 && !slices.ContainsFunc(pl.state.Partitions, func(part *meta.Partition) bool {
		return !part.Resting() || slices.ContainsFunc(part.Replicas, down)
	})
}

// shortenChain handles an imbalance that no single transfer reduces, because the busy node shares no partition with
// an idle one. It finds a chain of transfers between the two, and orders only the last. That transfer makes no node
// busier than its source was, so the chain may be abandoned at any point. The next plan finds a shorter chain, and
// the busiest nodes come first, so the process ends. The leaders are then as even as the replicas allow.
func (pl *planner) shortenChain(led map[NodeID]int) {
	movable := map[NodeID][]int{}
	var leaders []NodeID
	for p := range pl.state.Partitions {
		if l := pl.group(p).Leader; l != "" && DesiredLeader(pl.state, pl.seen.Affinities, p, l) == "" {
			if movable[l] = append(movable[l], p); len(movable[l]) == 1 {
				leaders = append(leaders, l)
			}
		}
	}
	slices.SortStableFunc(leaders, func(a, b NodeID) int { return led[b] - led[a] })
	// A node that a failed search has reached leads to no node that is idle enough for a later search.
	reached := map[NodeID]bool{}
	for len(leaders) > 0 {
		var queue []NodeID
		level := led[leaders[0]]
		for ; len(leaders) > 0 && led[leaders[0]] == level; leaders = leaders[1:] {
			queue, reached[leaders[0]] = append(queue, leaders[0]), true
		}
		for ; len(queue) > 0; queue = queue[1:] {
			for _, p := range movable[queue[0]] {
				for _, r := range pl.state.Partitions[p].Replicas {
					switch {
					case reached[r.Node] || pl.eligibility(p, r.Node) < ready:
					case led[r.Node] <= level-2:
						pl.transfer(p, r, "balancing leaders")
						return
					default:
						queue, reached[r.Node] = append(queue, r.Node), true
					}
				}
			}
		}
	}
}

// DesiredLeader returns the node on which the traffic wants the leader of partition p, or "" if the
// leader is free to be balanced. current is the present leader, or "" to ignore it.
func DesiredLeader(s *meta.State, affinities []Affinity, p int, current NodeID) NodeID {
	if fixed := cmp.Or(masterOf(s, p), s.Anchor(p)); fixed != "" || p >= len(affinities) {
		return fixed
	}
	return affinities[p].Preferred(current)
}

// nextLeader returns the replica that should take over the leadership now, or nil.
func (v *view) nextLeader(led map[NodeID]int, counted bool) (to *meta.Replica, why string) {
	leader := v.group.Leader
	desired := DesiredLeader(v.state, v.seen.Affinities, v.p, leader)
	switch to = v.successor(led, ready); {
	case to == nil:
	case !v.mayLead(leader):
		return to, "the leader's node must not lead"
	case v.seen.Streaming || v.awaitsReplicas(to.Node):
	case v.unfitMaster(leader) && !v.unfitMaster(to.Node):
		return to, "the leader is the Sentinel master, and its node is too small for the cache"
	case v.unfitMaster(to.Node):
	case to.Node == desired:
		return to, "following the traffic"
	case desired == "" && counted && led[leader]-led[to.Node] >= 2:
		return to, "balancing leaders"
	}
	return nil, ""
}

// unfitMaster reports whether leading the partition would make a small node the Sentinel master.
func (v *view) unfitMaster(id NodeID) bool {
	return v.seen.small[id] && !v.part.Cache && len(v.state.Partitions) == 1 && v.state.Designated.Node != ""
}
