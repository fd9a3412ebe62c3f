package client

import (
	"context"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// router chooses the node of a cached cluster that receives a request.
//
// Its connections announce anyKeyLibrary, so every node serves them as its client port would: it
// accepts any keys and forwards what it cannot run. The slot map therefore only saves a hop. An
// outdated map, a split or a colocation rule never changes a result.
type router struct {
	c     *Client
	seed  *member      // the addresses in the URL, for when no known node is reachable
	seeds []*connGroup // each of those addresses, for the slot map only
	table atomic.Pointer[routeTable]
	home  atomic.Pointer[member] // receives requests without keys, so that they see one server
	usage usage

	checked chan struct{} // signals that the first check of a member has ended

	mu      sync.Mutex
	members map[string]*member // by address; nil after close
}

const anyKeyLibrary = "cached-go(any-key)"

// routeTable is an immutable slot map with at least one range.
type routeTable struct {
	ranges  []slotRange // in slot order
	members []*member
}

type slotRange struct {
	last     uint16
	replicas []*member // the leader is first
	common   []*member // the replicas that also store all other ranges of this leader
}

// startRouter gives l a router if every node of its cluster supports one. It asks all nodes and takes the first
// slot map, so that a failed node does not delay it. If idle is true, no call uses l yet, and a router closes l's transport.
func (c *Client) startRouter(ctx context.Context, l *link, idle bool) error {
	type reply struct {
		addr  string
		slots slotMap
		err   error
	}
	nodes := l.Client.Nodes()
	replies := make(chan reply, len(nodes))
	var asking sync.WaitGroup
	for addr, node := range nodes {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(c.life, c.opts.dialTimeout+c.opts.timeout)
			defer cancel()
			slots, err := readSlotMap(ctx, node)
			replies <- reply{addr, slots, err}
		})
	}
	var first reply
	for range nodes {
		select {
		case first = <-replies:
		case <-ctx.Done():
			return ctx.Err()
		}
		if len(first.slots.shards) > 0 || hidden(first.err) {
			first.err = nil
			break
		}
	}
	if !first.slots.routable() {
		if len(first.slots.shards) > 0 {
			l.redirector.shards.Store(&first.slots.shards)
		}
		return first.err
	}
	r := &router{c: c, members: map[string]*member{}, checked: make(chan struct{}, 1)}
	r.seed = newMember(r, "")
	for _, addr := range c.target.addrs {
		r.seeds = append(r.seeds, newConnGroup(c, addr))
	}
	r.adopt(first.slots)
	r.home.Store(r.members[first.addr])
	r.awaitChecks(ctx)
	l.router.Store(r)
	c.work(r.followSlotMap)
	if idle {
		c.work(func() {
			asking.Wait() // the transport would leak a connection that it is still opening
			l.Client.Close()
		})
	}
	return nil
}

// checkGrace is how long a new router waits for the other nodes once one is healthy.
const checkGrace = 50 * time.Millisecond

