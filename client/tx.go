package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// Tx is a transaction under way: a connection of its own, on which keys are
// watched. Reads are done at once, writes are queued and done together.
type Tx struct {
	c      *Client
	conn   *dedicated // nil until the first command, whose key chooses the node
	key    string     // that command's key
	queued []*request
	err    error
	result []Value

	sending sync.WaitGroup // commands in flight on conn

	mu       sync.Mutex // lets the function read from several goroutines
	failure  verdict    // of the last command that failed
	replaced bool       // the node failed, and another one can take the transaction
	wrote    bool       // Do has sent a write, which a retry after a failure would repeat
	over     bool
}

// txAttempts bounds how often Tx runs its function for watched keys that change.
const txAttempts = 16

// Tx runs fn with the keys of watch watched. What fn queues is run at once and
// alone, unless a watched key was changed since; then fn is run again, up to 16
// times, and then Tx returns ErrConflict. fn's own error ends it, nothing being
// written. fn may also run again if a node fails before the queue has run. A link that
// breaks while the queue is being run is ErrAmbiguous.
//
// With cached, a transaction may use any keys. In a Redis Cluster they must be in one slot.
func (c *Client) Tx(ctx context.Context, watch []string, fn func(tx *Tx) error) error {
	if fn == nil {
		return errors.New("client: Tx was called without a function")
	}
	for attempt, failures := 1, 0; attempt <= txAttempts; {
		tx := &Tx{c: c}
		done, err := tx.try(ctx, watch, fn)
		switch {
		case err == nil && done:
			return nil
		case err == nil: // a watched key changed
		case !tx.failure.again || tx.wrote || !errors.Is(err, tx.failure.err):
			return err
		case redirected(err): // the transport reloads its slot map within a second
			if attempt == txAttempts {
				return err
			}
		default:
			if failures++; c.reroute(tx.replaced, tx.failure, failures) {
				continue
			}
			if !c.budget.again(ctx, failures) {
				return err
			}
			c.stats.retries.add(1)
			continue
		}
		if !sleep(ctx, c.budget.pause(attempt)) {
			return ctx.Err()
		}
		attempt++
	}
	return &Error{"EXEC", ErrConflict, errors.New("a watched key changed during each of 16 attempts")}
}

func redirected(err error) bool {
	reply, ok := errors.AsType[*ServerError](err)
	return ok && (reply.Code == "MOVED" || reply.Code == "ASK")
}

// try is one attempt. It returns false without an error if a watched key changed.
func (tx *Tx) try(ctx context.Context, watch []string, fn func(*Tx) error) (done bool, err error) {
	ran := false
	defer func() {
		if tx.over = true; tx.conn == nil {
			return
		}
		wait, cancel := context.WithCancel(ctx)
		if IsDown(tx.failure.err) {
			cancel() // the server is unlikely to reply
		}
		defer cancel()
		tx.c.aside(wait, func() {
			tx.sending.Wait() // UNWATCH must not overtake an EXEC whose caller has left
			if !ran {         // the connection goes back to the pool with nothing watched
				tx.c.stats.commands.add(1)
				tx.conn.Do(context.WithoutCancel(ctx), tx.conn.B().Unwatch().Build())
			}
			tx.conn.release()
		})
	}()
	q := &request{name: "WATCH", args: watch, keys: len(watch), kind: read}
	if _, err = tx.c.up(ctx, q); err == nil && len(watch) > 0 {
		_, err = tx.send(ctx, q)
	}
	if err != nil {
		return false, err
	}
	if err := errors.Join(fn(tx), tx.err); err != nil || len(tx.queued) == 0 {
		return true, err
	}
	if err := tx.c.opts.checkQueued(tx.queued); err != nil {
		return true, err
	}
	done, err = tx.exec(ctx)
	ran = err == nil
	return done, err
}

// connect makes sure that tx has a connection on which qs can be sent.
func (tx *Tx) connect(ctx context.Context, qs ...*request) (err error) {
	if tx.over {
		return errors.New("client: a Tx cannot send commands after its function has returned")
	}
	if tx.conn == nil {
		first := firstKeyed(qs)
		tx.key, _ = first.home()
		if tx.conn, err = tx.c.dedicate(ctx, first); err != nil {
			return err
		}
	}
	for _, q := range qs {
		if key, keyed := q.home(); keyed && tx.conn.oneSlot && Slot(key) != Slot(tx.key) {
			return serverError(fmt.Sprintf("CROSSSLOT the keys %q and %q of a transaction are in different slots; give them the same {hash tag}", tx.key, key))
		}
	}
	return nil
}

// fail records the transport's error for q, and returns the error for the caller.
func (tx *Tx) fail(ctx context.Context, q *request, err error) error {
	v := tx.c.judge(ctx, q, err)
	if redirected(v.err) {
		v = verdict{&Error{q.name, ErrUnavailable, v.err}, true}
	}
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.failure, tx.replaced = v, tx.conn.node.failOver(ctx, err)
	tx.c.stats.failed(v.err)
	return v.err
}

// dedicated is a connection that one caller has reserved.
type dedicated struct {
	rueidis.DedicatedClient
	release func()
	node    *member // nil without a router
	oneSlot bool    // the transport panics on a key in a second slot
}

