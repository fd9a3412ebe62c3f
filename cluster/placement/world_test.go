package placement

import (
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/cachedserver/cached/cluster/meta"
)

// world is a model of a cluster around the planner: nodes that die and come
// back empty, groups that change as real ones would, reports that may be old.
type world struct {
	t      *rapid.T
	state  *meta.State
	nodes  map[NodeID]*simNode
	group  []*simGroup
	now    time.Duration
	inc    uint64
	before []*meta.Partition
	late   bool // the step is of an older plan
}

type simNode struct {
	id      NodeID
	inc     uint64 // its lineage too: all in memory
	up      bool
	changed time.Duration
	clock   bool

	resets   int           // of the cache, as far as it knows
	leaseEnd time.Duration // of its cache lease
}

// simGroup is the true group of a partition in its newest epoch.
type simGroup struct {
	epoch   uint64
	servers []*simServer
	out     []*simServer // expelled, not told
	config  uint64
	term    uint64
	leader  *simServer
	acked   uint64        // index of the last acknowledged write
	left    time.Duration // when a leader was last there
}

type simServer struct {
	node       NodeID
	lineage    uint64
	generation uint64
	voter      bool
	have       uint64
	voters     []uint64 // by its log
	term       uint64
}

func newWorld(t *rapid.T, nodes, partitions, cachePartitions, replicas int) *world {
	w := &world{t: t, state: meta.New(), nodes: map[NodeID]*simNode{}, group: make([]*simGroup, partitions+cachePartitions)}
	birth := &meta.Birth{ClusterID: "c", Partitions: partitions, Replicas: replicas, Expect: nodes}
	if cachePartitions > 0 {
		birth.CacheDatabases = []int{1}
	}
	w.must(meta.Command{Kind: meta.Born, Birth: birth})
	for len(w.state.Partitions) < len(w.group) {
		w.state.Partitions = append(w.state.Partitions, &meta.Partition{Cache: true})
	}
	for range nodes {
		w.join("")
	}
	for p := range w.group {
		w.group[p] = &simGroup{}
	}
	return w
}

func (w *world) must(c meta.Command) {
	w.t.Helper()
	if err := w.commit(c); err != nil {
		w.t.Fatalf("%+v: %v", c, err)
	}
}

func (w *world) commit(c meta.Command) error {
	w.before = w.state.Partitions
	b := c.Encode()
	decoded, err := meta.Decode(b)
	if err != nil {
		w.t.Fatalf("decode: %v", err)
	}
	next, err := meta.Apply(w.state, decoded)
	if w.state.CacheClosed() && !next.CacheClosed() {
		w.checkOldCacheStopped()
	}
	w.state = next
	return err
}

const simLease = 5 * time.Second

// checkOldCacheStopped fails if a node that has not learned of the last reset may still hold its lease.
func (w *world) checkOldCacheStopped() {
	for id, n := range w.nodes {
		if !w.givenUp(id) && n.resets < w.state.CacheResets && w.now < n.leaseEnd {
			w.t.Fatalf("the cache is founded while node %s may serve the previous one", id)
		}
	}
}

// renewCacheLeases lets the connected nodes learn of resets, and hold their leases.
func (w *world) renewCacheLeases() {
	for _, id := range w.state.NodeIDs() {
		n, lease := w.nodes[id], w.state.Nodes[id].Lease.Cache
		if w.state.Cache.First == 0 || !n.up || w.givenUp(id) {
			continue
		}
		n.resets, n.leaseEnd = w.state.CacheResets, w.now+simLease
		if lease.Renewal == 0 || lease.Resets != n.resets {
			w.must(meta.Command{Kind: meta.RenewLease, Cache: true, ID: id, Generation: n.inc, Period: simLease, Epoch: uint64(n.resets)})
		}
	}
}

// join starts a node, new or again; memory is empty then.
func (w *world) join(id NodeID) {
	w.inc++
	if id == "" {
		id = fmt.Sprintf("n%02d", len(w.nodes))
	}
	n := &simNode{id: id, inc: w.inc, up: true, changed: w.now, clock: true}
	w.nodes[id] = n
	w.must(meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: w.inc, Lineage: w.inc, Version: max(w.state.Feature, meta.OldestProtocol)}})
}

func (w *world) lives(s *simServer) bool {
	n := w.nodes[s.node]
	return n.up && n.inc == s.lineage
}

