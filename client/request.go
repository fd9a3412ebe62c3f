package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"
)

// request is one command as it will be sent, and what may be done with it.
type request struct {
	name  string
	key   string // with route alone: the only argument but word, for which no slice is made
	word  string // with route alone: stands behind key, unless it is empty
	args  []string
	route int // index in args of the key that says where to; -1: anywhere
	keys  int // how many keys, for hooks; 0 when not known
	kind  kind
	// A read by the caller himself, which ReadFrom is about.
	mayLag  bool
	piped   bool          // part of a Pipeline, whose order a retry must keep
	shared  bool          // other requests of its batch are sent to the node that its key selects
	ordered bool          // part of a pipeline that writes, so its commands must reach one node in order
	doubt   bool          // an idempotent write, an attempt at which may have been run
	bound   bool          // part of a pipeline whose commands depend on the state of one connection
	keep    time.Duration // of a read: the server tells for so long when the key changes; 0: it does not
}

// alone is the route of requests with one argument, the key, or a fixed word behind it.
const alone = -2

// kind tells what sending a request twice would do.
type kind uint8

const (
	write      kind = iota // may change something each time
	read                   // changes nothing
	repeat                 // one of the client's own that may be repeated
	idempotent             // a write that may be repeated as the caller says
	blocking               // a write that may wait long: it gets a connection of its own
)

func (q *request) repeatable() bool {
	return q.kind == read || q.kind == repeat || q.kind == idempotent
}

// lost is the outcome of a request that may be repeated and whose answer is lost.
func (q *request) lost() error {
	q.doubt = q.kind == idempotent
	return q.undone(ErrUnavailable)
}

// undone is the outcome of a request whose last attempt was surely not run: outcome,
// unless an earlier one may have been.
func (q *request) undone(outcome error) error {
	if q.doubt {
		return ErrAmbiguous
	}
	return outcome
}

// build makes the transport's form, which is used up by sending it.
func (q *request) build(b rueidis.Builder) rueidis.Completed {
	a := b.Arbitrary(q.name)
	switch {
	case q.route == alone:
		a = a.Keys(q.key)
		if q.word != "" {
			a = a.Args(q.word)
		}
	case q.route >= 0 && q.route < len(q.args):
		a = a.Args(q.args[:q.route]...).Keys(q.args[q.route]).Args(q.args[q.route+1:]...)
	default:
		a = a.Args(q.args...)
	}
	switch q.kind {
	case read:
		return a.ReadOnly()
	case blocking:
		return a.Blocking()
	}
	return a.Build()
}

type repeatKey struct{}

// Idempotent marks the calls made with the returned context as safe to repeat:
// after a broken link the client sends such a write again instead of returning
// ErrAmbiguous. It is for writes that come to the same done twice, even when
// another client's write falls between.
func Idempotent(ctx context.Context) context.Context {
	return context.WithValue(ctx, repeatKey{}, true)
}

// call sends q, through the hooks, as often as it may, and returns the answer.
func (c *Client) call(ctx context.Context, q *request) (rueidis.RedisMessage, error) {
	if len(c.opts.hooks) == 0 {
		return c.send(ctx, q)
	}
	return c.hooked(ctx, *q)
}

// hooked has a copy, so that without hooks requests need not be on the heap.
func (c *Client) hooked(ctx context.Context, q request) (m rueidis.RedisMessage, err error) {
	err = c.chain.command(ctx, q.name, q.keys, func(ctx context.Context) (err error) {
		m, err = c.send(ctx, &q)
		return err
	})
	return m, err
}

func (c *Client) send(ctx context.Context, q *request) (rueidis.RedisMessage, error) {
	c.stats.commands.add(1)
	if q.kind == write && ctx.Value(repeatKey{}) != nil {
		q.kind = idempotent
	}
	for attempt := 1; ; attempt++ {
		l, err := c.up(ctx, q)
		if err != nil {
			return rueidis.RedisMessage{}, err
		}
		c.pending.Add(1)
		rc, node := c.route(l, q, c.readFrom(ctx, q, attempt))
		m, err := c.reply(ctx, l, q, c.ask(ctx, rc, q))
		c.pending.Add(-1)
		if err == nil {
			c.budget.earn()
			return m, nil
		}
		v := c.judge(ctx, q, err)
		if !c.reroute(node.failOver(ctx, err), v, attempt) && !c.retry(ctx, v, attempt) {
			return m, v.err
		}
	}
}

// reply returns the reply to q. In a Redis Cluster it asks other nodes if q's node is unreachable.
func (c *Client) reply(ctx context.Context, l *link, q *request, r rueidis.RedisResult) (rueidis.RedisMessage, error) {
	if q.bound || !l.redirects() {
		return r.ToMessage()
	}
	return c.answer(ctx, l, q, r)
}

// reroute reports whether to retry immediately because a healthy node replaces a failed one. That adds
// no load to a failing server, so it is not charged to the retry budget.
func (c *Client) reroute(replaced bool, v verdict, attempt int) bool {
	if !replaced || !v.again {
		return false
	}
	limit := c.opts.retry.Attempts
	if _, unsent := errors.AsType[*dialError](v.err); unsent {
		limit += 2 // the other replicas, even if retries are disabled
	}
	if attempt < limit {
		c.stats.retries.add(1)
	}
	return attempt < limit
}