// awaitChecks waits for the first checks, because the slot map may list a hung node as online.
func (r *router) awaitChecks(ctx context.Context) {
	limit := time.NewTimer(silentAfter)
	defer limit.Stop()
	shorten := sync.OnceFunc(func() { limit.Reset(checkGrace) })
	pending := func(m *member) bool { return m.state.Load() == unchecked && m.online.Load() }
	for slices.ContainsFunc(r.table.Load().members, pending) {
		if r.anyHealthy() {
			shorten()
		}
		select {
		case <-r.checked:
		case <-limit.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// adopt replaces the table, and starts to watch new nodes.
func (r *router) adopt(slots slotMap) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.members == nil {
		return
	}
	t := new(routeTable)
	for addr := range slots.health {
		if r.members[addr] == nil {
			r.members[addr] = newMember(r, addr)
			r.c.work(r.members[addr].watch)
		}
		t.members = append(t.members, r.members[addr])
	}
	for _, s := range slots.shards {
		replicas := []*member{r.members[s.Leader.Addr]}
		for _, n := range s.Replicas {
			replicas = append(replicas, r.members[n.Addr])
		}
		t.ranges = append(t.ranges, slotRange{last: s.Last, replicas: replicas})
	}
	t.findCommonReplicas()
	r.table.Store(t)
	for addr, m := range r.members {
		health, listed := slots.health[addr]
		m.online.Store(health == "online")
		// Closing connections makes writes ambiguous, so the client and the cluster must agree on the failure.
		if m.state.Load() != unreachable || listed && health != "failed" {
			continue
		}
		m.disconnect()
		if !listed {
			delete(r.members, addr)
			m.close()
		}
	}
}

// followSlotMap reloads the slot map until the router is closed.
func (r *router) followSlotMap() {
	for r.usage.wait(r.seed.life) {
		source, limit := r.slotMapSource()
		ctx, cancel := context.WithTimeout(r.c.life, limit)
		slots, err := readSlotMap(ctx, source.transport(Leader).patiently())
		cancel()
		if err == nil && slots.routable() {
			r.adopt(slots)
		}
	}
}

// slotMapSource returns whom to ask for the slot map, and how long to wait. A node that is cut off may list only itself,
// and all nodes may have new addresses. Without a healthy node, it therefore tries the unlisted ones and the URL's.
func (r *router) slotMapSource() (*connGroup, time.Duration) {
	members := r.table.Load().members
	m := r.best(members, rand.IntN(len(members)))
	switch {
	case m.healthy():
		return m.control, silentAfter
	case m == r.seed || rand.IntN(2) == 0:
		return r.seeds[rand.IntN(len(r.seeds))], r.c.opts.dialTimeout
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.members { // order: any will do
		if other.state.Load() < m.state.Load() {
			m = other
		}
	}
	return m.control, silentAfter + 2*time.Duration(m.latency.Load())
}

func (t *routeTable) findCommonReplicas() {
	byLeader := map[*member][]*member{}
	for _, r := range t.ranges {
		common, seen := byLeader[r.replicas[0]]
		if !seen {
			common = slices.Clone(r.replicas)
		}
		byLeader[r.replicas[0]] = slices.DeleteFunc(common, func(m *member) bool { return !slices.Contains(r.replicas, m) })
	}
	for i, r := range t.ranges {
		t.ranges[i].common = byLeader[r.replicas[0]]
	}
}

func (t *routeTable) rangeOf(key string) *slotRange {
	if len(t.ranges) == 1 {
		return &t.ranges[0]
	}
	slot := Slot(key)
	return &t.ranges[sort.Search(len(t.ranges)-1, func(i int) bool { return t.ranges[i].last >= slot })]
}

// pick returns the node for q.
func (r *router) pick(q *request, from ReadFrom) (m *member) {
	key, keyed := q.home()
	if keyed {
		slots := r.table.Load().rangeOf(key)
		replicas := slots.replicas
		if from == Linearizable && (q.keys > 1 || q.shared) {
			replicas = slots.common // keys are grouped by leader, and other followers would forward some
		}
		m = r.best(replicas, r.preferred(replicas, q, from))
	} else if m = r.home.Load(); m == nil || !m.healthy() {
		members, old := r.table.Load().members, m
		r.home.CompareAndSwap(old, r.best(members, rand.IntN(len(members))))
		m = r.home.Load()
	}
	r.usage.note()
	m.usage.note()
	return m
}

// preferred returns the index of the replica that should serve q.
func (r *router) preferred(replicas []*member, q *request, from ReadFrom) int {
	switch {
	case len(replicas) == 1 || from == Leader:
		return 0
	case from == Nearest:
		return nearestMember(replicas)
	case from != Linearizable:
		return 1 + rand.IntN(len(replicas)-1)
	case leaderReads[q.name]:
		return 0
	}
	start := rand.IntN(len(replicas))
	for i := range replicas {
		if at := (start + i) % len(replicas); replicas[at].inZone.Load() {
			return at
		}
	}
	return start
}

func nearestMember(members []*member) (best int) {
	for i, m := range members {
		b := members[best]
		here, near := m.inZone.Load(), b.inZone.Load()
		if m.healthy() && (!b.healthy() || here && !near || here == near && m.latency.Load() < b.latency.Load()) {
			best = i
		}
	}
	return best
}

// best returns the first healthy candidate from start on, or else the node that is most likely to reply.
func (r *router) best(candidates []*member, start int) *member {
	for i := range candidates {
		if m := candidates[(start+i)%len(candidates)]; m.healthy() {
			return m
		}
	}
	best := candidates[start]
	for _, m := range r.table.Load().members {
		if m.healthy() {
			return m
		}
		if m.state.Load() < best.state.Load() {
			best = m
		}
	}
	if best.state.Load() == unreachable {
		return r.seed
	}
	return best
}

func (r *router) anyHealthy() bool {
	return slices.ContainsFunc(r.table.Load().members, (*member).healthy)
}

func (r *router) close() {
	r.mu.Lock()
	members := r.members
	r.members = nil
	r.mu.Unlock()
	var wg sync.WaitGroup
	for _, m := range members {
		wg.Go(m.close)
	}
	r.seed.close()
	for _, g := range r.seeds {
		g.abort()
	}
	wg.Wait()
}

// Nodes and the slot map are checked every checkEvery while they are in use, and idleChecks times less often otherwise.
const (
	checkEvery = 200 * time.Millisecond
	idleChecks = 5
)

// usage paces a background check.
type usage struct{ used atomic.Bool }

func (u *usage) note() {
	if !u.used.Load() {
		u.used.Store(true)
	}
}

// wait returns true when the next check is due, or false when ctx ends.
func (u *usage) wait(ctx context.Context) bool {
	for range idleChecks {
		if !sleep(ctx, checkEvery) || u.used.Swap(false) {
			break
		}
	}
	return ctx.Err() == nil
}
