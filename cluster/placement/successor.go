package placement

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// eligibility grades a replica as the leader of its partition. Each grade includes the conditions of the lower ones.
type eligibility int

const (
	ineligible eligibility = iota
	lastResort             // it may vote and its node accepts leadership
	suitable               // it is a voter that stays, on a healthy and active node
	reachable              // no leader has lost contact with it; leaders notice a crash before the controller does
	ready                  // it has caught up, so it can take over without delay
)

// nodeMayLead reports whether a node is suitable as the leader of any Raft group.
func nodeMayLead(n *meta.Node, h Health) bool {
	return n != nil && n.State == meta.Active && !n.Stopped && h.Alive && h.MayLead && !h.Unhealthy
}

// mayLead is nodeMayLead for a member. A node that has not been observed counts as healthy.
func (pl *planner) mayLead(id NodeID) bool {
	h, known := pl.seen.Nodes[id]
	if !known {
		h = Health{Alive: true, MayLead: true}
	}
	return nodeMayLead(pl.state.Nodes[id], h)
}

// eligibility grades a node as the leader of partition p. Balancing, affinities, anchors and moves all use it.
func (pl *planner) eligibility(p int, id NodeID) eligibility {
	v := view{pl, p, pl.state.Partitions[p], pl.group(p)}
	r := v.part.Find(id)
	if r == nil || r.Role == meta.Learner || pl.state.Dead(r) {
		return ineligible
	}
	switch s := v.server(r); {
	case r.Role != meta.Voter || !pl.mayLead(id):
		if h := pl.seen.Nodes[id]; h.MayLead || h.LastResort && v.part.Cache && v.part.Fenced != 0 {
			return lastResort
		}
		return ineligible
	case s != nil && !s.Contact:
		return suitable
	case s == nil || !s.Voter || !s.CaughtUp:
		return reachable
	}
	return ready
}

// successor returns the best follower with at least the given eligibility, or nil. led counts each node's leaders.
func (v *view) successor(led map[NodeID]int, least eligibility) (best *meta.Replica) {
	desired := DesiredLeader(v.state, v.seen.Affinities, v.p, v.group.Leader)
	var bestRank []int
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		grade, s := v.eligibility(v.p, r.Node), v.server(r)
		if r.Node == v.group.Leader || grade < least || s == nil || !s.Voter {
			continue
		}
		rank := []int{int(grade), oneIf(!v.unfitMaster(r.Node)), oneIf(!v.awaitsReplicas(r.Node)), oneIf(r.Node == desired), -led[r.Node]}
		if slices.Compare(rank, bestRank) > 0 {
			best, bestRank = r, rank
		}
	}
	return best
}

// awaitsReplicas reports whether a node should finish its resyncs before it leads, because they would slow
// its clients down. An anchor does not wait, because scattered leaders cost more.
func (v *view) awaitsReplicas(id NodeID) bool { return v.taking[id] > 0 && id != v.state.Anchor(v.p) }

// Successors serves a leader that hands over without an order, as in a shutdown. Given the other voters of its group
// and the desired leader, if any, it returns the sets of nodes to try in turn. It omits nodes that are
// shutting down, because they would decline and writes would wait until the transfer timed out.
func Successors(s *meta.State, voters map[NodeID]Health, desired NodeID) (attempts [][]NodeID) {
	running := slices.DeleteFunc(slices.Sorted(maps.Keys(voters)), s.IsStopped)
	fit := slices.DeleteFunc(slices.Clone(running), func(id NodeID) bool { return !nodeMayLead(s.Nodes[id], voters[id]) })
	switch {
	case slices.Contains(fit, desired):
		return [][]NodeID{{desired}, fit}
	case len(fit) > 0:
		return [][]NodeID{fit}
	case len(running) > 0:
		return [][]NodeID{running}
	}
	return nil
}
