package client

import (
	"context"
	"errors"
	"time"

	"github.com/redis/rueidis"
)

// Tx is a transaction under way: a connection of its own, on which keys are
// watched. Reads are done at once, writes are queued and done together.
type Tx struct {
	c      *Client
	conn   rueidis.DedicatedClient
	queued []*request
	err    error
	result []Value
}

// txAttempts bounds how often Tx runs its function for watched keys that change.
const txAttempts = 16

// Tx runs fn with the keys of watch watched. What fn queues is run at once and
// alone, unless a watched key was changed since; then fn is run again, up to 16
// times, and then Tx returns ErrConflict. fn's own error ends it, nothing being
// written. All keys must be in one slot. A link that breaks while the queue is
// being run is ErrAmbiguous.
func (c *Client) Tx(ctx context.Context, watch []string, fn func(tx *Tx) error) error {
	for attempt := 1; attempt <= txAttempts; attempt++ {
		done, err := c.tryTx(ctx, watch, fn)
		if done || err != nil {
			return err
		}
		if !sleep(ctx, c.budget.pause(attempt)) {
			return ctx.Err()
		}
	}
	return &Error{"EXEC", ErrConflict, errors.New("a watched key changed during each of 16 attempts")}
}

// tryTx is one attempt; false without an error: a watched key changed.
func (c *Client) tryTx(ctx context.Context, watch []string, fn func(*Tx) error) (done bool, err error) {
	q := &request{name: "WATCH", args: watch, keys: len(watch), kind: read}
	conn, release, err := c.dedicate(ctx, q)
	if err != nil {
		return false, err
	}
	tx, ran := &Tx{c: c, conn: conn}, false
	defer c.aside(ctx, func() {
		if !ran { // the connection goes back to the pool with nothing watched
			tx.send(context.WithoutCancel(ctx), &request{name: "UNWATCH", route: -1, kind: read})
		}
		release()
	})
	if len(watch) > 0 {
		if _, err := tx.send(ctx, q); err != nil {
			return false, err
		}
	}
	if err := errors.Join(fn(tx), tx.err); err != nil || len(tx.queued) == 0 {
		return true, err
	}
	if err := c.opts.checkQueued(tx.queued); err != nil {
		return true, err
	}
	done, err = tx.exec(ctx)
	ran = err == nil
	return done, err
}

// dedicate takes a connection for one caller. The transport's way to one knows no context:
// when ctx ends first, what comes of it is given back in the background.
func (c *Client) dedicate(ctx context.Context, q *request) (conn rueidis.DedicatedClient, release func(), err error) {
	l, err := c.up(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	type place struct {
		conn    rueidis.DedicatedClient
		release func()
	}
	taken := make(chan place)
	if !c.work(func() {
		conn, release := l.Dedicate()
		select {
		case taken <- place{conn, release}:
		case <-ctx.Done():
			release()
		}
	}) {
		return nil, nil, &Error{q.name, ErrClosed, errClosedCall}
	}
	select {
	case p := <-taken:
		return p.conn, p.release, nil
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}

// aside runs f, which knows no context either, and waits for it while ctx lasts.
func (c *Client) aside(ctx context.Context, f func()) {
	done := make(chan struct{})
	if !c.work(func() { f(); close(done) }) {
		f()
		return
	}
	select {
	case <-done:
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

func (tx *Tx) send(ctx context.Context, q *request) (rueidis.RedisMessage, error) {
	tx.c.stats.commands.add(1)
	m, err := tx.conn.Do(ctx, q.build(tx.conn.B())).ToMessage()
	if err != nil {
		v := tx.c.judge(ctx, q, err)
		tx.c.stats.failed(v.err)
		return m, v.err
	}
	return m, nil
}

// exec runs what is queued; false: a watched key changed.
func (tx *Tx) exec(ctx context.Context) (done bool, err error) {
	cmds := make(rueidis.Commands, 0, len(tx.queued)+2)
	cmds = append(cmds, tx.conn.B().Multi().Build())
	for _, q := range tx.queued {
		cmds = append(cmds, q.build(tx.conn.B()))
	}
	cmds = append(cmds, tx.conn.B().Exec().Build())
	tx.c.stats.commands.add(int64(len(cmds)))
	return tx.outcome(ctx, tx.conn.DoMulti(ctx, cmds...))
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
		v := tx.c.judge(ctx, &request{name: "EXEC"}, err)
		tx.c.stats.failed(v.err)
		return false, v.err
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
