package httpport

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// limited is a listener that bounds the open connections by closing old ones. It never waits for a client to leave,
// because the next connection may be a health check.
type limited struct {
	net.Listener
	admits func(netip.Addr) bool // nil admits all addresses

	mu    sync.Mutex
	conns []*limitedConn // guarded by mu; ordered by since
}

// limitedConn is a connection of a limited listener.
type limitedConn struct {
	net.Conn
	owner *limited

	// owner.mu guards these fields.
	since  time.Time // when it was accepted, or its last request began or ended
	idle   bool      // between two requests
	cancel func()    // cancels its requests; nil during the TLS handshake
}

func (l *limited) Accept() (net.Conn, error) {
	sock, err := l.nextAdmitted()
	if err != nil {
		return nil, err
	}
	for !l.makeRoom() {
		time.Sleep(connGrace / 50)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	c := &limitedConn{Conn: sock, owner: l, since: time.Now()}
	l.conns = append(l.conns, c)
	return c, nil
}

func (l *limited) nextAdmitted() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.admits == nil {
			return c, err
		}
		if a, ok := c.RemoteAddr().(*net.TCPAddr); ok && l.admits(a.AddrPort().Addr()) {
			return c, nil
		}
		c.Close()
	}
}

// makeRoom closes surplus connections, and reports whether another one fits. If not, one fits within connGrace.
func (l *limited) makeRoom() bool {
	for {
		c, full := l.surplus()
		if c == nil {
			return !full
		}
		c.Close()
	}
}

// surplus returns the connection to close next, if any. Idle ones go first, because their clients simply reconnect.
func (l *limited) surplus() (c *limitedConn, full bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	full = len(l.conns) >= maxConns
	if i := slices.IndexFunc(l.conns, func(c *limitedConn) bool { return c.idle }); i >= 0 && len(l.conns) >= keptConns {
		return l.conns[i], full
	}
	if full && time.Since(l.conns[0].since) >= connGrace {
		return l.conns[0], full
	}
	return nil, full
}

// noteState implements http.Server.ConnState.
func (l *limited) noteState(conn net.Conn, state http.ConnState) {
	c := limitedConnOf(conn)
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.conns, c); i >= 0 {
		c.since, c.idle = time.Now(), state == http.StateIdle
		l.conns = append(slices.Delete(l.conns, i, i+1), c)
	}
}

// connContext implements http.Server.ConnContext. Without it, a request with an unread body would outlive its connection.
func (l *limited) connContext(ctx context.Context, conn net.Conn) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	ctx, limitedConnOf(conn).cancel = context.WithCancel(ctx)
	return ctx
}

// limitedConnOf returns the connection below any layers of TLS.
func limitedConnOf(conn net.Conn) *limitedConn {
	for {
		switch c := conn.(type) {
		case *limitedConn:
			return c
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			panic("httpport: the connection is from another listener")
		}
	}
}

// NetConn returns the underlying socket.
func (c *limitedConn) NetConn() net.Conn { return c.Conn }

func (c *limitedConn) Close() error {
	l := c.owner
	l.mu.Lock()
	l.conns = slices.DeleteFunc(l.conns, func(other *limitedConn) bool { return other == c })
	if c.cancel != nil {
		c.cancel()
	}
	l.mu.Unlock()
	return c.Conn.Close()
}

// queue runs a limited number of requests at a time. The others wait for as long as their connections are open.
type queue chan struct{}

func (q queue) serve(h http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case q <- struct{}{}:
			defer func() { <-q }()
			h.ServeHTTP(w, r)
		case <-r.Context().Done():
			http.Error(w, "too many concurrent requests; retry later", http.StatusServiceUnavailable)
		}
	}
}