// dedicate takes a connection for one caller. The transport's way to one knows no context:
// when ctx ends or the command timeout passes first, what comes of it is given back in the background.
func (c *Client) dedicate(ctx context.Context, q *request) (*dedicated, error) {
	l, err := c.up(ctx, q)
	if err != nil {
		return nil, err
	}
	rc, node := l.route(q)
	taken := make(chan *dedicated)
	wait, cancel := context.WithTimeout(ctx, c.opts.timeout)
	defer cancel()
	if !c.work(func() {
		conn, release := rc.Dedicate()
		select {
		case taken <- &dedicated{conn, release, node, l.cluster && node == nil}:
		case <-wait.Done():
			release()
		}
	}) {
		return nil, &Error{q.name, ErrClosed, errClosedCall}
	}
	select {
	case conn := <-taken:
		return conn, nil
	case <-wait.Done():
		return nil, cmp.Or(ctx.Err(), error(&Error{q.name, ErrUnavailable, os.ErrDeadlineExceeded}))
	}
}

// aside runs f, which knows no context either, and waits for it while ctx lasts, at most for the command timeout.
func (c *Client) aside(ctx context.Context, f func()) {
	done := make(chan struct{})
	if !c.work(func() { f(); close(done) }) {
		f()
		return
	}
	select {
	case <-done:
	case <-time.After(c.opts.timeout):
	case <-ctx.Done():
	}
}

// Get reads a key now, before what is queued is run.
func (tx *Tx) Get(ctx context.Context, key string) ([]byte, error) {
	m, err := tx.send(ctx, &request{name: "GET", args: []string{key}, keys: 1, kind: read})
	if err != nil {
		return nil, err
	}
	return Value{m}.Bytes()
}

// Do runs a command now, before what is queued is run. Arguments are as to Client.Do.
// WATCH adds keys to the watched ones. Other commands that change the connection's state are refused.
func (tx *Tx) Do(ctx context.Context, args ...any) (Value, error) {
	q, err := newRequest(args)
	if err == nil && q.name != "WATCH" { // the end of the transaction unwatches all keys
		_, err = tx.c.opts.checkState(q)
	}
	if err != nil {
		return Value{}, err
	}
	m, err := tx.send(ctx, q)
	if err == ErrNotFound {
		return Value{}, nil
	}
	return Value{m}, err
}

// Queue adds a command to those that are run together when the function returns.
func (tx *Tx) Queue(args ...any) {
	q, err := newRequest(args)
	if err != nil {
		tx.err = errors.Join(tx.err, err)
		return
	}
	tx.queued = append(tx.queued, q)
}

// Set queues a SET; see Client.Set. It takes no conditions: watch instead.
func (tx *Tx) Set(key string, v []byte, ttl time.Duration) {
	tx.queued = append(tx.queued, &request{name: "SET", args: append([]string{key, string(v)}, lifetime(ttl)...), keys: 1})
}

// Del queues a DEL.
func (tx *Tx) Del(keys ...string) {
	tx.queued = append(tx.queued, &request{name: "DEL", args: keys, keys: len(keys)})
}

// prepare connects for q, unless q can use a shared connection because no key has chosen the node yet.
func (tx *Tx) prepare(ctx context.Context, q *request) (shared bool, err error) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.wrote = tx.wrote || q.kind != read && q.name != "WATCH"
	if _, keyed := q.home(); !keyed && tx.conn == nil && !tx.over {
		return true, nil
	}
	return false, tx.connect(ctx, q)
}

func (tx *Tx) send(ctx context.Context, q *request) (rueidis.RedisMessage, error) {
	shared, err := tx.prepare(ctx, q)
	if err != nil {
		return rueidis.RedisMessage{}, err
	}
	if shared {
		return tx.c.send(ctx, q)
	}
	tx.c.stats.commands.add(1)
	m, err := tx.roundTrip(ctx, q.build(tx.conn.B()))[0].ToMessage()
	if err != nil {
		return m, tx.fail(ctx, q, err)
	}
	return m, nil
}

// exec runs what is queued; false: a watched key changed.
func (tx *Tx) exec(ctx context.Context) (done bool, err error) {
	if err := tx.connect(ctx, tx.queued...); err != nil {
		return false, err
	}
	cmds := make(rueidis.Commands, 0, len(tx.queued)+2)
	cmds = append(cmds, tx.conn.B().Multi().Build())
	for _, q := range tx.queued {
		cmds = append(cmds, q.build(tx.conn.B()))
	}
	cmds = append(cmds, tx.conn.B().Exec().Build())
	tx.c.stats.commands.add(int64(len(cmds)))
	return tx.outcome(ctx, tx.roundTrip(ctx, cmds...))
}

// roundTrip sends commands on the transaction's connection.
func (tx *Tx) roundTrip(ctx context.Context, cmds ...rueidis.Completed) []rueidis.RedisResult {
	tx.sending.Add(1)
	blocks := len(cmds) == 1 && cmds[0].IsBlock() // no command blocks inside MULTI
	return detach(ctx, nil, tx.c.opts.timeout, len(cmds), blocks, func(ctx context.Context) []rueidis.RedisResult {
		defer tx.sending.Done()
		return tx.conn.DoMulti(ctx, cmds...)
	})
}

func (tx *Tx) outcome(ctx context.Context, answers []rueidis.RedisResult) (done bool, err error) {
	last := answers[len(answers)-1]
	m, err := last.ToMessage()
	switch {
	case rueidis.IsRedisNil(err):
		return false, nil
	case err != nil:
		// The reason why EXEC refused stands at the command that was refused.
		for _, a := range answers[:len(answers)-1] {
			if e := a.Error(); e != nil {
				if _, answered := rueidis.IsRedisErr(e); answered {
					err = e
					break
				}
			}
		}
		return false, tx.fail(ctx, &request{name: "EXEC"}, err)
	}
	results, err := Value{m}.Array()
	tx.result = results
	for _, r := range results {
		err = errors.Join(err, r.Err())
	}
	return true, err
}

// Results returns the answers of what was queued, in order, once Tx has returned.
func (tx *Tx) Results() []Value { return tx.result }
