package client

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

// transport is a rueidis client whose calls end with their context or at the command timeout.
//
// rueidis alone does not guarantee that. It ignores the context while it waits for a handshake, or for
// a slot in a connection's queue. It opens a shared connection under the deadline of one caller. A call
// that is alone on its connection ignores cancellation, and closes the connection at its deadline.
// Other calls have no command timeout.
//
// A call therefore takes one of two paths. If rueidis only has to queue the command, the call runs on the caller's
// goroutine under a waiter. Otherwise it is detached: it runs on its own goroutine, and the caller may leave it.
type transport struct {
	rueidis.Client
	c          *Client
	handshakes *handshakes // tracks all connections of Client
	cluster    bool        // Client routes by slot
	patient    bool        // calls are always detached, and get the dial timeout on top of the command timeout
	lone       *loneConn   // nil unless Client has one node
	queued     atomic.Int32
	refilling  atomic.Bool // see refillPool
}

const (
	// maxQueued leaves room in the queue of a connection for the keepalive and for patient calls.
	maxQueued = 1<<rueidis.DefaultRingScale - 64
	// keepaliveEvery is the interval of the PING with which rueidis detects a hung connection.
	keepaliveEvery = time.Second
)

// errMustDetach refuses to open a connection for a call that runs on its caller's goroutine.
var errMustDetach = &dialError{err: errors.New("the connection is not open yet")}

func (c *Client) newTransport(rc rueidis.Client, h *handshakes) *transport {
	return &transport{Client: rc, c: c, handshakes: h, cluster: rc.Mode() == rueidis.ClientModeCluster}
}

// patiently returns a view of t for the client's own commands, which must also work if
// connecting takes longer than the command timeout.
func (t *transport) patiently() *transport {
	return &transport{Client: t.Client, c: t.c, handshakes: t.handshakes, patient: true}
}

func (t *transport) Nodes() map[string]rueidis.Client {
	nodes := t.Client.Nodes()
	for addr, node := range nodes {
		view := t.patiently()
		view.Client = node
		nodes[addr] = view
	}
	return nodes
}

func (t *transport) Do(ctx context.Context, cmd rueidis.Completed) rueidis.RedisResult {
	if w := t.enter(ctx, !cmd.IsBlock()); w != nil {
		if r := t.Client.Do(w, cmd); t.leave(w, r.NonRedisError()) {
			return r
		}
	}
	sent := cmd // keeps cmd off the heap
	return t.detach(ctx, 1, cmd.IsBlock(), func(ctx context.Context) []rueidis.RedisResult {
		r := t.Client.Do(ctx, sent)
		if sent.IsBlock() {
			t.refillPool(ctx, sent, r)
		}
		return []rueidis.RedisResult{r}
	})[0]
}

func (t *transport) DoCache(ctx context.Context, cmd rueidis.Cacheable, ttl time.Duration) rueidis.RedisResult {
	if w := t.enter(ctx, true); w != nil {
		if r := t.Client.DoCache(w, cmd, ttl); t.leave(w, r.NonRedisError()) {
			return r
		}
	}
	return t.detach(ctx, 1, false, func(ctx context.Context) []rueidis.RedisResult {
		return []rueidis.RedisResult{t.Client.DoCache(ctx, cmd, ttl)}
	})[0]
}

func (t *transport) DoMulti(ctx context.Context, cmds ...rueidis.Completed) []rueidis.RedisResult {
	if len(cmds) == 0 {
		return nil
	}
	blocks := anyBlocks(cmds)
	pooled := blocks || len(cmds) >= rueidis.DefaultBlockingPipeline
	if w := t.enter(ctx, !pooled && !t.cluster); w != nil {
		if rs := t.Client.DoMulti(w, cmds...); t.leave(w, rs[0].NonRedisError()) {
			return rs
		}
	}
	return t.detach(ctx, len(cmds), blocks, func(ctx context.Context) []rueidis.RedisResult {
		rs := t.Client.DoMulti(ctx, cmds...)
		if pooled {
			t.refillPool(ctx, cmds[0], rs[0])
		}
		return rs
	})
}

