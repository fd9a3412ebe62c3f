package placement

import (
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/ring"
	"github.com/cachedserver/cached/internal/layout"
)

// Observations is what the planner is told beside the metadata. None of it proves
// a death.
type Observations struct {
	Nodes      map[NodeID]Health
	Partitions []Group // by partition
	DeadAfter  time.Duration
	MetaVoters []NodeID
	Paused     bool // no new moves, what is begun is finished

	Told            map[NodeID]bool       // nodes whose current incarnation has reported its recoverable logs
	RecoverableLogs map[int][]meta.LogEnd // by partition: what is left on disks of replicas that are dead; Index 0: it cannot be read

	Memory Memory

	Stalled    map[int][]Stalled // by partition; may be newer than the leader's report
	FenceAfter time.Duration     // how long a replica is stalled before its peer is fenced

	ResetAfter time.Duration     // how long a partition is leaderless before it is reset; 0 means never
	Expired    map[NodeID]uint64 // the last renewals of the leases that have expired

	CacheResetAfter time.Duration     // like ResetAfter, for the cache
	CacheExpired    map[NodeID]uint64 // like Expired, for the cache leases; 0 for a node that has failed to get one

	Now time.Time // dates the resets of cache partitions

	// SinceLapse is the time since the controller last heard nobody, or 0 if that has never happened. Nothing before
	// it is evidence against another node.
	SinceLapse time.Duration
	Unwell     NodeID // the controller's node while its last lapse is recent, or ""

	Traffic       map[NodeID]*meta.Traffic // from recent reports
	IgnoreTraffic bool                     // a node is configured to keep leaders spread
	Streaming     bool                     // a change feed or a backup is open, so optional transfers must wait
	Affinities    []Affinity               // by partition, or nil; see FollowTraffic

	// Waits, if it is not nil, is told of a copy that is caught up and yet gets no vote, and
	// of the voters that it waits for.
	Waits func(p int, copy NodeID, voters []NodeID)

	// These fields are set by ofKind.
	first int             // the real number of partition 0
	small map[NodeID]bool // see smallNodes
	sole  *meta.Partition // the durable partition, if there is only one
}

// Health is what is seen of a node.
type Health struct {
	Alive   bool
	DeadFor time.Duration // since it was last alive
	MayLead bool          // its clock is right and it is not on its way out

	LastResort bool // MayLead is false, but it can continue alone after a fence
	Unhealthy  bool // it is demoted, and should lead only if no other node can

	Slow       bool // it is Unhealthy, and has symptoms that are not those of its disk
	DiskFailed bool

	Heard  bool          // a message has just arrived from it
	Lapses int           // how often it has recently stalled or heard nobody
	Delay  time.Duration // that it has recently caused, for example by losing packets
}

// Group is a partition's group as its leader last reported it.
type Group struct {
	Leader     NodeID // "" when no leader has been heard of lately
	Leaderless time.Duration
	Lapsed     time.Duration // the part of Leaderless in which the controller has heard nobody
	Epoch      uint64
	Term       uint64
	Config     uint64 // index of the configuration, which is committed
	Servers    []Server
	LogEnds    []meta.LogEnd // while leaderless
}

// Server is one member of a group's configuration.
type Server struct {
	Node       NodeID
	Generation uint64
	Voter      bool
	CaughtUp   bool // has nearly all that the leader has, as of now
	Contact    bool // the leader heard it lately
}

// Action says who does a step, and what.
type Action uint8

// The actions. Commit is the meta group's; the others are orders to the
// partition's leader, which hold only for the configuration they were made for.
const (
	Commit Action = iota
	AddLearner
	Promote
	Expel
	Transfer
	Salvage  // the survivor of a half, which surely has all that was acknowledged, goes on alone
	TakeOver // the survivors continue without the fenced replica
	Demote   // a voter becomes a learner
)

// String names the action.
func (a Action) String() string {
	return [...]string{"commit", "add non-voting replica", "promote", "expel", "transfer", "salvage", "take over", "demote"}[a]
}

// Step is one thing to do next.
type Step struct {
	Action    Action
	Command   meta.Command // of Commit
	Partition int
	Epoch     uint64
	Leader    NodeID // who is ordered
	Config    uint64 // the configuration the order was made for
	Replica   meta.Replica
	Survivors []meta.Replica // of TakeOver
	End       meta.LogEnd    // of TakeOver; the report on which it is based
	Why       string

	Optional bool // the Transfer only improves performance, so it can wait for a feed or backup
}

