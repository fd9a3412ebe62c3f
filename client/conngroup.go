package client

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"

	"github.com/redis/rueidis"
)

// connGroup is a set of connections to one node that can be closed together, even while calls wait on them.
type connGroup struct {
	c          *Client
	addr       string   // empty for the addresses in the URL
	library    string   // announced to the node
	transports sync.Map // ReadFrom to *transport
	handshakes handshakes
	life       context.Context
	abort      context.CancelFunc // closes all connections and refuses new ones
}

func newConnGroup(c *Client, addr string) *connGroup {
	g := &connGroup{c: c, addr: addr, library: anyKeyLibrary}
	g.life, g.abort = context.WithCancel(context.Background())
	g.handshakes.due.Store(true) // the first call opens a connection
	return g
}

// transport returns the transport for a consistency level. It connects on first use.
func (g *connGroup) transport(from ReadFrom) *transport {
	rc, ok := g.transports.Load(from)
	if !ok {
		rc, _ = g.transports.LoadOrStore(from, g.newTransport(from))
	}
	return rc.(*transport)
}

func (g *connGroup) newTransport(from ReadFrom) *transport {
	o := g.options(from, &g.handshakes)
	dial := o.DialCtxFn
	var created atomic.Bool
	o.DialCtxFn = func(ctx context.Context, addr string, d *net.Dialer, t *tls.Config) (net.Conn, error) {
		if !created.Load() {
			return nil, &dialError{err: errNoNode(addr)}
		}
		return dial(ctx, addr, d, t)
	}
	// The constructor would dial without a context. With ForceSingleClient it returns a usable client if that dial fails.
	rc, _ := rueidis.NewClient(o)
	created.Store(true)
	context.AfterFunc(g.life, rc.Close)
	t := g.c.newTransport(rc, &g.handshakes)
	t.lone = g.c.newLoneConn(g.life, g.options(from, new(handshakes)))
	return t
}

// options returns the options for connections that end with the group.
func (g *connGroup) options(from ReadFrom, h *handshakes) rueidis.ClientOption {
	o := g.c.transportOptions(&opening{done: true, handshakes: h}, g.addr == "", false)
	o.ForceSingleClient, o.ClientSetInfo = true, []string{g.library, version}
	if g.addr != "" {
		o.InitAddress = []string{g.addr}
	}
	if o.PipelineMultiplex == 0 {
		o.PipelineMultiplex = -1 // one shared connection per node
	}
	dial := o.DialCtxFn
	if from != Leader {
		dial = levelled(dial, from.level())
	}
	o.DialCtxFn = func(ctx context.Context, addr string, d *net.Dialer, t *tls.Config) (net.Conn, error) {
		if g.life.Err() != nil {
			return nil, &dialError{err: errNoNode(addr)}
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(g.life, cancel)()
		conn, err := dial(ctx, addr, d, t)
		if err != nil {
			return nil, err
		}
		return groupConn{conn, context.AfterFunc(g.life, func() { conn.Close() })}, nil
	}
	return o
}

type groupConn struct {
	net.Conn
	leave func() bool
}

func (c groupConn) Close() error {
	c.leave()
	return c.Conn.Close()
}

// drain waits for the replies on the shared connections, and closes them.
func (g *connGroup) drain() {
	for _, rc := range g.transports.Range {
		rc.(*transport).Close()
		rc.(*transport).lone.drain()
	}
}