// refillPool opens a pooled connection if cmd failed at its deadline, because rueidis then closes the one that cmd
// used or was opening. Calls whose deadline is shorter than a handshake would otherwise never get a connection.
// It runs on the goroutine of a detached call, whose caller has already left.
func (t *transport) refillPool(ctx context.Context, cmd rueidis.Completed, r rueidis.RedisResult) {
	if r.NonRedisError() == nil || ctx.Err() != context.DeadlineExceeded || !t.refilling.CompareAndSwap(false, true) {
		return
	}
	defer t.refilling.Store(false)
	ping := t.B().Arbitrary("PING").Blocking()
	if i := slices.IndexFunc(cmd.Commands(), func(word string) bool { return Slot(word) == cmd.Slot() }); t.cluster && i >= 0 {
		ping = ping.SetSlot(cmd.Commands()[i])
	}
	ctx, cancel := context.WithTimeout(t.c.life, t.c.opts.dialTimeout+t.c.opts.timeout)
	defer cancel()
	t.Client.Do(ctx, ping)
}

func anyBlocks(cmds []rueidis.Completed) bool {
	return slices.ContainsFunc(cmds, func(cmd rueidis.Completed) bool { return cmd.IsBlock() })
}

// enter returns a waiter for a call, or nil if the call must be detached. shared tells whether the call
// uses exactly one shared connection.
func (t *transport) enter(ctx context.Context, shared bool) *waiter {
	if !shared || t.patient || t.handshakes.pending() || ctx.Err() != nil {
		return nil
	}
	if t.queued.Add(1) > maxQueued {
		t.queued.Add(-1)
		return nil
	}
	return t.c.waiters.start(ctx, t.c.opts.timeout, nil)
}

// leave ends a call that enter admitted. It returns false if nothing was sent and the call must be detached.
func (t *transport) leave(w *waiter, err error) bool {
	if aborted := w.stop(); aborted {
		// The command keeps its slot until the server replies or the keepalive closes the connection.
		time.AfterFunc(min(t.c.opts.timeout, time.Minute)+2*keepaliveEvery, func() { t.queued.Add(-1) })
	} else {
		t.queued.Add(-1)
	}
	return err != errMustDetach
}

func (t *transport) detach(ctx context.Context, n int, blocks bool, send sendFunc) []rueidis.RedisResult {
	timeout := t.c.opts.timeout
	if t.patient {
		timeout += t.c.opts.dialTimeout
	}
	return detach(ctx, t.handshakes, timeout, n, blocks, func(ctx context.Context) (results []rueidis.RedisResult) {
		if !blocks {
			t.queued.Add(1)
			defer t.queued.Add(-1)
		}
		for range 3 { // rueidis shares the refusal of a waiter with calls that need the same connection
			results = send(ctx)
			if slices.ContainsFunc(results, func(r rueidis.RedisResult) bool { return r.NonRedisError() != errMustDetach }) {
				break
			}
		}
		return results
	})
}

type sendFunc func(context.Context) []rueidis.RedisResult

// detach runs send on a new goroutine and returns its n results, or n errors once ctx ends or the timeout passes.
// Blocking commands have no timeout, and are canceled with ctx. h may be nil.
func detach(ctx context.Context, h *handshakes, timeout time.Duration, n int, blocks bool, send sendFunc) []rueidis.RedisResult {
	var retired uint64
	if h != nil {
		retired = h.retired.Load()
	}
	call := &detachedCall{caller: ctx, blocks: blocks}
	done := make(chan []rueidis.RedisResult, 1)
	go func() { done <- send(call) }()
	var expired <-chan time.Time
	if !blocks {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	var err error
	select {
	case results := <-done:
		return results
	case <-ctx.Done():
		err = ctx.Err()
	case <-expired:
		call.expired.Store(true)
		err = os.ErrDeadlineExceeded
	}
	if h != nil && h.greeted.Load() == retired {
		// No connection was usable during the call, and rueidis checks Err before it uses a new one.
		err = &dialError{err: err, stalled: true}
	}
	return slices.Repeat([]rueidis.RedisResult{rueidis.NewErrorResult(err)}, n)
}

// detachedCall is the context that rueidis gets for a detached call. Unless the call blocks, Done is nil even
// after Err has become non-nil. rueidis thus finishes a connection that it is opening, because the contexts
// that it derives stay alive. It then checks Err, and does not send a command whose caller has left.
type detachedCall struct {
	caller  context.Context
	blocks  bool
	expired atomic.Bool
}

func (c *detachedCall) Deadline() (time.Time, bool) { return time.Time{}, false }
func (c *detachedCall) Value(key any) any           { return c.caller.Value(key) }

func (c *detachedCall) Done() <-chan struct{} {
	if c.blocks {
		return c.caller.Done()
	}
	return nil
}

func (c *detachedCall) Err() error {
	if c.expired.Load() {
		return context.DeadlineExceeded
	}
	return c.caller.Err()
}
