package placement

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// view is one partition under the planner's eyes, whose leader reports.
type view struct {
	*planner
	p     int
	part  *meta.Partition
	group *Group
}

func (v *view) server(r *meta.Replica) *Server {
	for i := range v.group.Servers {
		s := &v.group.Servers[i]
		if s.Node == r.Node && s.Generation == r.Generation {
			return s
		}
	}
	return nil
}

func (v *view) order(a Action, r meta.Replica, why string) (Step, bool) {
	return Step{Action: a, Replica: r, Why: why}, true
}

func (v *view) commit(k meta.Kind, r *meta.Replica, role meta.Role, why string) (Step, bool) {
	return Step{Action: Commit, Replica: *r, Why: why, Command: meta.Command{
		Kind: k, Partition: v.p, ID: r.Node, Generation: r.Generation, From: r.Role, Role: role, Config: v.group.Config,
	}}, true
}

// strangers expels servers that the table does not name: what was left over
// when a step was cut short.
func (v *view) strangers() (Step, bool) {
	for _, s := range v.group.Servers {
		r := v.part.Find(s.Node)
		if r != nil && r.Generation == s.Generation {
			continue
		}
		if !s.Voter || v.quorumWithout(s.Node, s.Generation) {
			return v.order(Expel, meta.Replica{Node: s.Node, Generation: s.Generation}, "the replica is not listed in the cluster metadata")
		}
	}
	return Step{}, false
}

// dead expels replicas that are proven dead, which costs no tolerance.
func (v *view) dead() (Step, bool) {
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if !v.state.Dead(r) || r.Role == meta.Expelling {
			continue
		}
		switch s := v.server(r); {
		case r.Role != meta.Learner:
			if v.quorumWithout(r.Node, r.Generation) {
				return v.commit(meta.SetRole, r, meta.Expelling, "the replica is permanently lost")
			}
		case s == nil:
			return v.commit(meta.Unassign, r, 0, "the replica is permanently lost")
		default:
			return v.order(Expel, *r, "the replica is permanently lost")
		}
	}
	return Step{}, false
}

// absent lets the table follow the group where a survivor went on alone.
func (v *view) absent() (Step, bool) {
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if r.Role != meta.Learner && r.Role != meta.Expelling && v.server(r) == nil {
			return v.commit(meta.SetRole, r, meta.Expelling, "the replica is no longer in the Raft group")
		}
	}
	return Step{}, false
}

// expelling takes out of the group what the table has given up.
func (v *view) expelling() (Step, bool) {
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if r.Role != meta.Expelling {
			continue
		}
		s := v.server(r)
		switch {
		case s == nil:
			return v.commit(meta.Unassign, r, 0, "the replica was removed from the Raft group")
		case v.onlyVoter(s) && !v.state.Dead(r):
			return v.commit(meta.SetRole, r, meta.Voter, "no other replica has survived")
		case s.Voter && !v.mayGo(r):
			continue
		case r.Node == v.group.Leader:
			if to := v.successor(v.led(), ready); to != nil {
				return v.order(Transfer, *to, "the leader's replica is being moved")
			}
		default:
			return v.order(Expel, *r, "the replica is marked for removal")
		}
	}
	return Step{}, false
}

// onlyVoter says that s alone votes, so that nobody can be carrying out an order
// to expel it.
func (v *view) onlyVoter(s *Server) bool {
	for i := range v.group.Servers {
		if x := &v.group.Servers[i]; x.Voter && x != s {
			return false
		}
	}
	return s.Voter
}

// mayGo says whether a voter may leave the group now.
func (v *view) mayGo(r *meta.Replica) bool {
	needed := v.needed(r)
	if r.Role == meta.Expelling && (slices.Contains(v.desired[v.p], r.Node) || v.shed(r)) {
		// There is no way back into the group but out of it and in again: it
		// does not wait for its own substitute.
		needed = min(needed, max(1, v.possible()-1))
	}
	return v.quorumWithout(r.Node, r.Generation) && (v.state.Dead(r) || v.healthyOthers(r) >= needed)
}

func (v *view) learners() (Step, bool) {
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if r.Role != meta.Learner && r.Role != meta.Promoting {
			continue
		}
		s := v.server(r)
		gone := v.abandoned(r)
		switch {
		case r.Role == meta.Promoting && s != nil && s.Voter:
			return v.commit(meta.SetRole, r, meta.Voter, "the replica now counts towards quorum")
		case r.Role == meta.Promoting && (gone || s == nil):
			return v.commit(meta.SetRole, r, meta.Expelling, "the replica's node cannot complete the resync")
		case gone && s != nil:
			return v.order(Expel, *r, "the replica's node cannot complete the resync")
		case gone:
			return v.commit(meta.Unassign, r, 0, "the replica's node cannot complete the resync")
		case s == nil:
			return v.order(AddLearner, *r, "the partition was assigned a new replica")
		case !s.CaughtUp || !s.Contact || r.Role == meta.Learner && (v.state.StandsBy(r.Node) || v.away(r) || v.promotes()):
			if r.Role == meta.Learner && v.part.Cache { // a kept replica and its substitute race for the vote
				continue
			}
		case !v.mayPromote():
			v.waits(r)
		case r.Role == meta.Learner:
			return v.commit(meta.SetRole, r, meta.Promoting, "the replica has caught up with the leader")
		default:
			return v.order(Promote, *r, "the replica has caught up with the leader")
		}
		return Step{}, false
	}
	return Step{}, false
}