// ask sends q once, under the name that WithCallName has for it. The connection is shared: it is named in the
// same packet, and has its own name again before another call's command.
func (c *Client) ask(ctx context.Context, rc rueidis.Client, q *request) rueidis.RedisResult {
	name := ""
	if c.opts.callName != nil && q.keep == 0 {
		name = c.opts.callName(ctx)
	}
	if name == "" {
		if t, ok := rc.(*transport); ok {
			if r, done := t.lone.ask(ctx, q); done {
				return r
			}
		}
		return q.ask(ctx, rc)
	}
	set := func(name string) rueidis.Completed {
		cmd := rc.B().Arbitrary("CLIENT", "SETNAME", name).Build()
		if key, ok := q.home(); ok {
			cmd = cmd.SetSlot(key)
		}
		return cmd
	}
	return rc.DoMulti(ctx, set(name), q.build(rc.B()), set(c.opts.name))[1]
}

// home is the key that says which node q goes to.
func (q *request) home() (key string, ok bool) {
	switch {
	case q.route == alone:
		return q.key, true
	case q.route >= 0 && q.route < len(q.args):
		return q.args[q.route], true
	}
	return "", false
}

// ask sends q once.
func (q *request) ask(ctx context.Context, rc rueidis.Client) rueidis.RedisResult {
	cmd := q.build(rc.B())
	if q.keep > 0 {
		return rc.DoCache(ctx, rueidis.Cacheable(cmd), q.keep)
	}
	return rc.Do(ctx, cmd)
}

// retry reports whether to try again after v, once it has waited, and counts.
func (c *Client) retry(ctx context.Context, v verdict, attempt int) bool {
	if v.again && c.budget.again(ctx, attempt) && !c.closed.Load() {
		c.stats.retries.add(1)
		return true
	}
	c.stats.failed(v.err)
	return false
}

// up returns the transport, or why there is none.
func (c *Client) up(ctx context.Context, q *request) (*link, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if c.closed.Load() {
		return nil, &Error{q.name, ErrClosed, errClosedCall}
	}
	if l := c.link.Load(); l != nil {
		return l, nil
	}
	return nil, &Error{q.name, ErrUnavailable, errNotReached}
}

var (
	errClosedCall = fmt.Errorf("Client.Close has already been called")
	errNotReached = fmt.Errorf("the client has not connected to any server yet")
)

// Do runs any command: its name, then its arguments as strings, []byte, numbers
// or bools (1 and 0). Lists ([]string, [][]byte), maps of strings (fields and values by turns) and
// []Member stand for what they hold. A name of two words ("CLIENT LIST") may be given as one
// string or as two arguments. A null answer is a Value that IsNull, not an error.
//
// Calls share connections, so Do refuses commands that change the state of a connection,
// such as SELECT, AUTH, MULTI and CLIENT SETNAME. The error names the option to use instead.
func (c *Client) Do(ctx context.Context, args ...any) (Value, error) {
	q, err := newRequest(args)
	if err == nil {
		_, err = c.opts.checkState(q)
	}
	if err != nil {
		return Value{}, err
	}
	m, err := c.call(ctx, q)
	if err == ErrNotFound {
		return Value{}, nil
	}
	return Value{m}, err
}

// newRequest reads the arguments of Do. What it does not know about a command
// it takes for the dangerous case: a write whose first argument is the key.
func newRequest(args []any) (*request, error) {
	if len(args) == 0 {
		return nil, fmt.Errorf("client: Do was called without a command name")
	}
	words, err := make([]string, 0, len(args)+1), error(nil)
	for i, a := range args {
		if words, err = appendWords(words, a); err != nil {
			return nil, fmt.Errorf("client: invalid args[%d] in call to Do: %w", i, err)
		}
	}
	if len(words) == 0 {
		return nil, fmt.Errorf("client: Do was called without a command name")
	}
	if name, sub, two := strings.Cut(words[0], " "); two {
		words = append([]string{name, sub}, words[1:]...)
	}
	q := &request{name: strings.ToUpper(words[0]), args: words[1:]}
	if q.name == "" {
		return nil, fmt.Errorf("client: Do was called without a command name")
	}
	q.kind = kindOf(q.name, q.args)
	q.route = routeOf(q.name, q.args)
	q.mayLag = q.kind == read && q.route >= 0
	return q, nil
}

// word is an argument in the form in which it is sent.
func word(a any) (string, error) {
	switch v := a.(type) {
	case string:
		return v, nil
	case []byte:
		return string(v), nil
	case int:
		return strconv.Itoa(v), nil
	case int64:
		return strconv.FormatInt(v, 10), nil
	case int32:
		return strconv.FormatInt(int64(v), 10), nil
	case uint64:
		return strconv.FormatUint(v, 10), nil
	case uint32:
		return strconv.FormatUint(uint64(v), 10), nil
	case float64:
		return strconv.FormatFloat(v, 'g', -1, 64), nil
	case float32:
		return strconv.FormatFloat(float64(v), 'g', -1, 32), nil
	case bool:
		if v {
			return "1", nil
		}
		return "0", nil
	case time.Duration:
		return "", fmt.Errorf("cannot send a time.Duration; pass a number in the unit that the command expects")
	}
	return "", fmt.Errorf("unsupported argument type %T", a)
}
