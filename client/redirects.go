package client

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

// redirector sends the pipelines that write to a Redis Cluster, and follows their redirects.
//
// rueidis cannot do that in order. It resends the commands that got MOVED before those that got ASK, and it
// resends a command even if a later one has run. It does not expose its slot map, so a redirector keeps its own.
type redirector struct {
	shards    atomic.Pointer[[]Shard]
	reloading atomic.Bool

	mu     sync.Mutex
	nodes  map[string]*connGroup // by address
	closed bool
}

const (
	maxRedirects = 16
	reloadPause  = 100 * time.Millisecond // the shortest time between two reloads of the slot map
)

// step is one command of a pipeline on its way to a node.
type step struct {
	*request
	reply  *rueidis.RedisResult
	slot   uint16
	asking bool // it follows an ASK
}

// send returns the replies to the open requests. A reply is a redirect if following it would reorder the
// pipeline. Requests without keys go to the node of the pipeline's first key.
func (r *redirector) send(ctx context.Context, c *Client, l *link, qs []*request, open []int) []rueidis.RedisResult {
	if r.shards.Load() == nil {
		if err := r.load(ctx, l); err != nil {
			return slices.Repeat([]rueidis.RedisResult{rueidis.NewErrorResult(&dialError{err: err})}, len(open))
		}
	}
	shards, replies := *r.shards.Load(), make([]rueidis.RedisResult, len(open))
	first, _ := firstKeyed(qs).home()
	batches := map[string][]step{}
	for j, i := range open {
		key, keyed := qs[i].home()
		if !keyed {
			key = first
		}
		slot := Slot(key)
		// Any node can reply for a slot that has no owner.
		at := max(0, slices.IndexFunc(shards, func(s Shard) bool { return s.First <= slot && slot <= s.Last }))
		addr := shards[at].Leader.Addr
		batches[addr] = append(batches[addr], step{request: qs[i], reply: &replies[j], slot: slot})
	}
	r.run(ctx, c, l, batches, maxRedirects)
	return replies
}

// run sends each batch to its address, and follows up to hops redirects. No two batches share a slot.
func (r *redirector) run(ctx context.Context, c *Client, l *link, batches map[string][]step, hops int) {
	var wg sync.WaitGroup
	for addr, steps := range batches {
		wg.Go(func() {
			exchange(ctx, r.transport(c, addr), steps)
			if slices.ContainsFunc(steps, step.suggestsNewOwner) {
				r.reload(c, l)
			}
			if hops > 0 {
				r.run(ctx, c, l, redirectedSteps(&c.opts, steps), hops-1)
			}
		})
	}
	wg.Wait()
}

// exchange sends steps together and stores their replies.
func exchange(ctx context.Context, rc rueidis.Client, steps []step) {
	cmds, at := make(rueidis.Commands, 0, len(steps)), make([]int, len(steps))
	multi := false
	for i, s := range steps {
		if s.asking && !multi { // ASKING before MULTI covers the whole transaction
			cmds = append(cmds, rc.B().Asking().Build())
		}
		multi = s.inMulti(multi)
		at[i], cmds = len(cmds), append(cmds, s.build(rc.B()))
	}
	replies := rc.DoMulti(ctx, cmds...)
	for i, s := range steps {
		*s.reply = replies[at[i]]
	}
}

// redirect returns the address in a MOVED or ASK reply, or "" for any other reply.
func (s step) redirect() (addr string, ask bool) {
	refusal, refused := rueidis.IsRedisErr(s.reply.Error())
	if !refused {
		return "", false
	}
	if addr, ask = refusal.IsAsk(); !ask {
		addr, _ = refusal.IsMoved()
	}
	return addr, ask
}