// sync opens groups that the table made, and elects, writes and fills.
func (w *world) run() {
	for p, part := range w.state.Partitions {
		g := w.group[p]
		if part.Cache && (part.Epoch != w.state.CachePartitions()[0].Epoch || part.SeedGeneration != 0) {
			w.t.Fatalf("cache partition %d has its own epoch, or continues from a copy: %+v", p, part)
		}
		if part.Cache && w.state.CacheClosed() {
			*g = simGroup{}
		} else if part.Epoch > g.epoch {
			had := w.checkAnew(p, g, part)
			*g = simGroup{epoch: part.Epoch, config: 1, left: w.now, acked: had}
			for _, f := range part.Founders {
				g.servers = append(g.servers, &simServer{voters: g.founders(part), node: f.Node, lineage: f.Lineage, generation: f.Generation, voter: true, have: had})
			}
		}
		w.elect(p, g)
		if g.leader == nil {
			continue
		}
		g.left = w.now
		g.acked++
		w.replicate(g)
	}
}

func (w *world) replicate(g *simGroup) {
	for _, s := range g.servers {
		if w.lives(s) {
			s.have, s.term, s.voters = g.acked, g.term, g.voters()
		}
	}
}

func (g *simGroup) voters() (all []uint64) {
	for _, s := range g.servers {
		if s.voter {
			all = append(all, s.generation)
		}
	}
	return all
}

func (g *simGroup) founders(p *meta.Partition) (all []uint64) {
	for _, f := range p.Founders {
		all = append(all, f.Generation)
	}
	return all
}

func (w *world) quorum(g *simGroup) (live, voters int) {
	for _, s := range g.servers {
		if s.voter {
			voters++
			if w.lives(s) {
				live++
			}
		}
	}
	return live, voters
}

func (w *world) elect(p int, g *simGroup) {
	live, voters := w.quorum(g)
	if voters == 0 || live < voters/2+1 {
		g.leader = nil
		return
	}
	if g.leader != nil && w.lives(g.leader) && slices.Contains(g.servers, g.leader) {
		return
	}
	g.leader = nil
	for _, s := range g.servers {
		if s.voter && w.lives(s) && (g.leader == nil || s.have > g.leader.have) {
			g.leader = s
		}
	}
	g.term++
	if g.leader.have < g.acked {
		w.t.Fatalf("partition %d: an acknowledged write is lost: leader %s has %d of %d", p, g.leader.node, g.leader.have, g.acked)
	}
}

// checkAnew holds invariants 11 and 23: only what can never have a majority again is made
// anew, from the most complete copy that is left, and empty only if there is none. It
// returns what the new group begins with.
func (w *world) checkAnew(p int, g *simGroup, next *meta.Partition) (had uint64) {
	if g.epoch == 0 {
		return 0
	}
	possible, voters, most := 0, 0, uint64(0)
	for _, s := range g.servers {
		lives := w.nodes[s.node].inc == s.lineage && !w.givenUp(s.node)
		if s.voter {
			voters++
			if lives {
				possible++
			}
		}
		if next.SeedGeneration == s.generation {
			had = s.have
		}
		r := w.before[p].Find(s.node)
		assigned := r != nil && r.Generation == s.generation // else its node closes it as soon as it reads the metadata
		if assigned && lives && (next.SeedGeneration == 0 || w.nodes[s.node].up) {
			most = max(most, s.have)
		}
	}
	if 2*possible > voters {
		w.t.Fatalf("partition %d was recreated though %d of %d voters may come back: %+v", p, possible, voters, w.before[p].Replicas)
	}
	if had < most {
		w.t.Fatalf("partition %d was recreated with %d entries (from %d), a copy with %d is left: %+v", p, had, next.SeedGeneration, most, w.before[p].Replicas)
	}
	return had
}

func (w *world) givenUp(id NodeID) bool {
	n := w.state.Nodes[id]
	return n == nil || n.State == meta.Removed
}

func (w *world) observe(deadAfter time.Duration, fresh func() bool) *Observations {
	o := &Observations{Nodes: map[NodeID]Health{}, Told: map[NodeID]bool{}, DeadAfter: deadAfter, CacheResetAfter: simLease, CacheExpired: map[NodeID]uint64{}}
	w.renewCacheLeases()
	for id, n := range w.nodes {
		h := Health{Alive: n.up, MayLead: n.clock}
		if !n.up {
			h.DeadFor = w.now - n.changed
		}
		o.Nodes[id], o.Told[id] = h, n.up
		if m := w.state.Nodes[id]; m != nil && !n.up && w.now >= n.leaseEnd {
			o.CacheExpired[id] = m.Lease.Cache.Renewal
		}
	}
	for p, g := range w.group {
		out := Group{Epoch: g.epoch, Term: g.term, Config: g.config, Leaderless: w.now - g.left}
		if g.leader != nil && fresh() {
			out.Leader, out.Leaderless = g.leader.node, 0
			for _, s := range g.servers {
				live := w.lives(s)
				out.Servers = append(out.Servers, Server{s.node, s.generation, s.voter, live && s.have == g.acked, live})
			}
		}
		if g.leader == nil {
			out.LogEnds = w.witnesses(g, w.state.Partitions[p])
		}
		o.Partitions = append(o.Partitions, out)
	}
	return o
}

