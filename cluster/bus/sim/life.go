package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

var (
	errRefused  = errors.New("sim: connection refused")
	errReset    = errors.New("sim: connection reset")
	errTimedOut = errors.New("sim: connection timed out")
)

// address is a node's, on either door.
type address string

// Network implements net.Addr.
func (a address) Network() string { return "sim" }

// String implements net.Addr.
func (a address) String() string { return string(a) }

const (
	backlog      = 1024 // connections not accepted yet
	packetsQueue = 1024
)

// life is one process on a node: its doors and connections. It is the
// bus.Network, net.Listener and net.PacketConn of that process.
type life struct {
	sim  *Sim
	node *node

	accepts chan *conn
	packets chan packet
	done    chan struct{}
	once    sync.Once

	mu    sync.Mutex
	ended bool
	conns []*conn
}

type packet struct {
	from address
	b    []byte
}

var _ bus.Network = (*life)(nil)

func newLife(s *Sim, n *node) *life {
	return &life{sim: s, node: n, accepts: make(chan *conn, backlog), packets: make(chan packet, packetsQueue),
		done: make(chan struct{})}
}

// end breaks all of the process's connections.
func (l *life) end() {
	l.once.Do(func() { close(l.done) })
	l.mu.Lock()
	l.ended = true
	conns := slices.Clone(l.conns)
	l.mu.Unlock()
	for _, c := range conns {
		c.breakBoth(errReset)
	}
}

func (l *life) add(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.ended {
		l.conns = append(l.conns, c)
	}
	return !l.ended
}

func (l *life) remove(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = slices.DeleteFunc(l.conns, func(o *conn) bool { return o == c })
}

// Listen implements bus.Network.
func (l *life) Listen(string) (net.Listener, net.PacketConn, error) {
	return listener{l}, door{l}, nil
}

// ResolvePacket implements bus.Network.
func (l *life) ResolvePacket(addr string) (net.Addr, error) { return address(addr), nil }

// Dial implements bus.Network. A link that is cut answers nothing; a node where
// nothing runs refuses.
func (l *life) Dial(ctx context.Context, addr string) (net.Conn, error) {
	s := l.sim
	s.mu.Lock()
	there := s.byAddr[addr]
	if there == nil {
		s.mu.Unlock()
		return nil, fmt.Errorf("the simulated network has no host at %s", addr)
	}
	out, back := s.link(l.node.id, there.id), s.link(there.id, l.node.id)
	s.mu.Unlock()
	if err := s.travel(ctx, out); err != nil {
		return nil, err
	}
	s.mu.Lock()
	far := there.life
	s.mu.Unlock()
	if err := s.travel(ctx, back); err != nil {
		return nil, err
	}
	if far == nil {
		return nil, errRefused
	}
	near, other := newPair(s, l, far, out, back)
	if !l.add(near) || !far.add(other) {
		near.breakBoth(errReset)
		return nil, errRefused
	}
	select {
	case far.accepts <- other:
		return near, nil
	case <-far.done:
	default:
	}
	near.breakBoth(errReset)
	return nil, errRefused
}

// travel waits as long as a packet takes over a link.
func (s *Sim) travel(ctx context.Context, l *link) error {
	for {
		wait := time.Millisecond
		closed := l.closed.Load()
		if !closed {
			o := s.opts.Load()
			d := s.dice(l)
			wait = d.between(o.MinDelay, o.MaxDelay)
		}
		if wait > 0 {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(wait):
			}
		}
		if !closed {
			return ctx.Err()
		}
	}
}

// listener is the stream door.
type listener struct{ *life }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepts:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l listener) Addr() net.Addr { return address(l.node.addr) }

// Close implements net.Listener: the process ends, another may be opened.
func (l listener) Close() error {
	l.once.Do(func() { close(l.done) })
	s := l.sim
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.node.life == l.life {
		l.node.life = nil
	}
	return nil
}

// door is the packet door.
type door struct{ *life }

// ReadFrom implements net.PacketConn.
func (d door) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-d.packets:
		return copy(b, p.b), p.from, nil
	case <-d.done:
		return 0, nil, net.ErrClosed
	}
}

// WriteTo implements net.PacketConn.
func (d door) WriteTo(b []byte, to net.Addr) (int, error) {
	s := d.sim
	s.mu.Lock()
	there := s.byAddr[to.String()]
	if there == nil || d.node.life != d.life {
		s.mu.Unlock()
		return len(b), nil
	}
	l := s.link(d.node.id, there.id)
	s.mu.Unlock()
	o := s.opts.Load()
	dice := s.dice(l)
	if dice.happens(o.Loss) || l.drops(&dice) {
		return len(b), nil
	}
	copies := 1
	if dice.happens(o.Duplicate) {
		copies = 2
	}
	p := packet{from: address(d.node.addr), b: append([]byte(nil), b...)}
	for range copies {
		time.AfterFunc(dice.between(o.MinDelay, o.MaxDelay), func() { s.arrive(l, there, p) })
	}
	return len(b), nil
}

func (s *Sim) arrive(l *link, there *node, p packet) {
	s.mu.Lock()
	far := there.life
	s.mu.Unlock()
	if far == nil || l.closed.Load() {
		return
	}
	select {
	case far.packets <- p:
	default:
	}
}

// LocalAddr implements net.PacketConn.
func (d door) LocalAddr() net.Addr { return address(d.node.addr) }

// Close implements net.PacketConn.
func (d door) Close() error { return nil }

// SetDeadline implements net.PacketConn.
func (d door) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.PacketConn.
func (d door) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.PacketConn.
func (d door) SetWriteDeadline(time.Time) error { return nil }