// mayPromote says whether one more vote makes the group no more fragile. While a voter
// does not answer, an even number of votes may be such that the newcomer's loss, too,
// would take the majority: then one that is silent has to go right after.
func (v *view) mayPromote() bool {
	voters, healthy, silent := 0, 0, false
	for i := range v.group.Servers {
		switch s := &v.group.Servers[i]; {
		case !s.Voter:
			continue
		case s.CaughtUp && s.Contact:
			healthy++
		default:
			silent = silent || v.silent(s)
		}
		voters++
	}
	return healthy == voters || silent || healthy >= (voters+1)/2+1
}

// waits tells why a copy that could vote does not.
func (v *view) waits(r *meta.Replica) {
	if v.seen.Waits == nil {
		return
	}
	var missing []NodeID
	for i := range v.group.Servers {
		if s := &v.group.Servers[i]; s.Voter && !s.Contact {
			missing = append(missing, s.Node)
		}
	}
	if len(missing) > 0 { // a voter that only lags catches up without an operator
		v.seen.Waits(v.p, r.Node, missing)
	}
}

// silent says that neither the leader nor anybody else hears a server.
func (v *view) silent(s *Server) bool {
	h, known := v.seen.Nodes[s.Node]
	return known && !h.Alive && !s.Contact
}

// replacement gives up a silent voter once there is one more than wanted: whichever was to
// leave, that one costs no tolerance.
func (v *view) replacement() (Step, bool) {
	voters := 0
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if s := v.server(r); s != nil && s.Voter && r.Role != meta.Expelling {
			voters++
		}
	}
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		s := v.server(r)
		if (r.Role == meta.Voter || r.Role == meta.Leaving) && s != nil && s.Voter && voters > v.state.Replicas &&
			v.silent(s) && v.quorumWithout(r.Node, r.Generation) {
			return v.commit(meta.SetRole, r, meta.Expelling, "the replica is unreachable, and another replica has replaced it")
		}
	}
	return Step{}, false
}

// promotes reports whether a replica of the partition is getting its vote.
func (v *view) promotes() bool {
	return slices.ContainsFunc(v.part.Replicas, func(r meta.Replica) bool { return r.Role == meta.Promoting })
}

// away reports whether a kept replica waits for its node to return or recover.
func (v *view) away(r *meta.Replica) bool {
	return r.Kept && (!v.mayCarry(r.Node) || v.evacuates(r.Node))
}

// outrun reports whether a cache partition has all of its voters without a learner, because another one has won the race.
func (v *view) outrun(r *meta.Replica) bool {
	voters := 0
	for _, other := range v.part.Replicas {
		voters += oneIf(other.Role == meta.Voter && (r.Kept || slices.Contains(v.desired[v.p], other.Node)))
	}
	return v.part.Cache && r.Role == meta.Learner && voters >= v.state.Replicas
}

// abandoned says that a learner's node is no place for it any more.
func (v *view) abandoned(r *meta.Replica) bool {
	if v.outrun(r) {
		return true
	}
	if n := v.state.Nodes[r.Node]; r.Kept && n != nil {
		return n.State != meta.Active || n.Silent
	}

	h, known := v.seen.Nodes[r.Node]
	return !v.mayCarry(r.Node) || v.evacuates(r.Node) || (known && !h.Alive && h.DeadFor > learnerPatience && !v.state.StandsBy(r.Node))
}

// leaving lets go of replicas whose substitutes are there.
func (v *view) leaving() (Step, bool) {
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if r.Role != meta.Leaving || !v.mayGo(r) {
			continue
		}
		if r.Node != v.group.Leader {
			return v.commit(meta.SetRole, r, meta.Expelling, "the replica has moved to another node")
		}
		if to := v.successor(v.led(), ready); to != nil {
			return v.order(Transfer, *to, "the leader's replica is being moved")
		}
	}
	return Step{}, false
}

// needed is how many caught-up voters must be there besides before a replica
// that may be alive goes.
func (v *view) needed(r *meta.Replica) int {
	if n := v.state.Nodes[r.Node]; n == nil || n.State == meta.Active {
		return v.state.Replicas
	}
	return max(1, v.possible())
}

