package status

import (
	"net/netip"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/internal/layout"
)

// Input is everything that a Status is derived from.
type Input struct {
	Asked    meta.NodeID
	Now      time.Time
	State    *meta.State             // as the asked node has it; see AfterRejoins
	Accounts map[meta.NodeID]Account // of the members that replied
	Rejected map[meta.NodeID]error   // the members with which the handshake failed

	// Members has the asked node's own view of each member, in the order of the IDs: its address, state,
	// release, health and overload. An account takes precedence over it.
	Members []NodeStatus

	MetaLeader  meta.NodeID
	MetaVoters  []meta.NodeID
	VotesWanted int

	// These describe the asked node.
	Removed        bool          // it was removed, so State may be outdated
	Join           JoinObstacles // used until the cluster has formed
	ForeignAddress netip.Addr    // the address that it announces, if its machine does not have it
	DeadAfter      time.Duration
	Durable, TLS   bool
}

// JoinObstacles is what a node that belongs to no cluster has learned at its join addresses.
type JoinObstacles struct {
	ClientPorts     []Problem // the addresses that are not bus ports
	Refusal         error     // of a peer
	ExistingCluster error     // the evidence that forbids a bootstrap
}

// View is a Status together with the metadata and the accounts that it is derived from.
type View struct {
	in       Input
	state    *meta.State
	accounts map[meta.NodeID]Account
	rejected map[meta.NodeID]error // members with which the handshake failed
	led      map[int]ledBy         // by partition, of the newest epoch and term
	removed  bool                  // this node was removed, and its metadata may be outdated
	out      *Status
}

type ledBy struct {
	node  meta.NodeID
	group GroupAccount
}

// Build derives a Status from its input alone.
func Build(in Input) *View {
	s := in.State
	g := &View{in: in, state: s, accounts: in.Accounts, rejected: in.Rejected, led: map[int]ledBy{}, removed: in.Removed}
	g.out = &Status{
		Cluster: s.ClusterID, Name: s.Name, Asked: in.Asked, Feature: s.Feature, Copies: s.Replicas,
		Nodes: []NodeStatus{}, Moves: []Move{}, Problems: []Problem{}, Notes: []string{}, Lost: s.Lost, Count: len(s.DurablePartitions()),
		Commands: remedy.Common(),
	}
	g.leaders()
	g.meta()
	g.partitions()
	g.nodes()
	g.judge()
	g.out.Tolerance, g.out.Capacity, g.out.Costly = g.tolerance(), g.capacity(), g.costly()
	g.out.Split, g.out.Zones, g.out.Colocation = g.split(), g.zones(), g.colocation()
	if g.out.Cache != nil {
		g.out.Cache.Split = g.cacheSplit()
	}
	return g
}

// Status returns the result.
func (g *View) Status() *Status { return g.out }

// State returns the metadata that the status describes.
func (g *View) State() *meta.State { return g.state }

// MaxMemory returns a member's maxmemory, and whether the member has replied.
func (g *View) MaxMemory(id meta.NodeID) (bytes int64, answered bool) {
	a, answered := g.accounts[id]
	return a.Vitals.MemoryMax, answered
}

// leaders picks of those who say that they lead a partition the newest.
func (g *View) leaders() {
	for id, a := range g.accounts {
		for _, l := range a.Led {
			have, known := g.led[l.Partition]
			newer := l.Epoch > have.group.Epoch || (l.Epoch == have.group.Epoch && l.Term > have.group.Term)
			if l.Partition < len(g.state.Partitions) && l.Epoch == g.state.Partitions[l.Partition].Epoch && (!known || newer) {
				g.led[l.Partition] = ledBy{id, l}
			}
		}
	}
}

func (g *View) meta() {
	m := MetaStatus{Leader: g.in.MetaLeader, Voters: slices.Clone(g.in.MetaVoters), Wanted: g.in.VotesWanted}
	if leader, answers := g.accounts[m.Leader]; answers && len(leader.Voters) > 0 {
		m.Voters = slices.Clone(leader.Voters)
	}
	slices.Sort(m.Voters)
	m.Needed = len(m.Voters)/2 + 1
	for _, v := range m.Voters {
		if _, answers := g.accounts[v]; answers {
			m.Alive++
		}
	}
	if m.Alive < m.Needed { // the last leader that was seen leads nobody
		m.Leader = ""
	}
	g.out.Meta = m
}

func (g *View) partitions() {
	keys := g.state.Layout()
	g.out.Cache = g.cache()
	for p, part := range g.state.All() {
		st := PartitionStatus{ID: p, Kind: keys.KindOf(p).String(), Epoch: part.Epoch, Slots: slotsOf(p, keys.Beside(p)), Replicas: []ReplicaStatus{}}
		withLeader, healthy, data := &g.out.Led, &g.out.Healthy, &g.out.Data
		if c := g.out.Cache; part.Cache {
			withLeader, healthy, data = &c.Led, &c.Healthy, &c.Data
		}
		if st.PreferredLeader = g.accounts[g.out.Meta.Leader].Preferred[p]; st.PreferredLeader != "" {
			g.out.Following++
		}
		l, led := g.led[p]
		if led {
			st.Leader, st.Term, st.Index, st.Bytes, st.Keys = l.node, l.group.Term, l.group.Index, l.group.Bytes, l.group.Keys
			st.Evicted = l.group.Evicted
			*withLeader++
			*data = (*data).with(&st)
		} else if !part.Cache {
			st.Copy, st.Unread = g.copyOf(p, part.Epoch), g.unreadCopies(p)
			st.OnlySaved = g.state.SavedCopy(part, LogEnds(g.accounts, p, part.Epoch)) != nil
		}
		whole := led && len(part.Replicas) >= g.state.ReplicasOf(part)
		for i := range part.Replicas {
			r := g.replica(&part.Replicas[i], &st, l.group.Others)
			whole = whole && r.CaughtUp && part.Replicas[i].Role == meta.Voter
			st.Replicas = append(st.Replicas, r)
			g.move(part, &part.Replicas[i], &st, r)
		}
		if whole {
			*healthy++
		}
		g.out.Partitions = append(g.out.Partitions, st)
	}
}

