package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/redis/rueidis"
)

// Pipeline gathers commands that are sent together. The zero value is of no
// use: see Client.Pipeline. It is not safe for use by several goroutines.
type Pipeline struct {
	c   *Client
	qs  []*request
	err error // of the first command that cannot be sent
}

// Pipeline returns an empty pipeline.
func (c *Client) Pipeline() *Pipeline { return &Pipeline{c: c} }

// Do adds a command, given as to Client.Do, and returns its place in Exec's results.
func (p *Pipeline) Do(args ...any) int {
	q, err := newRequest(args)
	if err != nil {
		p.err = errors.Join(p.err, err)
		q = nil
	}
	p.qs = append(p.qs, q)
	return len(p.qs) - 1
}

// Len returns how many commands have been added.
func (p *Pipeline) Len() int { return len(p.qs) }

// Result is one command's answer in a pipeline.
type Result struct {
	Value
	err error
}

// Err returns why the command has no answer, or the error it answered.
func (r Result) Err() error {
	if r.err != nil {
		return r.err
	}
	return r.Value.Err()
}

// String formats the reply as Value.String does, or the error if the command failed.
func (r Result) String() string {
	if r.err != nil {
		return "(error) " + r.err.Error()
	}
	return r.Value.String()
}

// Exec sends the commands, returns their replies in order, and empties the pipeline. Other
// clients' commands may run between them; see Tx. The error is the first of the results'.
//
// In a cached cluster, a pipeline that writes goes to one node, which orders its commands
// as for any client. In a Redis Cluster, only the commands for the same key run in order.
// A command that the server refuses or redirects is not retried if a later write may have run, so a
// pipeline that returns an error may be partly applied.
//
// A pipeline may change the state of its connection only if it also restores it, as a
// complete block from MULTI to EXEC does. In a Redis Cluster, all keys of such
// a pipeline must be in one slot. Otherwise Exec sends nothing and returns an error.
func (p *Pipeline) Exec(ctx context.Context) ([]Result, error) {
	qs, err := p.qs, p.err
	p.qs, p.err = nil, nil
	if err != nil {
		return nil, err
	}
	stateful, err := p.c.opts.checkState(qs...)
	if err != nil {
		return nil, err
	}
	writes := slices.ContainsFunc(qs, func(q *request) bool { return q.kind != read })
	for _, q := range qs {
		q.piped, q.bound, q.ordered = true, stateful, writes
	}
	results := p.c.batch(ctx, qs)
	for _, r := range results {
		if err := r.Err(); err != nil {
			return results, err
		}
	}
	return results, nil
}

// batch sends requests together and returns their results in order.
func (c *Client) batch(ctx context.Context, qs []*request) []Result {
	if len(c.opts.hooks) == 0 {
		return c.sendBatch(ctx, qs)
	}
	keys, results := 0, []Result(nil)
	for _, q := range qs {
		keys += q.keys
	}
	err := c.chain.command(ctx, "pipeline", keys, func(ctx context.Context) error {
		results = c.sendBatch(ctx, qs)
		for _, r := range results {
			if r.err != nil {
				return r.err
			}
		}
		return nil
	})
	if results == nil { // a hook refused
		results = allFailed(qs, err)
	}
	return results
}

// sendBatch repeats only those requests whose failure allows it.
func (c *Client) sendBatch(ctx context.Context, qs []*request) []Result {
	c.stats.commands.add(int64(len(qs)))
	results := make([]Result, len(qs))
	open := make([]int, len(qs))
	for i := range qs {
		open[i] = i
		if qs[i].kind == write && ctx.Value(repeatKey{}) != nil {
			qs[i].kind = idempotent
		}
	}
	for attempt := 1; len(open) > 0; attempt++ {
		again, replaced := c.attempt(ctx, qs, open, results, attempt)
		if len(again) > 0 && qs[0].piped {
			again = c.keepOrder(qs, open, again, results)
		}
		if len(again) == 0 {
			break
		}
		if qs[0].bound && len(again) < len(qs) { // a part would run outside its transaction or database
			c.stats.failed(results[again[0]].err)
			break
		}
		first := verdict{results[again[0]].err, true}
		if !c.reroute(replaced, first, attempt) && !c.retry(ctx, first, attempt) {
			break
		}
		open = again
	}
	return results
}