// Bounds of what goes on at once.
const (
	fillsPerNode      = 8 // replicas being filled on one node
	transfersAtOnce   = 4
	gathersAtOnce     = 32               // transfers to anchors
	leaderlessForAnew = 2 * time.Second  // a group that may still elect gets this long
	leaderPatience    = 10 * time.Second // a leader has so long to report before leaders are spread without it
	learnerPatience   = 20 * time.Second
)

// Plan names the next steps, at most one a partition; carrying out any subset of
// them, in any order, at any time while they are still valid, is safe.
func Plan(s *meta.State, o *Observations) []Step {
	if !s.Born() || s.AwaitsSeed() || s.Splitting() || s.Colocating() {
		return nil
	}
	pl := plannerFor(s, o, layout.Durable)
	if s.Partitions[0].Epoch == 0 {
		if members := len(pl.members()); members == 0 || members < s.Expect {
			return nil
		}
		table := desired(s, &Observations{Nodes: o.Nodes, DeadAfter: o.DeadAfter})
		return []Step{{Action: Commit, Command: meta.Command{Kind: meta.CreatePartitions, Table: table}, Why: "initial placement"}}
	}
	if id := s.CommonSecret(); id != s.Secret && id != "" {
		pl.steps = append(pl.steps, Step{Command: meta.Command{Kind: meta.RequireSecret, Secret: id}, Why: "all nodes have the cluster secret"})
	}
	pl.silences()
	pl.plan()
	return append(pl.steps, planCache(s, o)...)
}

// plan adds the steps for the partitions.
func (pl *planner) plan() {
	s := pl.state
	for _, p := range s.Partitions {
		for _, r := range p.Replicas {
			if r.Role == meta.Learner || r.Role == meta.Promoting {
				pl.fills[r.Node]++
			}
		}
	}
	pl.placeWithinRoom()
	pl.taking = pl.incoming()
	for p := range s.Partitions {
		if step, ok := pl.partition(p); ok {
			step.Partition, step.Epoch = p, s.Partitions[p].Epoch
			pl.steps = append(pl.steps, step)
		}
	}
	pl.balanceLeaders()
}

// planner sees the partitions of one kind, as if the cluster had no others. See ofKind.
type planner struct {
	state    *meta.State
	seen     *Observations
	ideal    [][]NodeID // the placement if all replicas fit
	desired  [][]NodeID // the placement within the limits
	limits   ring.Limits
	fills    map[NodeID]int
	taking   map[NodeID]int // replicas that are still to come to a node, or are being filled
	assigned map[int]NodeID // the new replicas of this plan, by partition
	steps    []Step
}

// mayCarry says whether a node is a place for replicas: a member that is meant
// to stay and was not silent for too long.
func (pl *planner) mayCarry(id NodeID) bool {
	n := pl.state.Nodes[id]
	if n == nil || n.State != meta.Active {
		return false
	}
	h, known := pl.seen.Nodes[id]
	return known && h.Alive || !n.Silent && (!known || h.DeadFor < pl.state.ReplaceAfter(id, pl.seen.DeadAfter))
}

// silences writes into the table who has been silent for too long, so that the
// next planner, which has heard nobody yet, knows it too.
func (pl *planner) silences() {
	for _, id := range pl.state.NodeIDs() {
		n := pl.state.Nodes[id]
		h, known := pl.seen.Nodes[id]
		kind, why := meta.Kind(""), ""
		switch {
		case !known || n.State == meta.Removed:
		case n.Silent && h.Alive:
			kind, why = meta.Heard, "the node has responded"
		case !n.Silent && !h.Alive && h.DeadFor >= pl.seen.DeadAfter:
			kind, why = meta.Silence, "the node has been unreachable for longer than the dead-after timeout"
		}
		if kind != "" {
			pl.steps = append(pl.steps, Step{Action: Commit, Partition: -1, Why: why,
				Command: meta.Command{Kind: kind, ID: id, Generation: n.Incarnation}})
		}
	}
}

func (pl *planner) members() []ring.Node {
	var nodes []ring.Node
	for _, id := range pl.state.NodeIDs() {
		if pl.mayCarry(id) && !pl.evacuates(id) {
			nodes = append(nodes, ring.Node{ID: id, Zone: pl.state.Nodes[id].Zone, Weight: pl.state.Nodes[id].Memory})
		}
	}
	return nodes
}

