package cachetest

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/cachedserver/cached/cluster/bus"
)

// fabric is the network between the nodes of a Cluster: the machine's loopback,
// of which single links can be cut and single nodes stopped.
type fabric struct {
	bus.System

	mu      sync.Mutex
	homes   map[string]int // node by the address of its bus
	cut     map[[2]int]bool
	stopped map[int]chan struct{} // closed when the node goes on
	conns   map[*wire]struct{}
}

func newFabric() *fabric {
	return &fabric{
		homes: map[string]int{}, cut: map[[2]int]bool{},
		stopped: map[int]chan struct{}{}, conns: map[*wire]struct{}{},
	}
}

// seat is the fabric as node i sees it.
type seat struct {
	*fabric
	i int
}

var errCut = errors.New("cachetest: simulated network partition")

// open opens node i's bus on the fabric.
func (f *fabric) open(i int) func(bus.Options) (*bus.Bus, error) {
	return func(o bus.Options) (*bus.Bus, error) {
		o.Network = seat{f, i}
		return bus.Open(o)
	}
}

// Listen notes where the node lives.
func (s seat) Listen(addr string) (net.Listener, net.PacketConn, error) {
	l, p, err := s.System.Listen(addr)
	if err != nil {
		return nil, nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.homes[l.Addr().String()] = s.i
	return l, packets{p, s}, nil
}

// Dial makes a connection that Partition breaks.
func (s seat) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, known := s.home(addr)
	if known && s.isCut(s.i, to) {
		return nil, errCut
	}
	conn, err := s.System.Dial(ctx, addr)
	if err != nil || !known {
		return conn, err
	}
	w := &wire{Conn: conn, f: s.fabric, from: s.i, to: to}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[w] = struct{}{}
	return w, nil
}

func (f *fabric) home(addr string) (i int, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i, known = f.homes[addr]
	return i, known
}

func (f *fabric) isCut(a, b int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cut[pair(a, b)]
}

func pair(a, b int) [2]int { return [2]int{min(a, b), max(a, b)} }

// set cuts or heals a link. Connections over one that is cut are closed.
func (f *fabric) set(a, b int, cut bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut[pair(a, b)] = cut
	if !cut {
		return
	}
	for w := range f.conns {
		if pair(w.from, w.to) == pair(a, b) {
			w.Conn.Close()
		}
	}
}

// stop holds all that goes from or to node i until the function returned is called.
func (f *fabric) stop(i int) (resume func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stopped[i] != nil {
		return func() {}
	}
	ch := make(chan struct{})
	f.stopped[i] = ch
	return sync.OnceFunc(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.stopped, i)
		close(ch)
	})
}

// held waits while one of the nodes is stopped.
func (f *fabric) held(nodes ...int) {
	for {
		f.mu.Lock()
		var ch chan struct{}
		for _, i := range nodes {
			if c := f.stopped[i]; c != nil {
				ch = c
			}
		}
		f.mu.Unlock()
		if ch == nil {
			return
		}
		<-ch
	}
}

// wire is a connection between two nodes, as the one that dialed it holds it.
// What it reads and writes is held while one of them is stopped.
type wire struct {
	net.Conn
	f        *fabric
	from, to int
}

func (w *wire) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	w.f.held(w.from, w.to)
	return n, err
}

func (w *wire) Write(b []byte) (int, error) {
	w.f.held(w.from, w.to)
	return w.Conn.Write(b)
}

func (w *wire) Close() error {
	w.f.mu.Lock()
	delete(w.f.conns, w)
	w.f.mu.Unlock()
	return w.Conn.Close()
}

// packets drops what would cross a cut link, or comes from or to a stopped node.
type packets struct {
	net.PacketConn
	s seat
}

func (p packets) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, known := p.s.home(addr.String())
	if known && (p.s.isCut(p.s.i, to) || p.s.isStopped(p.s.i) || p.s.isStopped(to)) {
		return len(b), nil
	}
	return p.PacketConn.WriteTo(b, addr)
}

func (f *fabric) isStopped(i int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stopped[i] != nil
}
