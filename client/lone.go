package client

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// loneConn is a second connection to a node, for a read that is the client's only call in flight.
//
// The shared connection has a writer and a reader goroutine. They let concurrent calls share packets, but the two
// hand-offs cost a lone call half as much CPU time again. Here the caller writes and reads the socket itself. It can be
// interrupted only by closing the socket, so writes never use this connection.
type loneConn struct {
	c       *Client
	life    context.Context
	options rueidis.ClientOption

	mu      sync.Mutex     // held during a call and during a dial; calls never wait for it
	reads   int            // lone reads that have found no connection
	retryAt time.Time      // no dial starts earlier
	rc      rueidis.Client // nil if there is no connection
	conn    net.Conn       // of rc
	closed  chan struct{}  // is closed with rc
}

const (
	// loneAfter is the number of lone reads for which a connection is worth its handshake.
	loneAfter = 1000
	loneRetry = 10 * time.Second
)

// ask sends q if the connection is free. If it returns false, the caller must use the shared connection.
func (l *loneConn) ask(ctx context.Context, q *request) (r rueidis.RedisResult, done bool) {
	if l == nil || q.kind != read && q.word != brief || q.keep > 0 || l.c.pending.Load() > 1 || !l.mu.TryLock() {
		return r, false
	}
	if l.rc == nil {
		if l.reads++; l.reads < loneAfter || time.Now().Before(l.retryAt) || !l.c.work(l.run) {
			l.mu.Unlock()
		}
		return r, false
	}
	defer l.mu.Unlock()

	w := l.c.waiters.start(ctx, l.c.opts.timeout, l.conn)
	r = l.rc.Do(w, q.build(l.rc.B()))
	aborted, err := w.stop(), r.NonRedisError()
	if aborted || err != nil {
		l.close()
	}
	if aborted && err != nil {
		return rueidis.NewErrorResult(w.Err()), true
	}
	return r, err == nil || timedOut(err) // a connection that broke while it was idle says nothing about the node
}

// run opens the connection, unlocks mu, and closes the connection when life ends.
func (l *loneConn) run() {
	closed := make(chan struct{})
	l.open()
	opened := l.rc != nil
	l.closed, l.retryAt = closed, time.Now().Add(loneRetry)
	l.mu.Unlock()
	if !opened {
		return
	}

	select {
	case <-closed:
	case <-l.life.Done():
		l.drain()
	}
}

// drain waits for the call in flight, and closes the connection.
func (l *loneConn) drain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.close()
}

func (l *loneConn) open() {
	var once sync.Once
	o := l.options
	o.DialCtxFn = func(ctx context.Context, addr string, d *net.Dialer, t *tls.Config) (conn net.Conn, err error) {
		err = errMustDetach // rueidis must not replace the connection
		once.Do(func() {
			conn, err = l.options.DialCtxFn(ctx, addr, d, t)
			l.conn = conn
		})
		return conn, err
	}
	if rc, err := single(o); err == nil { // otherwise reads keep using the shared connection
		l.rc = rc
	}
}

// close must be called with mu held.
func (l *loneConn) close() {
	if l.rc != nil {
		l.conn.Close()
		l.rc.Close()
		close(l.closed)
		l.rc, l.reads = nil, 0
	}
}

// newLoneConn takes the options of a transport to one node, with a tracker of handshakes that no other transport uses.
func (c *Client) newLoneConn(life context.Context, o rueidis.ClientOption) *loneConn {
	o.PipelineMultiplex = -1
	return &loneConn{c: c, life: life, options: o}
}
