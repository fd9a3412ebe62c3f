package network

import (
	"cmp"
	"crypto/tls"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/handshake"
)

// sharedShards is how many shard indexes the goroutine connections share.
const sharedShards = 4

// Server owns listeners, loops and connections.
type Server struct {
	log        *slog.Logger
	charge     func(delta int64)
	commit     func() // before replies are sent
	committed  func() bool
	handedOver func() uint64                   // nil: nobody is told
	prefetch   func(loop int, inputs [][]byte) // nil: nobody is
	throttled  func() bool
	clock      func() time.Time
	millis     func(time.Time) int64
	listen     func() net.Listener // nil: addresses are bound

	handshakeFailed func(netip.Addr, error)

	limits atomic.Pointer[Limits]
	loops  []*loop // empty where connections have goroutines

	processors   atomic.Int32 // see SetProcessors
	stalledCalls atomic.Int32

	stopsListening atomic.Bool // a shutdown has begun, so sockets linger
	discardsInput  atomic.Bool // Close has run for closeInputTime
	closeExpired   atomic.Bool // the context of Close has ended

	httpWarning sync.Once // see KillIfHTTP

	counts  counts
	nextID  atomic.Uint64
	unsent  atomic.Int64 // bytes of replies that clients have not taken
	partial atomic.Int64 // memory of incomplete commands

	gate     handshake.Gate
	messages messageMemory
	pressure

	largestInput, largestOutput recentPeak

	mu          sync.Mutex // guards what follows
	conns       map[uint64]*Conn
	handshaking map[net.Conn]bool // admitted sockets that are not yet in conns
	refusals    int               // handshakes with clients that were not admitted
	moved       int               // connections that moveToLoop has distributed
	endpoints   []*endpoint
	closing     bool
	empty       chan struct{} // closed when closing and the last of conns is gone

	sweeping sync.Mutex     // one at a time
	running  sync.WaitGroup // loops, accepting goroutines, connections' goroutines, the sweeper
	stopping chan struct{}  // closed when the sweeper is to end
}

// Endpoint is a place to listen at, and who answers there.
type Endpoint struct {
	Handler Handler

	// Bind and Port are as in redis.conf: addresses, of which those with a
	// leading "-" may be unavailable; "*" is every IPv4 address, "::*" every
	// IPv6 one. Port 0 takes a free one. Setting names the port's directive
	// in errors; empty: "port".
	Bind    []string
	Port    int
	Setting string
	// Backlog is the length of the queue of connections not yet accepted;
	// 0: 511.
	Backlog int

	// Path is that of a Unix socket, instead of Bind and Port. Perm, if not
	// 0, is given to the file.
	Path string
	Perm fs.FileMode

	// Refusal is asked about a client's address before anything else; nil, also when it is
	// returned: come in. Else the connection is closed, and a client in the clear reads why.
	Refusal func(from netip.Addr) []byte

	// TLS encrypts what comes by this endpoint.
	TLS *tls.Config
	// AllowPlain makes TLS optional. The first byte of each connection shows whether the client uses it.
	AllowPlain bool
}

// endpoint is an Endpoint in use.
type endpoint struct {
	handler    Handler
	path       string
	tls        *tls.Config
	allowPlain bool
	refusal    func(netip.Addr) []byte // never nil
	listeners  []listener
}

// listener is one bound address.
type listener interface {
	addr() string
	// stop ends accepting and closes the socket.
	stop()
	// tune applies changed limits to sockets yet to be accepted.
	tune(l *Limits)
}

// New starts a server that has no endpoint yet.
func New(o Options) (*Server, error) {
	o = o.withDefaults()
	s := &Server{
		log: o.Log, charge: o.Charge, commit: o.Commit, committed: o.Committed, handedOver: o.HandedOver, prefetch: o.Prefetch, clock: o.Now, millis: o.Millis,
		handshakeFailed: o.HandshakeFailed, listen: o.Listen, throttled: o.Throttled,
		conns:       make(map[uint64]*Conn),
		handshaking: make(map[net.Conn]bool),
		messages:    messageMemory{large: make(map[messageID]int)},
		empty:       make(chan struct{}),
		stopping:    make(chan struct{}),
	}
	s.limits.Store(&o.Limits)
	s.initGranters()
	if !o.Goroutines && o.Listen == nil {
		if err := s.startLoops(o.Loops); err != nil {
			return nil, err
		}
	}
	s.running.Go(s.sweepEachSecond)
	return s, nil
}

