package placement

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// fleet is a cluster with zones and memory limits, in which every step succeeds.
type fleet struct {
	*testing.T
	state   *meta.State
	seen    Observations
	votes   MetaGroup
	starts  uint64
	version uint32 // of the nodes that start; 0 is the oldest
	evicts  bool   // a node may receive more than it can hold
}

// newFleet starts one node for each letter of zones. Each partition has 100 bytes.
func newFleet(t *testing.T, partitions, replicas int, zones string, memory int64) *fleet {
	f := &fleet{T: t, state: meta.New(), votes: MetaGroup{Leader: "n001", SilentAfter: time.Second}}
	f.seen = Observations{Nodes: map[NodeID]Health{}, DeadAfter: time.Minute, Memory: Memory{Room: map[NodeID]Room{}, Pinned: map[int]int64{}, Stored: map[int]int64{}}}
	f.apply(meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: partitions, Replicas: replicas}})
	for _, zone := range zones {
		f.start("", string(zone), memory)
	}
	f.votes.Servers = []MetaServer{{ID: "n001", Node: "n001", Member: true, Voter: true, CaughtUp: true}}
	f.apply(Plan(f.state, &f.seen)[0].Command)
	for p, part := range f.state.Partitions {
		g := Group{Leader: part.Replicas[0].Node, Epoch: part.Epoch}
		for _, r := range part.Replicas {
			g.Servers = append(g.Servers, Server{r.Node, r.Generation, true, true, true})
		}
		f.seen.Partitions, f.seen.Memory.Stored[p] = append(f.seen.Partitions, g), 100
	}
	f.settle()
	return f
}

func (f *fleet) apply(c meta.Command) {
	var err error
	if f.state, err = meta.Apply(f.state, c); err != nil {
		f.Fatalf("%+v: %v", c, err)
	}
}

// start restarts a node without its data, or adds one if id is "".
func (f *fleet) start(id NodeID, zone string, memory int64) NodeID {
	f.starts++
	id = cmp.Or(id, fmt.Sprintf("n%03d", f.starts))
	f.apply(meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: f.starts, Lineage: f.starts, Zone: zone, Memory: memory, Version: cmp.Or(f.version, meta.OldestProtocol)}})
	f.seen.Nodes[id], f.seen.Memory.Room[id] = Health{Alive: true, MayLead: true}, Room{Capacity: memory, Ceiling: memory}
	for p := range f.seen.Partitions {
		if g := &f.seen.Partitions[p]; g.Leader == id {
			g.Leader = g.Servers[slices.IndexFunc(g.Servers, func(s Server) bool { return s.Node != id })].Node
		}
	}
	return id
}

// settle executes plans until they are empty, and checks the result.
func (f *fleet) settle() {
	f.Helper()
	f.run()
	f.settleVotes()
	f.check()
}

// run executes plans until they are empty.
func (f *fleet) run() {
	f.Helper()
	for range 500 {
		steps := Plan(f.state, &f.seen)
		if len(steps) == 0 {
			return
		}
		for _, s := range steps {
			f.execute(s)
		}
	}
	f.Fatalf("the placement does not settle: %+v", Plan(f.state, &f.seen))
}

func (f *fleet) execute(s Step) {
	g := &f.seen.Partitions[max(s.Partition, 0)]
	i := slices.IndexFunc(g.Servers, func(x Server) bool { return x.Generation == s.Replica.Generation })
	switch id := s.Replica.Node; s.Action {
	case Commit:
		f.apply(s.Command)
	case AddLearner:
		g.Servers = append(g.Servers, Server{id, s.Replica.Generation, false, true, true})
		if held, memory := f.bytesOn(id), f.state.Nodes[id].Memory; held > memory && !f.evicts {
			f.Fatalf("node %s gets %d bytes, but has room for %d", id, held, memory)
		}
	case Promote:
		g.Servers[i].Voter = true
	case Expel:
		g.Servers = slices.Delete(g.Servers, i, i+1)
	case Transfer:
		g.Leader = id
	}
}

func (f *fleet) bytesOn(id NodeID) (bytes int64) {
	for p, part := range f.state.Partitions {
		if r := part.Find(id); r != nil && !f.state.Dead(r) {
			bytes += f.seen.Memory.Stored[p]
		}
	}
	return bytes
}