// possible is how many copies there can be when all members are heard.
func (v *view) possible() int {
	active := 0
	for _, n := range v.state.Nodes {
		if n.State == meta.Active {
			active++
		}
	}
	return min(v.state.Replicas, active)
}

// healthyOthers counts the caught-up voters that stay. While one is being expelled all
// others do, also those that are to go: a group expels one at a time.
func (v *view) healthyOthers(except *meta.Replica) int {
	n := 0
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		stays := r.Role == meta.Voter || except.Role == meta.Expelling && (r.Role == meta.Leaving || r.Role == meta.Expelling)
		if !stays || r == except || v.state.Dead(r) {
			continue
		}
		if s := v.server(r); s != nil && s.Voter && s.CaughtUp && s.Contact {
			n++
		}
	}
	return n
}

// quorumWithout says whether the group would have a majority of caught-up
// voters without the named one.
func (v *view) quorumWithout(node NodeID, generation uint64) bool {
	voters, healthy := 0, 0
	for _, s := range v.group.Servers {
		if !s.Voter || (s.Node == node && s.Generation == generation) {
			continue
		}
		voters++
		if s.CaughtUp && s.Contact {
			healthy++
		}
	}
	return voters > 0 && healthy >= voters/2+1
}

// begin starts a change towards the desired place, if the group is at rest.
func (v *view) begin() (Step, bool) {
	want := v.desired[v.p]
	standsBy := func(r meta.Replica) bool {
		return r.Cache && v.state.AwaitsDemotion(v.part, r.Node) && v.mayCarry(r.Node)
	}
	if len(want) == 0 || v.seen.Paused || slices.ContainsFunc(v.part.Replicas, standsBy) { // a move would cancel the demotion
		return Step{}, false
	}
	if bytes, reported := v.required(v.part.NoRoom)[v.p]; v.part.NoRoom != "" && reported && bytes == 0 && !v.hasAllReplicas(v.p) && !v.wouldLimit(v.part.NoRoom) {
		return v.noteNoRoom("") // the move is no longer optional, and evictions can make room
	}
	for _, id := range want {
		switch r := v.part.Find(id); {
		case r == nil:
			return v.assign(id, want)
		case r.Role == meta.Leaving:
			return v.commit(meta.SetRole, r, meta.Voter, "the replica's move was canceled")
		}
	}
	for i := range v.part.Replicas {
		r := &v.part.Replicas[i]
		if r.Role == meta.Voter && !slices.Contains(want, r.Node) && v.healthyOthers(r) >= v.needed(r) {
			return v.commit(meta.SetRole, r, meta.Leaving, "the replica is moving to another node")
		}
	}
	return v.noteNoRoom(v.postponed())
}

func (v *view) assign(id NodeID, want []NodeID) (Step, bool) {
	if h, known := v.seen.Nodes[id]; v.fills[id] >= fillsPerNode || (known && !h.Alive) {
		return Step{}, false
	}
	for i := range v.part.Replicas { // one change a partition at a time
		if r := &v.part.Replicas[i]; r.Role == meta.Learner && !v.away(r) || r.Role == meta.Promoting {
			return Step{}, false
		}
	}
	target, known := v.roomFor(id, want)
	if !known {
		return Step{}, false
	}
	if target == "" {
		return v.noteNoRoom(id)
	}
	c := meta.Command{Kind: meta.Assign, Partition: v.p, Epoch: v.part.Epoch, ID: target}
	if len(v.part.Replicas) >= v.state.Replicas {
		c.Replaces = v.replaced(want, target)
	}
	v.fills[target]++
	v.assigned[v.p] = target
	why := "the partition has too few replicas"
	if c.Replaces != "" {
		why = "it replaces the replica on " + c.Replaces
	}
	return Step{Action: Commit, Command: c, Why: why}, true
}

// replaced returns the voter that a new replica on target replaces, or "". The partition's next move may have
// to wait for room, so this one frees a node that must be vacated, or else the most crowded zone.
func (v *view) replaced(want []NodeID, target NodeID) (node NodeID) {
	zones := map[string]int{zoneOf(v.state, target): 1}
	for _, r := range v.part.Replicas {
		if r.Role == meta.Leaving || r.Role == meta.Expelling {
			return ""
		}
		zones[zoneOf(v.state, r.Node)]++
	}
	var best []int
	for _, r := range v.part.Replicas {
		rank := []int{oneIf(!v.mayCarry(r.Node)), zones[zoneOf(v.state, r.Node)]}
		if r.Role == meta.Voter && !slices.Contains(want, r.Node) && slices.Compare(rank, best) > 0 {
			node, best = r.Node, rank
		}
	}
	return node
}

func zoneOf(s *meta.State, id NodeID) string {
	if n := s.Nodes[id]; n != nil {
		return n.Zone
	}
	return ""
}