// SetProcessors tells how many processors the process has from now on.
func (s *Server) SetProcessors(n int) { s.processors.Store(int32(n)) }

// Listen opens an endpoint and returns the addresses it is bound to.
func (s *Server) Listen(d Endpoint) ([]string, error) {
	opened := &endpoint{handler: d.Handler, path: d.Path, tls: d.TLS, allowPlain: d.AllowPlain || d.TLS == nil, refusal: d.Refusal}
	if d.Refusal == nil {
		opened.refusal = func(netip.Addr) []byte { return nil }
	}
	open := s.listenGoroutines
	if len(s.loops) > 0 && d.TLS == nil {
		open = s.listenLoops
	}
	orDefault(&d.Backlog, 511)
	if err := d.eachAddress(func(a address) error {
		l, err := open(opened, d, a)
		if err == nil {
			opened.listeners = append(opened.listeners, l)
		}
		return err
	}); err != nil {
		opened.stop()
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		opened.stop()
		return nil, ErrClosed
	}
	s.endpoints = append(s.endpoints, opened)
	return opened.addrs(), nil
}

// Move opens an endpoint in the place of the one that is bound to the addresses; nil
// stands for none of either. The new one is open before the old one is closed,
// unless they may want the same port: then the old one is closed first, and opened
// again if the new one cannot be. Connections that came by the old one stay.
func (s *Server) Move(from []string, old, to *Endpoint) ([]string, error) {
	first := from != nil && to != nil && old.Port == to.Port
	if first {
		s.closeEndpoint(from)
	}
	var addrs []string
	if to != nil {
		opened, err := s.Listen(*to)
		if err != nil && first {
			if _, again := s.Listen(*old); again != nil {
				err = errtext.Reword(errtext.Join(err, again), "%v. The previous address is now closed and could not be reopened", err)
			}
		}
		if err != nil {
			return from, err
		}
		addrs = opened
	}
	if from != nil && !first {
		s.closeEndpoint(from)
	}
	return addrs, nil
}

// closeEndpoint closes the endpoint that is bound to the addresses.
func (s *Server) closeEndpoint(addrs []string) {
	s.mu.Lock()
	i := slices.IndexFunc(s.endpoints, func(d *endpoint) bool { return slices.Equal(d.addrs(), addrs) })
	if i < 0 {
		s.mu.Unlock()
		return
	}
	d := s.endpoints[i]
	s.endpoints = slices.Delete(s.endpoints, i, i+1)
	s.mu.Unlock()
	d.stop()
}

func (d *endpoint) stop() {
	for _, l := range d.listeners {
		l.stop()
	}
}

func (d *endpoint) addrs() (addrs []string) {
	for _, l := range d.listeners {
		addrs = append(addrs, l.addr())
	}
	return addrs
}

// Loops is the number of event loops: their indexes are [0, Loops).
func (s *Server) Loops() int { return len(s.loops) }

// Shards bounds [Conn.Loop]: a slice so long has a shard for each of them.
func (s *Server) Shards() int { return len(s.loops) + sharedShards }

// Limits returns those in force.
func (s *Server) Limits() Limits { return *s.limits.Load() }

// SetLimits changes the limits for all connections, present and future.
// Keep-alive times hold for connections yet to come.
func (s *Server) SetLimits(l Limits) {
	l = l.withDefaults()
	s.limits.Store(&l)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.endpoints {
		for _, ln := range d.listeners {
			ln.tune(&l)
		}
	}
}

// Len is the number of connections.
func (s *Server) Len() int { return int(s.counts.connected.Load()) }

// Each calls fn for every connection, on the caller's goroutine: fn may use
// what any goroutine may use.
func (s *Server) Each(fn func(*Conn)) {
	for _, c := range s.all() {
		if c.greeted.Load() && !c.gone.Load() {
			fn(c)
		}
	}
}

// ByID finds a connection, nil if there is none.
func (s *Server) ByID(id uint64) *Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.conns[id]; c != nil && c.greeted.Load() {
		return c
	}
	return nil
}

// all also returns connections that the handler has not seen yet.
func (s *Server) all() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*Conn, 0, len(s.conns))
	for _, c := range s.conns {
		all = append(all, c)
	}
	return all
}