func (f *fleet) settleVotes() {
	for range 150 {
		s, due := PlanVotes(f.state, &f.seen, f.votes)
		switch all := f.votes.Servers; {
		case !due:
			return
		case s.Action == AddLearner:
			f.votes.Servers = append(all, MetaServer{ID: s.Node, Node: s.Node, Member: true, CaughtUp: true})
		case s.Action == Transfer:
			f.votes.Leader = all[slices.IndexFunc(all, func(k MetaServer) bool { return k.Voter && f.state.Nodes[k.Node].State == meta.Active })].Node
		default:
			all[slices.IndexFunc(all, func(k MetaServer) bool { return k.ID == s.Server })].Voter = s.Action == Promote
		}
	}
	f.Fatalf("the votes do not settle: %+v", f.votes)
}

func (f *fleet) active() []NodeID {
	return slices.DeleteFunc(f.state.NodeIDs(), func(id NodeID) bool { return f.state.Nodes[id].State != meta.Active })
}

func (f *fleet) byZone(nodes []NodeID) (zones, most int) {
	counts := map[string]int{}
	for _, id := range nodes {
		counts[zoneOf(f.state, id)]++
	}
	return len(counts), slices.Max(slices.Collect(maps.Values(counts)))
}

func (f *fleet) check() {
	f.Helper()
	var voters []NodeID
	for _, s := range f.votes.Servers {
		if s.Voter {
			voters = append(voters, s.Node)
		}
	}
	zones, _ := f.byZone(f.active())
	if _, most := f.byZone(voters); zones >= 3 && 2*most > len(voters) || len(voters) != VotesWanted(f.state, func(NodeID) bool { return true }) {
		f.Fatalf("one of %d zones has %d of the votes %v", zones, most, voters)
	}
	for p, desired := range Desired(f.state) {
		part := f.state.Partitions[p]
		var nodes []NodeID
		for _, r := range part.Replicas {
			if !f.state.Dead(&r) && f.state.Nodes[r.Node].State == meta.Active {
				nodes = append(nodes, r.Node)
			}
		}
		spread, _ := f.byZone(nodes)
		waits := slices.ContainsFunc(desired, func(id NodeID) bool { return part.Find(id) == nil })
		// A node that expects a replica is not ready, unless NoRoom is set.
		if len(nodes) != f.state.Replicas || !part.Resting() || waits != (part.NoRoom != "") || !waits && spread < min(zones, len(nodes)) {
			f.Fatalf("partition %d is %+v, want it on %v", p, part, desired)
		}
	}
	if f.waiting() && len(Shortages(f.state, f.seen.Memory)) == 0 {
		f.Fatal("moves are waiting, but no node lacks room")
	}
}

func (f *fleet) waiting() bool {
	return slices.ContainsFunc(f.state.Partitions, func(p *meta.Partition) bool { return p.NoRoom != "" })
}

// fitsWithout reports whether the other nodes certainly have room for a node's replicas of at most 100 bytes.
func (f *fleet) fitsWithout(id NodeID) bool {
	var free []int64
	for _, other := range f.active() {
		if other != id {
			free = append(free, max(f.state.Nodes[other].Memory*15/16-f.bytesOn(other), 0)/100)
		}
	}
	slices.Sort(free)
	missing := int64(f.state.Carries(id))
	for _, n := range free[:len(free)-2] { // two nodes already store each partition
		missing -= n
	}
	return missing <= 0
}

func TestRandomOperationsOnUpTo100Nodes(t *testing.T) {
	for seed := range suite.Generated(3, 120) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(uint64(seed), 1))
			nodes, partitions := 4+r.IntN(9), 16
			if seed%10 == 3 {
				nodes, partitions = 103-seed%90, 128
			}
			memory := int64(100*(3*partitions/nodes+2) + r.IntN(500))
			f := newFleet(t, partitions, 3, strings.Repeat("abc"[:1+r.IntN(3)], nodes)[:nodes], memory)
			for p := range partitions {
				f.seen.Memory.Stored[p] = 70 + r.Int64N(31)
			}
			for range 8 {
				active := f.active()
				id, zone := active[r.IntN(len(active))], string(rune('a'+r.IntN(4)))
				f.evicts = !f.fitsWithout(id)
				switch op := r.IntN(4); {
				case op == 0 && len(active) > 3:
					f.apply(meta.Command{Kind: meta.Drain, ID: id})
				case op == 1:
					f.start(id, zone, memory)
				default:
					f.evicts = false
					f.start("", zone, memory/2+r.Int64N(memory))
				}
				f.settle()
			}
		})
	}
}
