package client

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

// handshakes tracks whether a call may have to wait for a connection that another call is opening.
// The transport ignores the caller's context during that wait, which a hung server extends to the dial timeout.
type handshakes struct {
	open atomic.Int32 // dials and connections without a first reply
	due  atomic.Bool  // a connection has closed since the last reply on any other

	greeted atomic.Uint64 // connections that have ever had a reply
	retired atomic.Uint64 // greeted connections that are closed
}

// track counts a connection from its dial to its first reply.
func (h *handshakes) track(dial func() (net.Conn, error)) (net.Conn, error) {
	h.open.Add(1)
	conn, err := dial()
	if err != nil {
		h.due.Store(true)
		h.open.Add(-1)
		return nil, err
	}
	return &handshakeConn{Conn: conn, h: h}, nil
}

// handshakeConn returns a dialError for every failure that precedes its first command. The transport writes
// its whole handshake and then waits for the replies, so only a write after a reply can contain a command.
type handshakeConn struct {
	net.Conn
	h    *handshakes
	used atomic.Bool // a command may have been sent; set under mu

	mu              sync.Mutex
	greeted, closed bool
	failure         error // prevents later writes, because callers were told that nothing was sent
}

func (c *handshakeConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if failed := err != nil; c.h.due.Load() != failed {
		c.h.due.Store(failed)
	}
	if c.used.Load() {
		return n, err
	}
	c.mu.Lock()
	if n > 0 && !c.greeted && !c.closed {
		c.greeted = true
		c.h.greeted.Add(1)
		c.h.open.Add(-1)
	}
	c.mu.Unlock()
	return n, c.classify(err)
}

func (c *handshakeConn) Write(p []byte) (int, error) {
	if c.used.Load() {
		return c.Conn.Write(p)
	}
	c.mu.Lock()
	err := c.failure
	if err == nil && c.greeted {
		c.used.Store(true)
	}
	c.mu.Unlock()
	if err != nil {
		return 0, err
	}
	n, err := c.Conn.Write(p)
	return n, c.classify(err)
}

// classify turns err into a dialError if no command has been sent.
func (c *handshakeConn) classify(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil || c.used.Load() {
		return err
	}
	stalled := timedOut(err)
	if stalled {
		err = context.DeadlineExceeded // the transport would replace an error that wraps os.ErrDeadlineExceeded
	}
	c.failure = &dialError{err: err, handshake: true, stalled: stalled}
	return c.failure
}

func (c *handshakeConn) Close() error {
	c.h.due.Store(true)
	err := c.Conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
	case c.greeted:
		c.h.retired.Add(1)
	default:
		c.h.open.Add(-1)
	}
	c.closed = true
	return err
}

// guard returns a transport whose calls end with their context. That costs a goroutine per call, so
// it returns rc itself while all connections are established.
func (h *handshakes) guard(rc rueidis.Client) rueidis.Client {
	if h.open.Load() == 0 && !h.due.Load() {
		return rc
	}
	return interruptible{rc, h}
}

type interruptible struct {
	rueidis.Client
	h *handshakes // tracks all connections of Client; may be nil
}

func (c interruptible) Do(ctx context.Context, cmd rueidis.Completed) rueidis.RedisResult {
	return untilDone(ctx, c.h, func() rueidis.RedisResult { return c.Client.Do(ctx, cmd) }, rueidis.NewErrorResult)
}

func (c interruptible) DoCache(ctx context.Context, cmd rueidis.Cacheable, ttl time.Duration) rueidis.RedisResult {
	return untilDone(ctx, c.h, func() rueidis.RedisResult { return c.Client.DoCache(ctx, cmd, ttl) }, rueidis.NewErrorResult)
}

func (c interruptible) DoMulti(ctx context.Context, cmds ...rueidis.Completed) []rueidis.RedisResult {
	return untilDone(ctx, c.h, func() []rueidis.RedisResult { return c.Client.DoMulti(ctx, cmds...) }, func(err error) []rueidis.RedisResult {
		return slices.Repeat([]rueidis.RedisResult{rueidis.NewErrorResult(err)}, len(cmds))
	})
}

func untilDone[T any](ctx context.Context, h *handshakes, call func() T, failed func(error) T) T {
	var retired uint64
	if h != nil {
		retired = h.retired.Load()
	}
	done := make(chan T, 1)
	go func() { done <- call() }()
	select {
	case result := <-done:
		return result
	case <-ctx.Done():
		if h != nil && h.greeted.Load() == retired {
			// No connection was usable during the call, and the transport checks ctx before it uses a new one.
			return failed(&dialError{err: ctx.Err(), stalled: true})
		}
		return failed(ctx.Err())
	}
}
