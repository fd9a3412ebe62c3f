package bus

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Bus is one node's end. All methods may be called by any goroutine.
type Bus struct {
	opts     Options
	stats    counters
	start    time.Time
	listener net.Listener
	packets  net.PacketConn
	gossip   *gossip
	rate     rate // of snapshots that are sent
	taking   rate // of those that arrive: twice as much, for several may send
	streams  streams

	// Pools are a bus's own: a channel made in one synctest bubble is of no use
	// in another.
	raftCalls, inbounds sync.Pool

	membership membership
	handshakes handshakes

	id           atomic.Pointer[string]
	resolve      atomic.Pointer[func(NodeID) string]
	handlers     [256]atomic.Pointer[handler]
	disconnected atomic.Pointer[func(NodeID)] // see OnDisconnect
	onRelay      atomic.Pointer[func(NodeID)]
	relaying     atomic.Int64                     // calls of others that wait for a third node's answer
	serial       atomic.Uint64                    // of connections dialled
	peers        atomic.Pointer[map[NodeID]*peer] // copied when it changes, under mu

	groupsMu sync.RWMutex
	groups   map[uint64][]*Transport // the replicas here; two of a group while one replaces the other

	connections
}

// connections are what Close ends.
type connections struct {
	mu            sync.Mutex
	closed        bool
	conns         []*conn               // the oldest first
	acceptedConns map[acceptedKey]*conn // accepted ones, by peer and purpose
	others        []tracked             // in handshake, streams
	refusalLog    LogLimiter
	running       sync.WaitGroup
	stop          chan struct{}
}

// maxLogged bounds the causes that are remembered; more are counted only.
const maxLogged = 256

// Open listens and returns the bus. Nothing is dialled before it is needed.
func Open(opts Options) (*Bus, error) {
	opts = opts.withDefaults()
	if opts.Self == "" || strings.Contains(opts.Self, "#") {
		return nil, fmt.Errorf("node id %q must not be empty or contain '#'", opts.Self)
	}
	if len(opts.Self)+len(opts.ClusterName) > maxHello/4 {
		return nil, fmt.Errorf("node-id and cluster-name together must not exceed %d bytes", maxHello/4)
	}
	l, p, err := opts.Network.Listen(opts.Listen)
	if err != nil {
		return nil, err
	}
	b := &Bus{
		opts: opts, start: time.Now(), listener: l, packets: p,
		groups:      map[uint64][]*Transport{},
		connections: connections{acceptedConns: map[acceptedKey]*conn{}, stop: make(chan struct{})},
	}
	b.membership.tls = sync.OnceValues(anonymousTLS)
	b.membership.secrets.Store(&opts.Secrets)
	b.membership.required.Store(opts.requires() && !opts.AllowClear)
	b.raftCalls.New, b.inbounds.New = newRaftCall, newInbound
	b.SetSnapshotRate(opts.SnapshotRate)
	b.id.Store(&opts.ClusterID)
	b.peers.Store(&map[NodeID]*peer{})
	b.gossip = newGossip(b)
	b.Handle(kindPacket, b.gossip.cast)
	b.handleOwn()
	b.spawn(b.accept)
	b.spawn(b.gossip.receive)
	return b, nil
}

// Close ends all connections; what waits for answers gets ErrUnsent or
// ErrUnknown. It returns when all goroutines have ended, so it must not be
// called by a handler.
func (b *Bus) Close() error {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		return nil
	}
	b.closed = true
	close(b.stop)
	b.listener.Close()
	b.packets.Close()
	for _, o := range b.others {
		o.nc.Close()
	}
	b.mu.Unlock()
	for _, c := range b.openConns() {
		c.fail(ErrClosed)
	}
	b.closeTransports()
	b.running.Wait()
	return nil
}

// spawn runs f in a goroutine that Close waits for; false: closed already.
func (b *Bus) spawn(f func()) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return false
	}
	b.running.Go(f)
	return true
}

// tracked is a connection that is no conn, or not yet.
type tracked struct {
	nc    net.Conn
	clear bool // it is used, and neither end has proven anything
}

// track remembers a connection that is no conn (yet), so that Close ends it.
func (b *Bus) track(nc net.Conn) bool { return b.keep(tracked{nc, false}) }

