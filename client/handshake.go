package client

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
)

// handshakes tracks whether a call may have to wait for a connection that another call is opening.
// rueidis ignores the caller's context during that wait, which a hung server extends to the dial timeout.
type handshakes struct {
	open atomic.Int32 // dials and connections without a first reply
	due  atomic.Bool  // a connection has closed since the last reply on any other

	greeted atomic.Uint64 // connections that have ever had a reply
	retired atomic.Uint64 // greeted connections that are closed
}

// pending reports whether a connection is being opened, or is likely to be opened by the next call.
func (h *handshakes) pending() bool { return h.open.Load() != 0 || h.due.Load() }

// track counts a connection from its dial to its first reply, and calls failed if the server does not complete
// the handshake. If life ends before the first command, track closes the connection, which rueidis would leak.
func (h *handshakes) track(life context.Context, failed func(), dial func() (net.Conn, error)) (net.Conn, error) {
	h.open.Add(1)
	conn, err := dial()
	if err != nil {
		h.due.Store(true)
		h.open.Add(-1)
		failed()
		return nil, err
	}
	return &handshakeConn{Conn: conn, h: h, failed: failed, unbind: context.AfterFunc(life, func() { conn.Close() })}, nil
}

// handshakeConn returns a dialError for every failure that precedes its first command. The transport writes
// its whole handshake and then waits for the replies, so only a write after a reply can contain a command.
type handshakeConn struct {
	net.Conn
	h      *handshakes
	failed func()
	unbind func() bool
	used   atomic.Bool // a command may have been sent; set under mu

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
		c.unbind()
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
	if stalled || !c.greeted {
		c.failed()
	}
	c.failure = &dialError{err: err, handshake: true, stalled: stalled}
	return c.failure
}

func (c *handshakeConn) Close() error {
	c.h.due.Store(true)
	c.unbind()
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