// with includes a partition in a summary, which may be nil.
func (d *DataStatus) with(p *PartitionStatus) *DataStatus {
	if d == nil {
		d = &DataStatus{Keys: Spread{Min: p.Keys}, Bytes: Spread{Min: p.Bytes}, Evicted: Spread{Min: p.Evicted}}
	}
	d.Keys.add(p.Keys)
	d.Bytes.add(p.Bytes)
	d.Evicted.add(p.Evicted)
	return d
}

// durable returns the status of the durable partitions, by number.
func (g *View) durable() []PartitionStatus {
	if g.out.Cache == nil {
		return g.out.Partitions
	}
	return g.out.Partitions[:g.out.Count]
}

func (s *Spread) add(v int64) { *s = Spread{s.Total + v, min(s.Min, v), max(s.Max, v)} }

// copyOf is the most complete copy that is left of a partition without a leader; nil: none is
// known.
func (g *View) copyOf(p int, epoch uint64) (best *CopyStatus) {
	for _, id := range g.state.NodeIDs() {
		copies := g.accounts[id].Copies
		for i := range copies {
			if c := &copies[i]; c.Partition == p && c.Epoch == epoch && c.better(best) {
				best = &c.CopyStatus
			}
		}
	}
	return best
}

func slotsOf(p int, l layout.Layout) [2]int { return [2]int{l.FirstSlot(p), l.LastSlot(p)} }

func (g *View) replica(r *meta.Replica, st *PartitionStatus, others []PeerAccount) ReplicaStatus {
	out := ReplicaStatus{Node: r.Node, Role: r.Role.String(), Dead: g.state.Dead(r)}
	out.Fenced = r == g.state.Partitions[st.ID].FencedReplica()
	if st.Leader == r.Node && !out.Dead {
		out.Leads, out.Known, out.CaughtUp = true, true, true
		return out
	}
	for _, o := range others {
		if o.Generation == r.Generation {
			out.Known, out.Lag, out.CaughtUp = true, o.Lag, o.CaughtUp
			out.Waits = o.Waits && r.Role == meta.Learner
			if o.Filling {
				out.Filled = max(o.Filled, 1)
			}
		}
	}
	return out
}

// move tells of a copy that is on its way.
func (g *View) move(part *meta.Partition, r *meta.Replica, st *PartitionStatus, now ReplicaStatus) {
	if (r.Role != meta.Learner && r.Role != meta.Promoting) || now.Dead || r.Kept && g.unreachable(r.Node) {
		return
	}
	m := Move{Partition: st.ID, To: r.Node, Leader: st.Leader, Sent: now.Filled, About: st.Bytes, Lag: now.Lag}
	for i := range part.Replicas {
		if o := &part.Replicas[i]; o.Role == meta.Leaving || o.Role == meta.Expelling {
			m.From = o.Node
		}
	}
	switch {
	case !now.Known || now.Waits:
		m.Step = "waiting"
	case now.Filled > 0:
		m.Step = "filling"
	case !now.CaughtUp:
		m.Step = "catching up"
	default:
		m.Step = "getting its vote"
	}
	g.out.Moves = append(g.out.Moves, m)
}

func (g *View) nodes() {
	wanted := placement.CountReplicas(placement.Desired(g.state))
	for _, st := range g.in.Members {
		id := st.ID
		st.Replicas, st.Wanted, st.Meta = g.state.Carries(id), wanted[id], g.metaRole(id)
		if a, answers := g.accounts[id]; answers {
			if st.State == "suspected" { // by gossip, which has not met it yet
				st.State = "alive"
			}
			st.Answers, st.Ready, st.Why, st.Vitals, st.Uptime = true, a.Ready, a.Why, a.Vitals, a.Uptime
			st.Clock, st.ClockOff = a.Clock, time.Duration(a.ClockOff).Seconds()
			st.DiskFault, st.Disk, st.Health, st.Overload = a.Fault, a.Disk, a.Health, a.Overload
			st.Durable, st.LogBytes, st.LogBound, st.Elections = a.Durable, a.LogBytes, a.LogBound, a.Elections
			st.MetaTerm, st.MetaIndex = a.MetaTerm, a.MetaIndex
		} else if st.State == "alive" {
			st.State = "suspected"
		}
		for _, p := range g.out.Partitions {
			for _, r := range p.Replicas {
				if r.Node == id && r.Leads {
					st.Leads++
				}
				if r.Node == id && r.Role == meta.Learner.String() {
					st.Filling++
				}
			}
		}
		g.out.Nodes = append(g.out.Nodes, st)
	}
}

func (g *View) metaRole(id meta.NodeID) string {
	switch {
	case id == g.out.Meta.Leader:
		return "leader"
	case slices.Contains(g.out.Meta.Voters, id):
		return "voter"
	}
	return "learner"
}

// AfterRejoins returns s with the lineages that the members have reported.
func AfterRejoins(s *meta.State, accounts map[meta.NodeID]Account) *meta.State {
	for _, id := range s.NodeIDs() {
		s = quorum.WithLineage(s, id, accounts[id].Lineage)
	}
	return s
}