// trackUsed is track for a connection behind its handshake. It refuses one that proved nothing if
// the secret was required meanwhile.
func (b *Bus) trackUsed(nc net.Conn) bool { return b.keep(tracked{nc, !overTLS(nc)}) }

func (b *Bus) keep(h tracked) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || h.clear && b.membership.required.Load() {
		return false
	}
	b.others = append(b.others, h)
	return true
}

// untrack forgets a connection once: it may be held by its handshake and by its use.
func (b *Bus) untrack(nc net.Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.IndexFunc(b.others, func(o tracked) bool { return o.nc == nc }); i >= 0 {
		b.others = slices.Delete(b.others, i, i+1)
	}
}

// addConn adds a conn to those that Close ends.
func (b *Bus) addConn(c *conn) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.conns = append(b.conns, c)
		b.stats.connections.Add(1)
	}
	return !b.closed
}

func (b *Bus) removeConn(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.conns, c); i >= 0 {
		b.conns = slices.Delete(b.conns, i, i+1)
		b.stats.connections.Add(-1)
	}
}

// openConns lists the shared connections that are not dropped yet.
func (b *Bus) openConns() []*conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.conns)
}

// Self returns the node's own id.
func (b *Bus) Self() NodeID { return b.opts.Self }

// Addr returns the address listened on, with the port taken.
func (b *Bus) Addr() string { return b.listener.Addr().String() }

// Now reads the bus's clock (Options.Now), which send times told to lease
// observers are of.
func (b *Bus) Now() time.Duration { return b.opts.Now() }

// elapsed is the clock of timeouts.
func (b *Bus) elapsed() time.Duration { return time.Since(b.start) }

// SetResolver sets where a node lives: "host:port" of its bus, "" when unknown.
func (b *Bus) SetResolver(resolve func(NodeID) string) { b.resolve.Store(&resolve) }

// SetClusterID tells the id once it is known (a birth, a join). Connections made
// before end: they were of strangers.
func (b *Bus) SetClusterID(id string) {
	if old := b.id.Swap(&id); *old == id {
		return
	}
	for _, c := range b.openConns() {
		c.fail(errors.New("this node has just joined the cluster and is reopening its connections"))
	}
}

// ClusterID returns the id, "" when there is none yet.
func (b *Bus) ClusterID() string { return *b.id.Load() }

// Stats returns the counters.
func (b *Bus) Stats() Stats { return b.stats.read() }

// SetSnapshotRate changes Options.SnapshotRate.
func (b *Bus) SetSnapshotRate(bytesPerSecond int64) {
	b.rate.set(bytesPerSecond)
	b.taking.set(2 * bytesPerSecond)
}

// Forget ends the connections to and from a node, e.g. when its address changed. The next
// message asks the resolver anew.
func (b *Bus) Forget(node NodeID) {
	for _, c := range b.openConns() {
		if c.to == node {
			c.fail(errors.New("reconnecting because the peer's address may have changed"))
		}
	}
}

// refuse counts a connection that was turned away.
func (b *Bus) refuse(cause string, who Peer, detail string) {
	b.stats.refused.Add(1)
	if !b.justRequired() { // some member has not heard of it
		b.logRefusal("connection", cause, who, detail)
	}
}

// logRefusal logs a refusal, of each cause and sender once in a while. Whoever sends datagrams can
// claim any address: of those each cause is told once.
func (b *Bus) logRefusal(what, cause string, who Peer, detail string) {
	key := cause
	if !strings.HasPrefix(cause, "packet") {
		key += " " + hostOf(who.Addr)
	}
	if b.refusalLog.Allow(key) {
		b.opts.Log.Warn("cluster bus: refused an incoming "+what+" (this warning is rate-limited)", slog.String("cause", cause),
			slog.String("detail", strings.TrimPrefix(detail, cause+": ")), slog.String("address", who.Addr), slog.String("peer", clip(who.Node)))
	}
}

// hostOf is an address without its port.
func hostOf(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

// maxPeerText limits the length of a name or error text from a peer. It leaves room for the advice
// at the end of an error.
const maxPeerText = 256

// clip keeps a stranger's words short and printable.
func clip(s string) string {
	if len(s) > maxPeerText {
		s = s[:maxPeerText]
	}
	return strings.ToValidUTF8(s, "?")
}
