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
	return &handshakeConn{conn, h, sync.OnceFunc(func() { h.open.Add(-1) })}, nil
}

type handshakeConn struct {
	net.Conn
	h      *handshakes
	finish func()
}

func (c *handshakeConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if failed := err != nil; c.h.due.Load() != failed {
		c.h.due.Store(failed)
	}
	c.finish()
	return n, err
}

func (c *handshakeConn) Close() error {
	c.h.due.Store(true)
	c.finish()
	return c.Conn.Close()
}

// guard returns a transport whose calls end with their context. That costs a goroutine per call, so
// it returns rc itself while all connections are established.
func (h *handshakes) guard(rc rueidis.Client) rueidis.Client {
	if h.open.Load() == 0 && !h.due.Load() {
		return rc
	}
	return interruptible{rc}
}

type interruptible struct{ rueidis.Client }

func (c interruptible) Do(ctx context.Context, cmd rueidis.Completed) rueidis.RedisResult {
	return untilDone(ctx, func() rueidis.RedisResult { return c.Client.Do(ctx, cmd) }, rueidis.NewErrorResult)
}

func (c interruptible) DoCache(ctx context.Context, cmd rueidis.Cacheable, ttl time.Duration) rueidis.RedisResult {
	return untilDone(ctx, func() rueidis.RedisResult { return c.Client.DoCache(ctx, cmd, ttl) }, rueidis.NewErrorResult)
}

func (c interruptible) DoMulti(ctx context.Context, cmds ...rueidis.Completed) []rueidis.RedisResult {
	return untilDone(ctx, func() []rueidis.RedisResult { return c.Client.DoMulti(ctx, cmds...) }, func(err error) []rueidis.RedisResult {
		return slices.Repeat([]rueidis.RedisResult{rueidis.NewErrorResult(err)}, len(cmds))
	})
}

func untilDone[T any](ctx context.Context, call func() T, failed func(error) T) T {
	done := make(chan T, 1)
	go func() { done <- call() }()
	select {
	case result := <-done:
		return result
	case <-ctx.Done():
		return failed(ctx.Err())
	}
}