// place asks the ring, which keeps what is first in each row: replicas that are
// meant to stay, then those meant to leave, which come back if their substitutes failed.
func (pl *planner) place(limits ring.Limits) [][]NodeID {
	s := pl.state
	current := make([][]NodeID, len(s.Partitions))
	for p, part := range s.Partitions {
		for _, leaving := range []bool{false, true} {
			for i := range part.Replicas {
				r := &part.Replicas[i]
				if (r.Role == meta.Leaving) == leaving && r.Role != meta.Expelling {
					current[p] = append(current[p], r.Node)
				}
			}
		}
	}
	nodes := pl.members()
	if s.CanSplit() {
		keepParentInPlace(nodes, current[0])
	}
	if s.Partition(0).Cache {
		nodes = pl.cacheNodes(nodes, current)
	}
	limits.Surplus = s.Surplus
	return ring.PlaceWithin(len(s.Partitions), s.Replicas, nodes, current, limits)
}

// Desired is where the ring wants the partitions' replicas if all of them fit. It depends only on the
// metadata, so all nodes agree on it. Partition.NoRoom marks the partitions that stay elsewhere.
func Desired(s *meta.State) [][]NodeID {
	if !s.Born() {
		return nil
	}
	return desired(s, &Observations{})
}

func desired(s *meta.State, o *Observations) [][]NodeID {
	table := make([][]NodeID, len(s.Partitions))
	for _, kind := range kindsIn(s) {
		pl := plannerFor(s, o, kind)
		copy(table[pl.seen.first:], pl.place(ring.Limits{}))
	}
	return table
}

// partition finds the next step of one partition: what is safest and most
// pressing first.
func (pl *planner) partition(p int) (Step, bool) {
	part, g := pl.state.Partitions[p], pl.group(p)
	if part.Closed() {
		return Step{}, false
	}
	if step, ok := pl.arbitrate(p, part); ok {
		return step, true
	}
	if part.Cache && pl.state.QuorumLost(part) {
		return pl.recreate(p, part, g)
	}
	if g.Leader == "" {
		step, ok := pl.recoverLeaderless(p, part, g)
		if ok && pl.seen.Expired[step.Leader] == 0 { // a node without its lease follows no orders
			return step, true
		}
		if pl.reportDue(part) {
			return Step{}, false
		}
		return pl.reset(p, part, g)
	}
	for _, next := range []func(*view) (Step, bool){
		(*view).recovered, (*view).strangers, (*view).fenced, (*view).absent, (*view).dead, (*view).standby, (*view).expelling, (*view).unhealthy, (*view).overfull, (*view).replacement, (*view).learners, (*view).leaving, (*view).begin,
	} {
		if step, ok := next(&view{pl, p, part, g}); ok {
			step.Leader, step.Config = g.Leader, g.Config
			return step, true
		}
	}
	return Step{}, false
}

// group is the leader's report, or an empty one if it is of another epoch, or of
// a configuration older than what the table was based on.
func (pl *planner) group(p int) *Group {
	if p >= len(pl.seen.Partitions) {
		return &Group{}
	}
	g := &pl.seen.Partitions[p]
	if part := pl.state.Partitions[p]; g.Epoch != part.Epoch || g.Config < part.Config {
		return &Group{Leaderless: g.Leaderless, Lapsed: g.Lapsed, LogEnds: g.LogEnds}
	}
	return g
}

func (pl *planner) recoverLeaderless(p int, part *meta.Partition, g *Group) (Step, bool) {
	if g.Leaderless < leaderlessForAnew || len(pl.desired[p]) == 0 {
		return Step{}, false
	}
	if pl.state.SoleLives(part) {
		return pl.orderSurvivor(part)
	}
	if w := pl.state.Survivor(part, g.LogEnds); w != nil {
		why := "one of the two replicas is permanently lost"
		return Step{Action: Commit, Why: why, Command: meta.Command{
			Kind: meta.PromoteSurvivor, Partition: p, Epoch: part.Epoch, ID: w.Node, Generation: w.Generation, LogEnds: g.LogEnds, Why: why,
		}}, true
	}
	if !pl.state.QuorumLost(part) && !pl.state.QuorumLostBy(part, g.LogEnds) {
		return Step{}, false
	}
	return pl.recreate(p, part, g)
}

// orderSurvivor tells the survivor.
func (pl *planner) orderSurvivor(part *meta.Partition) (Step, bool) {
	for _, r := range part.Replicas {
		if r.Generation == part.Sole {
			return Step{Action: Salvage, Leader: r.Node, Replica: r, Why: "continuing with the only surviving replica"}, true
		}
	}
	return Step{}, false
}