// attempt sends the open ones of qs and returns those that may be tried again.
// replaced reports that a node failed and that another one can take its requests.
func (c *Client) attempt(ctx context.Context, qs []*request, open []int, results []Result, attempt int) (again []int, replaced bool) {
	l, err := c.up(ctx, qs[open[0]])
	var home string
	var spread bool
	if err == nil && l.redirects() {
		if home, spread = spreadOverSlots(qs, open); spread && qs[0].bound {
			err = fmt.Errorf("client: the pipeline was not sent. It changes the connection's state (for example, with MULTI), so its keys must be in one slot. Give %q and the other keys the same {hash tag}", home)
		}
	}
	if err != nil {
		for _, i := range open {
			results[i] = Result{err: err}
		}
		return nil, false
	}
	parts, from := l.divide(qs, open), c.readFrom(ctx, leastLagging(qs, open), attempt)
	replies, nodes := make([][]rueidis.RedisResult, len(parts)), make([]*member, len(parts))
	send := func(p int) {
		first := qs[parts[p][0]]
		if first.ordered {
			first = firstKeyed(qs)
			if _, keyed := first.home(); keyed && l.redirects() {
				replies[p] = l.redirector.send(ctx, c, l, qs, parts[p])
				return
			}
		}
		first.shared = len(parts[p]) > 1
		rc, node := c.route(l, first, from)
		cmds := make(rueidis.Commands, len(parts[p]))
		for j, i := range parts[p] {
			cmds[j] = qs[i].build(rc.B())
			if _, keyed := qs[i].home(); spread && !keyed {
				cmds[j] = cmds[j].SetSlot(home)
			}
		}
		replies[p], nodes[p] = rc.DoMulti(ctx, cmds...), node
	}
	var wg sync.WaitGroup
	for p := 1; p < len(parts); p++ {
		wg.Go(func() { send(p) })
	}
	send(0)
	wg.Wait()
	for p, part := range parts {
		for j, i := range part {
			m, err := c.reply(ctx, l, qs[i], replies[p][j])
			if err == nil || rueidis.IsRedisNil(err) {
				c.budget.earn()
				results[i] = Result{Value: Value{m}}
				continue
			}
			replaced = nodes[p].failOver(ctx, err) || replaced
			v := c.judge(ctx, qs[i], err)
			if qs[i].ordered && l.redirects() && redirected(v.err) {
				v = verdict{&Error{qs[i].name, qs[i].undone(ErrUnavailable), v.err}, true}
			}
			results[i] = Result{err: v.err}
			if v.again {
				again = append(again, i)
			} else {
				c.stats.failed(v.err)
			}
		}
	}
	return again, replaced
}

// divide groups the open requests by the transport that they are sent on.
func (l *link) divide(qs []*request, open []int) [][]int {
	r := l.router.Load()
	if r == nil || qs[0].ordered {
		return [][]int{open}
	}
	t := r.table.Load()
	return groupBy(open, func(i int) *member {
		if key, keyed := qs[i].home(); keyed {
			return t.rangeOf(key).replicas[0]
		}
		return nil
	})
}

// firstKeyed returns the first request that has a key, or else the first request.
func firstKeyed(qs []*request) *request {
	return qs[max(0, slices.IndexFunc(qs, func(q *request) bool { _, keyed := q.home(); return keyed }))]
}

// spreadOverSlots reports whether the open requests mix commands without keys with keys of
// several slots, and returns the first key. The transport panics on such a batch.
func spreadOverSlots(qs []*request, open []int) (first string, spread bool) {
	if !slices.ContainsFunc(open, func(i int) bool { _, keyed := qs[i].home(); return !keyed }) {
		return "", false
	}
	found := false
	for _, i := range open {
		switch key, keyed := qs[i].home(); {
		case !keyed:
		case !found:
			first, found = key, true
		case Slot(key) != Slot(first):
			return first, true
		}
	}
	return first, false
}

// leastLagging is one that may not read copies, if there is one.
func leastLagging(qs []*request, open []int) *request {
	for _, i := range open {
		if !qs[i].mayLag {
			return qs[i]
		}
	}
	return qs[open[0]]
}

func allFailed(qs []*request, err error) []Result {
	results := make([]Result, len(qs))
	for i := range results {
		results[i].err = err
	}
	return results
}

// each sends requests together and hands the answers to take. The first error
// is returned once all answers have been taken.
func (c *Client) each(ctx context.Context, qs []*request, take func(i int, v Value) error) error {
	var first error
	for i, r := range c.batch(ctx, qs) {
		err := r.Err()
		if err == nil {
			err = take(i, r.Value)
		}
		if err != nil && first == nil {
			first = err
		}
	}
	return first
}
