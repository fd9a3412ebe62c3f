package bus

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Slots of a peer's connections.
const (
	slotUrgent = iota
	slotCalls
	slots
)

// peer is another node as this one reaches it: its dialled connections.
type peer struct {
	bus  *Bus
	node NodeID // "": whoever lives at addr
	addr string // "": ask the resolver

	byPassword bool // it is shown that this node knows a password, whatever secret it knows

	conns [slots]atomic.Pointer[conn]

	// How it answers (reach.go).
	used   atomic.Bool // something was sent since the last look
	looks  atomic.Bool // timer runs
	timer  *time.Timer
	last   int64 // heard at the last look; this and misses belong to whoever looks
	misses int   // looks in a row that found nothing heard

	// What is done when it does not (relay.go).
	lost   atomic.Pointer[error] // why it cannot be reached directly; nil: it can, or was not tried
	wanted atomic.Bool           // a call was made meanwhile
	via    atomic.Pointer[route] // nil: nobody reaches it, as far as is known
	sought atomic.Int64          // when a relay may be looked for again
	asked  atomic.Uint32         // nodes asked, ever

	mu     sync.Mutex   // guards making connections
	old    [slots]*conn // that the next one replaces once it has ended (renew.go)
	failed [slots]time.Duration
	why    [slots]error
}

// dialPause is how long a failed dial's error serves those who ask again.
const dialPause = 20 * time.Millisecond

var errNoAddress = errors.New("the peer's address is unknown")

func (b *Bus) peer(node NodeID) *peer {
	if p := (*b.peers.Load())[node]; p != nil {
		return p
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := (*b.peers.Load())[node]; p != nil {
		return p
	}
	p := &peer{bus: b, node: node}
	p.timer = time.AfterFunc(time.Hour, p.check)
	p.timer.Stop()
	peers := maps.Clone(*b.peers.Load())
	peers[node] = p
	b.peers.Store(&peers)
	return p
}

// post is send, and has the peer watched.
func (p *peer) post(slot int, m *message) error {
	err := p.send(slot, m)
	p.watch()
	return err
}

// send sends a message on the slot's connection, dialling if there is none: the
// message waits in it meanwhile. An error means that it was not taken.
func (p *peer) send(slot int, m *message) error {
	for range 3 {
		c, err := p.conn(slot)
		if err != nil {
			return err
		}
		if err := c.post(m); err != errGone {
			return err
		}
		p.ended(slot, c, c.reason()) // it is about to say so itself
	}
	return errGone
}

func (p *peer) conn(slot int) (*conn, error) {
	if c := p.conns[slot].Load(); c != nil {
		return c, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.conns[slot].Load(); c != nil {
		return c, nil
	}
	if p.why[slot] != nil && p.bus.elapsed()-p.failed[slot] < dialPause {
		return nil, p.why[slot]
	}
	c := p.bus.newConn(p.name(), func(c *conn, why error) { p.ended(slot, c, why) })
	c.urgent, c.once = slot == slotUrgent, p.node == ""
	if !p.bus.addConn(c) {
		return nil, ErrClosed
	}
	if !p.bus.spawn(func() { p.run(slot, c) }) {
		p.bus.removeConn(c)
		return nil, ErrClosed
	}
	p.why[slot] = nil
	p.conns[slot].Store(c)
	return c, nil
}

func (p *peer) name() string {
	if p.node == "" {
		return p.addr
	}
	return p.node
}

func (p *peer) ended(slot int, c *conn, why error) {
	p.bus.removeConn(c)
	c.mu.Lock()
	connected := c.nc != nil
	c.mu.Unlock()
	p.mu.Lock()
	failed := p.conns[slot].CompareAndSwap(c, nil) && !connected
	if failed {
		p.failed[slot], p.why[slot] = p.bus.elapsed(), why
	}
	p.mu.Unlock()
	if failed {
		p.unreachable(why)
	}
}

// run is the life of a dialled connection.
func (p *peer) run(slot int, c *conn) {
	if err := p.connect(slot, c); err != nil {
		c.fail(err)
		return
	}
	if !p.bus.spawn(func() { c.fail(c.read()) }) {
		c.fail(ErrClosed)
		return
	}
	c.write()
}

func (p *peer) connect(slot int, c *conn) error {
	addr := p.addr
	if addr == "" {
		if addr = p.bus.lookup(p.node); addr == "" {
			return errNoAddress
		}
	}
	p.awaitOld(slot)
	ctx, cancel := context.WithTimeout(context.Background(), p.bus.opts.DialTimeout)
	defer cancel()
	why := purposeUrgent + purpose(slot)
	if p.node == "" {
		why = purposeOnce
	}
	var nc net.Conn
	var remote Peer
	var err error
	if p.byPassword {
		nc, remote, err = p.bus.dialOnce(ctx, addr, why, p.node, provesPassword)
	} else {
		nc, remote, err = p.bus.dial(ctx, addr, why, p.node)
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.err != nil:
		nc.Close()
		return c.err
	case why != purposeOnce && p.bus.retired(&remote): // by SetSecrets, which did not find it among connections
		nc.Close()
		return errRetired
	}
	c.nc, c.remote = nc, remote
	return nil
}

func (b *Bus) lookup(node NodeID) string {
	if node == b.opts.Self {
		return b.Addr()
	}
	if resolve := b.resolve.Load(); resolve != nil {
		return (*resolve)(node)
	}
	return ""
}