// newConn makes a Conn for an accepted socket.
func (s *Server) newConn(d *endpoint, th thread, peer netip.AddrPort, fd int) *Conn {
	now := s.nowMs()
	c := &Conn{srv: s, endpoint: d, thread: th, peer: peer, fd: int32(fd), opened: now, id: s.nextID.Add(1)}
	c.active.Store(now)
	return c
}

// admit counts c in. false: there are too many, or the server closes.
func (s *Server) admit(c *Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	admitted := s.countArrival()
	if admitted {
		s.register(c)
	}
	return admitted
}

// countArrival reports whether there is room for a new socket, and counts the result. The caller holds mu.
func (s *Server) countArrival() bool {
	limit := s.limits.Load().MaxClients
	if s.closing || limit > 0 && len(s.conns)+len(s.handshaking) >= limit {
		s.counts.rejected.Add(1)
		return false
	}
	s.counts.accepted.Add(1)
	return true
}

// register adds an admitted connection. The caller holds mu.
func (s *Server) register(c *Conn) {
	s.conns[c.id] = c
	s.counts.connected.Store(int64(len(s.conns)))
	s.charge(connSize)
}

// forget is the end of what admit began.
func (s *Server) forget(c *Conn) {
	s.charge(-connSize)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.id)
	s.counts.connected.Store(int64(len(s.conns)))
	if s.closing && len(s.conns) == 0 {
		close(s.empty)
	}
}

// flushAt is how many bytes of replies a handler may write before they are
// sent.
func (s *Server) flushAt() int {
	switch {
	case !s.unreadExceeded():
		return flushAt
	case s.overflows(0):
		return flushAtOverflow
	}
	return flushAtPressed
}

// unreadLimit is how many bytes a client may leave unread and still be served.
func (s *Server) unreadLimit() int {
	if s.unreadExceeded() {
		return 1
	}
	return s.limits.Load().Unread
}

// unreadExceeded tells whether clients together leave too much unread.
func (s *Server) unreadExceeded() bool {
	return s.unsent.Load() >= int64(s.limits.Load().UnreadTotal) || s.outputOverBudget()
}

// partialExceeded tells whether incomplete commands take more than they may.
func (s *Server) partialExceeded() bool {
	return s.partial.Load() > int64(s.limits.Load().PartialTotal)
}

// closeLargestPartial cuts the clients with the largest incomplete commands until those of
// the others take no more than they may.
func (s *Server) closeLargestPartial() {
	limit, sum := int64(s.limits.Load().PartialTotal), int64(0)
	holders := slices.DeleteFunc(s.all(), func(c *Conn) bool { return c.gone.Load() || c.inputHeld() == 0 })
	for _, c := range holders {
		sum += c.inputHeld()
	}
	if sum <= limit {
		return // those cut before are about to give back enough
	}
	slices.SortFunc(holders, func(a, b *Conn) int { return cmp.Compare(b.inputHeld(), a.inputHeld()) })
	for _, c := range holders {
		if sum <= limit {
			return
		}
		held := c.inputHeld()
		sum -= held
		s.log.Warn("query buffers exceed their total limit; closing the client with the largest query buffer. Use smaller commands or shorter pipelines",
			"client", c.RemoteAddr(), "id", c.id, "bytes", held, "limit", limit)
		c.Kill(ErrInputTotal)
	}
}

// sweepEachSecond looks after what only time brings: idle clients, slow ones.
func (s *Server) sweepEachSecond() {
	tick := time.NewTimer(untilFullSecond())
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			tick.Reset(untilFullSecond())
			s.sweep()
		case <-s.stopping:
			return
		}
	}
}

func (s *Server) nowMs() int64 { return s.millis(s.clock()) }

// untilFullSecond is the time until the wall clock's next second, at which the node wakes anyway.
func untilFullSecond() time.Duration { return time.Second - time.Duration(time.Now().Nanosecond()) }

func (s *Server) sweep() {
	s.sweeping.Lock()
	defer s.sweeping.Unlock()
	all := s.all()
	s.measureOverflow(all)
	for _, c := range all {
		c.sweepWaits()
	}
	for _, l := range s.loops {
		l.do(l.sweep)
	}
	s.largestInput.rotate()
	s.largestOutput.rotate()
	for _, c := range all {
		s.largestInput.observe(int64(c.InputSize()))
		s.largestOutput.observe(int64(c.OutputSize()))
		if st, ok := c.thread.(*stream); ok {
			st.sweep()
		}
	}
}