// witnesses are the replicas that live, also those that no leader has added yet.
func (w *world) witnesses(g *simGroup, part *meta.Partition) (all []meta.LogEnd) {
	known := append(slices.Clone(g.servers), g.out...)
	for _, r := range part.Replicas {
		if !slices.ContainsFunc(known, func(s *simServer) bool { return s.generation == r.Generation }) {
			known = append(known, &simServer{node: r.Node, lineage: r.Lineage, generation: r.Generation})
		}
	}
	for _, s := range known {
		if w.lives(s) {
			all = append(all, meta.LogEnd{Node: s.node, Generation: s.generation, Voters: s.voters, Term: s.term, Index: s.have})
		}
	}
	return all
}

// execute carries a step out as the real executor would: orders hold for their
// configuration only.
func (w *world) execute(s Step) {
	if s.Action == Salvage {
		w.salvage(s)
		return
	}
	if s.Action == Commit {
		w.commit(s.Command) //nolint:errcheck // a stale step is refused
		return
	}
	g := w.group[s.Partition]
	if g.leader == nil || g.leader.node != s.Leader || g.config != s.Config || g.epoch != s.Epoch {
		return
	}
	i := slices.IndexFunc(g.servers, func(x *simServer) bool { return x.generation == s.Replica.Generation })
	switch s.Action {
	case AddLearner:
		if i < 0 {
			g.servers = append(g.servers, &simServer{node: s.Replica.Node, lineage: s.Replica.Lineage, generation: s.Replica.Generation})
			g.config++
		}
	case Promote:
		if i >= 0 && w.lives(g.servers[i]) && g.servers[i].have == g.acked {
			g.servers[i].voter = true
			g.config++
		}
	case Transfer:
		if i >= 0 && w.lives(g.servers[i]) && g.servers[i].have == g.acked {
			g.leader = g.servers[i]
			g.term++
		}
	case Expel:
		if i >= 0 && g.servers[i] != g.leader && w.checkExpel(s, g, g.servers[i]) {
			g.out = append(g.out, g.servers[i])
			g.servers = slices.Delete(slices.Clone(g.servers), i, i+1)
			g.config++
		}
	}
	w.replicate(g)
}

// checkExpel holds invariant 9, and says whether the leader would do it.
func (w *world) checkExpel(s Step, g *simGroup, out *simServer) bool {
	if !out.voter {
		return true
	}
	healthy, voters := 0, 0
	for _, x := range g.servers {
		if x != out && x.voter {
			voters++
			if w.lives(x) && x.have == g.acked {
				healthy++
			}
		}
	}
	if healthy < voters/2+1 {
		return false
	}
	proven := w.nodes[out.node].inc != out.lineage || w.givenUp(out.node)
	if n := w.state.Nodes[out.node]; !proven && !w.late && n.State == meta.Active && healthy < w.wanted(s.Partition) {
		w.t.Fatalf("%+v takes a replica that may live; %d caught-up voters stay, %d are wanted", s, healthy, w.state.Replicas)
	}
	return true
}

// salvage has a survivor go on alone, as its node would: only without a leader.
func (w *world) salvage(s Step) {
	g := w.group[s.Partition]
	if g.leader != nil || g.epoch != s.Epoch || w.state.Partitions[s.Partition].Sole != s.Replica.Generation {
		return
	}
	for _, x := range g.servers {
		if x.generation == s.Replica.Generation && w.lives(x) {
			x.voter = true
			for _, y := range g.servers {
				if y != x {
					g.out = append(g.out, y)
				}
			}
			g.servers, g.leader = []*simServer{x}, x
			w.replicate(g)
			g.config++
			g.term++
			if x.have < g.acked {
				w.t.Fatalf("partition %d: the survivor lacks what was acknowledged", s.Partition)
			}
		}
	}
}

// wanted is how many caught-up voters must stay when one goes that may live: all
// copies, or one less if it goes to come back as its own substitute.
func (w *world) wanted(p int) int {
	active, replicas := 0, w.state.ReplicasOf(w.state.Partitions[p])
	for _, n := range w.state.Nodes {
		if n.State == meta.Active {
			active++
		}
	}
	for _, r := range w.state.Partitions[p].Replicas {
		if n := w.state.Nodes[r.Node]; r.Role == meta.Expelling && n != nil && n.State == meta.Active {
			return min(replicas, active) - 1
		}
	}
	return replicas
}
