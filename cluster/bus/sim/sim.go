// Package sim is a network in memory for many buses in one process: seeded
// loss, delay, reordering and duplication, cuts, pauses and crashes. All of the
// bus runs over it unchanged, frames and handshakes included. It starts no
// system I/O and waits only on channels, conditions and timers, so that a test
// inside testing/synctest runs in virtual time.
//
// What happens to the n-th message of a class from one node to another depends
// on the seed alone, not on what else goes on.
//
// In which order goroutines run is the scheduler's affair, unless the test is built
// by tests/internal/seeded: then all that happens on the network's nodes follows from the seed.
package sim

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

// Options of a simulated network.
type Options struct {
	Seed      uint64
	MinDelay  time.Duration // of each write and packet, one way; a stream keeps its order
	MaxDelay  time.Duration
	Loss      float64       // share of Raft messages, calls, answers and packets that vanish
	Duplicate float64       // share of Raft messages and packets that arrive twice
	Reorder   float64       // share of Raft messages held back so that others overtake
	Hold      time.Duration // those are held back up to so long; 10 ms
	Break     time.Duration // a connection over a link that is cut so long dies; 10 s, as the bus's TCP_USER_TIMEOUT
}

func (o Options) withDefaults() Options {
	if o.Hold == 0 {
		o.Hold = 10 * time.Millisecond
	}
	if o.Break == 0 {
		o.Break = 10 * time.Second
	}
	o.MaxDelay = max(o.MaxDelay, o.MinDelay)
	return o
}

// Sim is the network. Nodes are known by bus.Options.Self.
type Sim struct {
	opts  atomic.Pointer[Options]
	start time.Time

	mu     sync.Mutex
	nodes  map[bus.NodeID]*node
	byAddr map[string]*node
	links  map[[2]bus.NodeID]*link
}

// node is a place in the network; the processes that run there come and go.
type node struct {
	id     bus.NodeID
	addr   string
	paused bool
	loss   float64               // see DropPackets
	life   *life                 // nil: nothing runs
	drift  atomic.Pointer[drift] // see SetClockRate
}

// link is one direction between two nodes.
type link struct {
	from, to bus.NodeID
	cut      bool
	closed   atomic.Bool   // cut, or an end paused: nothing arrives
	loss     atomic.Uint64 // bits of the share of packets that are lost
	since    time.Time     // when it was closed
	count    atomic.Uint64 // decisions taken
	pipes    []*pipe
}

// New returns a network with no node.
func New(opts Options) *Sim {
	reseed(opts.Seed)
	s := &Sim{start: time.Now(), nodes: map[bus.NodeID]*node{}, byAddr: map[string]*node{}, links: map[[2]bus.NodeID]*link{}}
	s.Set(opts)
	return s
}

// Set changes loss, delays and the like.
func (s *Sim) Set(opts Options) {
	opts = opts.withDefaults()
	s.opts.Store(&opts)
}

// Open opens a bus on this network (Network, Faults, Now and Listen are set
// here). Opening a name again after Crash or Close is a restart.
func (s *Sim) Open(opts bus.Options) (*bus.Bus, error) {
	s.mu.Lock()
	n := s.node(opts.Self)
	if n.life != nil {
		s.mu.Unlock()
		return nil, fmt.Errorf("simulated node %s is already running", opts.Self)
	}
	l := newLife(s, n)
	n.life = l
	s.mu.Unlock()
	opts.Network, opts.Faults, opts.Listen = l, faults{s}, n.addr
	opts.Now = func() time.Duration { return n.clock(time.Since(s.start)) }
	return bus.Open(opts)
}

// node returns a place, with an address of its own. Under mu.
func (s *Sim) node(id bus.NodeID) *node {
	n := s.nodes[id]
	if n == nil {
		k := len(s.nodes) + 1
		n = &node{id: id, addr: fmt.Sprintf("10.0.%d.%d:7000", k>>8, k&255)}
		s.nodes[id], s.byAddr[n.addr] = n, n
	}
	return n
}

// link returns one direction between two nodes. Under mu.
func (s *Sim) link(from, to bus.NodeID) *link {
	l := s.links[[2]bus.NodeID{from, to}]
	if l == nil {
		l = &link{from: from, to: to}
		l.closed.Store(s.node(from).paused || s.node(to).paused)
		s.updateLoss(l)
		s.links[[2]bus.NodeID{from, to}] = l
	}
	return l
}

// Addr returns the address of a node, whether it runs or not: a resolver for
// SetResolver.
func (s *Sim) Addr(node bus.NodeID) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node(node).addr
}

// Cut holds back everything from one node to another, one way; Heal undoes.
// Streams go on after it, unless it lasted for Options.Break; packets are lost.
func (s *Sim) Cut(from, to bus.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.link(from, to).cut = true
	s.settle()
}

// Heal lets messages from one node to another pass again.
func (s *Sim) Heal(from, to bus.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.link(from, to).cut = false
	s.settle()
}

// Partition cuts both ways between nodes of different sides, and heals what was
// cut before; nodes named in no side keep all their links.
func (s *Sim) Partition(sides ...[]bus.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		l.cut = false
	}
	for i, side := range sides {
		for j, other := range sides {
			if i == j {
				continue
			}
			for _, from := range side {
				for _, to := range other {
					s.link(from, to).cut = true
				}
			}
		}
	}
	s.settle()
}

// HealAll removes all cuts and pauses.
func (s *Sim) HealAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		l.cut = false
	}
	for _, n := range s.nodes {
		n.paused = false
	}
	s.settle()
}

// Pause holds back everything to and from a node until Resume. The node itself
// goes on: only the network sees it stand still.
func (s *Sim) Pause(node bus.NodeID) { s.pause(node, true) }

// Resume ends a Pause.
func (s *Sim) Resume(node bus.NodeID) { s.pause(node, false) }

func (s *Sim) pause(node bus.NodeID, paused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node(node).paused = paused
	s.settle()
}

// settle brings all links to what cuts and pauses say. Under mu.
func (s *Sim) settle() {
	for _, l := range s.links {
		closed := l.cut || l.from != l.to && (s.node(l.from).paused || s.node(l.to).paused)
		if was := l.closed.Swap(closed); was == closed {
			continue
		}
		if closed {
			l.since = time.Now()
			time.AfterFunc(s.opts.Load().Break, func() { s.expire(l) })
			continue
		}
		for _, p := range l.pipes {
			p.signal()
		}
	}
}

// expire breaks the connections that wait for a link for too long.
func (s *Sim) expire(l *link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.closed.Load() || time.Since(l.since) < s.opts.Load().Break {
		return
	}
	for _, p := range l.pipes {
		if p.waiting() {
			p.conn.breakBoth(errTimedOut)
		}
	}
}

// Crash breaks all connections of a node at once and loses what is in flight.
// Its bus hears and says nothing any more; the caller closes it.
func (s *Sim) Crash(node bus.NodeID) {
	s.mu.Lock()
	n := s.node(node)
	l := n.life
	n.life = nil
	s.mu.Unlock()
	if l != nil {
		l.end()
	}
}

// ResetConnections breaks all connections and loses what is in flight. The nodes go on.
func (s *Sim) ResetConnections() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		for _, p := range l.pipes {
			p.conn.breakBoth(errReset)
		}
	}
}

// Close ends all that still runs.
func (s *Sim) Close() {
	s.mu.Lock()
	ids := make([]bus.NodeID, 0, len(s.nodes))
	for id := range s.nodes {
		ids = append(ids, id)
	}
	s.mu.Unlock()
	for _, id := range ids {
		s.Crash(id)
	}
}