// redirectedSteps returns the steps that can follow their redirects without changing the pipeline's order, by address.
// All steps of a slot follow its last redirect, so that they stay on one connection.
func redirectedSteps(o *options, steps []step) map[string][]step {
	if !slices.ContainsFunc(steps, func(s step) bool { addr, _ := s.redirect(); return addr != "" }) {
		return nil
	}
	if steps[0].bound {
		return redirectedTail(o, steps)
	}
	batches, targets := map[string][]step{}, map[uint16]string{}
	ranSlots, ranKeys := map[uint16]bool{}, map[string]bool{}
	for _, s := range slices.Backward(steps) {
		key, keyed := s.home()
		switch addr, ask := s.redirect(); {
		case addr == "":
			if keyed && !s.refused() {
				ranSlots[s.slot], ranKeys[key] = true, true
			}
		case ask && ranKeys[key], !ask && ranSlots[s.slot]:
			// A later command has overtaken s. ASK is less strict, because a migrating slot
			// runs only commands whose keys all exist, and redirects only those whose keys are all missing.
		default:
			if targets[s.slot] == "" {
				targets[s.slot] = addr
			}
			s.asking = ask
			batches[targets[s.slot]] = append(batches[targets[s.slot]], s)
		}
	}
	for _, batch := range batches {
		slices.Reverse(batch)
	}
	return batches
}

// refused reports whether the node replied that it did not run s.
func (s step) refused() bool {
	refusal, ok := rueidis.IsRedisErr(s.reply.Error())
	return ok && (refusal.IsTryAgain() || refusal.IsClusterDown() || refusal.IsLoading())
}

// redirectedTail is redirectedSteps for a pipeline that depends on the state of its connection. It returns all
// steps after the last write that may have run, unless an earlier step was redirected or has left some state.
func redirectedTail(o *options, steps []step) map[string][]step {
	target, asking, multi, start := "", false, false, 0
	for i, s := range steps {
		addr, ask := s.redirect()
		setting, _ := stateCommandOf(s.request)
		_, failed := rueidis.IsRedisErr(s.reply.Error())
		stateOnly := setting != "" || s.name == "MULTI" || s.name == "WATCH" || s.name == "UNWATCH"
		switch {
		case addr != "":
			target, asking = addr, asking || ask
		case s.name == "EXEC" && !failed, !multi && !stateOnly && s.kind != read && !s.refused():
			if target != "" {
				return nil
			}
			start = i + 1
		}
		multi = s.inMulti(multi)
	}
	var head []*request
	for _, s := range steps[:start] {
		head = append(head, s.request)
	}
	if _, err := o.checkState(head...); err != nil {
		return nil
	}
	for i := range steps {
		steps[i].asking = asking
	}
	return map[string][]step{target: steps[start:]}
}

// inMulti reports whether a transaction is open after s.
func (s step) inMulti(before bool) bool {
	return s.name == "MULTI" || before && s.name != "EXEC" && s.name != "DISCARD"
}

// suggestsNewOwner reports whether the slot map may be outdated.
func (s step) suggestsNewOwner() bool {
	addr, ask := s.redirect()
	return addr != "" && !ask || s.refused() || s.reply.NonRedisError() != nil
}

func (r *redirector) load(ctx context.Context, l *link) error {
	slots, err := readSlotMap(ctx, l.Client)
	if err == nil && len(slots.shards) == 0 {
		err = rueidis.ErrNoSlot
	}
	if err == nil {
		r.shards.Store(&slots.shards)
	}
	return err
}

// reload replaces the slot map in the background.
func (r *redirector) reload(c *Client, l *link) {
	if !r.reloading.CompareAndSwap(false, true) {
		return
	}
	c.work(func() {
		defer r.reloading.Store(false)
		for range 3 { // rueidis asks a random node, which may be the failed one
			ctx, cancel := context.WithTimeout(c.life, 2*silentAfter)
			err := r.load(ctx, l)
			if cancel(); err == nil {
				break
			}
		}
		sleep(c.life, reloadPause)
	})
}

func (r *redirector) transport(c *Client, addr string) *transport {
	if port, hostless := strings.CutPrefix(addr, ":"); hostless { // the node does not know its own address
		host, _, _ := net.SplitHostPort(c.target.addrs[0])
		addr = net.JoinHostPort(host, port)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.nodes[addr]
	if g == nil {
		if r.nodes == nil {
			r.nodes = map[string]*connGroup{}
		}
		g = newConnGroup(c, addr)
		g.library, r.nodes[addr] = library, g
		if r.closed {
			g.abort()
		}
	}
	return g.transport(Leader)
}

// close waits for the replies in flight, and closes all connections.
func (r *redirector) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	var wg sync.WaitGroup
	for _, g := range r.nodes {
		wg.Go(func() {
			g.drain()
			g.abort()
		})
	}
	wg.Wait()
}
