package session

import (
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/giveway"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

// clientMemory is what clients hold together.
type clientMemory struct {
	bound   atomic.Int64 // bytes that they may hold; 0: no bound
	held    atomic.Int64 // bytes that they hold in buffers
	evicted atomic.Int64 // clients closed for holding too much

	tableLimit  atomic.Int64 // see checkClientTable
	smallTables atomic.Bool  // see giveway.Restrictions
}

// Size is what a session takes besides its connection's buffers.
const Size = int64(unsafe.Sizeof(session{}))

// onThisMachine tells whether the client came by loopback or a Unix socket.
func (s *session) onThisMachine() bool {
	return s.conn.Unix() || loopbackPeer(s.conn.RemoteAddr())
}

// memory is what a session costs with its buffers.
func (s *session) memory() int64 {
	return Size + int64(s.conn.MemoryUse()) + s.batch.Transaction().Bytes() + s.argumentBytes() + s.push.SubscriptionBytes()
}

// clientBytes returns the memory of all sessions, without visiting them. It omits the arguments of blocked
// commands.
func (srv *Service) clientBytes() int64 {
	return srv.clientMemory.held.Load() + int64(srv.net.Len())*Size
}

// BlockedClients is how many sessions wait, in a blocking command or for CLIENT
// PAUSE to end.
func (srv *Service) BlockedClients() int { return srv.pauses.Len() + int(srv.blocked.n.Load()) }

// Charge counts what clients' buffers hold, for the node and for themselves.
// Any goroutine calls it.
func (srv *Service) Charge(delta int64) {
	srv.ks.Charge(reserve.Clients, delta)
	if delta >= reserve.Slack && srv.clustered { // a reply from another node is already charged as Go heap
		srv.node.MeasureHeapSoon()
	}
	held, bound := srv.clientMemory.held.Add(delta), srv.clientMemory.bound.Load()
	crossedMiB := held>>20 != (held-delta)>>20
	if delta > 0 && (bound > 0 && held > bound || crossedMiB && srv.ks.Crowded()) {
		srv.node.WakeCron()
	}
}

// chargeQueue is charge for the queue of a transaction.
func (srv *Service) chargeQueue(delta int64) {
	srv.Charge(delta)
	srv.net.CountQueuedInput(delta)
}

// QueuedInput implements network.QueueingSession. A client that only watches keys has no unfinished request.
func (s *session) QueuedInput() int64 {
	if s.batch.QueueLen() > 0 {
		return s.batch.Transaction().Bytes()
	}
	return 0
}

// checkQueueMemory makes a transaction wait before it queues a command while client buffers overflow.
func (s *session) checkQueueMemory(l *execContext, cmd *command.Command, args [][]byte) error {
	if s.checkQueued(cmd) == nil || l.begun != nil || l.pipeline != nil || s.long.Load() != nil {
		return nil
	}
	return s.awaitClaim(s.claim.AdmitQueued(int64(request.Size(args))))
}

// MayCloseStalled implements network.Limits.MayClose. An operator's own limit replaces that rule.
func (srv *Service) MayCloseStalled(c *network.Conn) bool {
	s, ok := c.Session.(*session)
	return ok && srv.ks.Evicts() && !s.settings.NoEvict() && srv.config.Int("maxmemory-clients") == 0
}

// EvictClients closes the sessions that hold most memory until all together
// hold no more than their bound. Those that asked to be spared are (CLIENT
// NO-EVICT).
func (srv *Service) EvictClients() {
	bound := srv.clientMemory.bound.Load()
	if bound <= 0 || srv.clientMemory.held.Load() <= bound {
		return
	}
	all, sum := srv.sessions(), int64(0)
	held := make(map[*session]int64, len(all))
	for _, s := range all {
		if !s.settings.NoEvict() {
			held[s] = s.memory()
			sum += held[s]
		}
	}
	if sum <= bound {
		return
	}
	slices.SortFunc(all, func(a, b *session) int { return int(held[b] - held[a]) })
	for _, s := range all {
		if sum <= bound || held[s] == 0 {
			return
		}
		sum -= held[s]
		srv.clientMemory.evicted.Add(1)
		srv.logger.Info("client evicted because client buffers exceed maxmemory-clients", "client", s.conn.RemoteAddr(), "id", s.conn.ID(), "bytes", held[s])
		s.conn.Kill(errEvicted)
	}
}

// loopbackPeer reports whether a client's address is a loopback address.
func loopbackPeer(addr string) bool {
	ap, err := netip.ParseAddrPort(addr)
	return err == nil && ap.Addr().Unmap().IsLoopback()
}

// GiveWayClients returns the memory of each session, from which package giveway chooses whom to close.
func (srv *Service) GiveWayClients() (clients []giveway.Client) {
	clients = make([]giveway.Client, 0, srv.net.Len())
	pinned := srv.ks.ChargedTo(reserve.Pinned)
	srv.net.Each(func(conn *network.Conn) {
		s, ok := conn.Session.(*session)
		if !ok {
			return
		}
		buffers := conn.BufferMemory() + s.batch.Transaction().Bytes()
		c := giveway.Client{Request: buffers + s.claim.Charged() + min(pinned, int64(conn.OutputSize()))}
		if w := s.blockedIn(); w != nil {
			c.Waits = blockingBytes(w.args)
		}
		c.Tables = c.Waits + s.push.SubscriptionBytes()
		c.Bytes = c.Request + c.Tables
		if conn.Class() != network.Normal {
			c.Request = 0 // other clients cause its output
		}
		if !s.settings.NoEvict() && conn.Class() != network.Replica {
			c.Conn = evictable{s}
		}
		clients = append(clients, c)
	})
	return clients
}

var errGaveWay = errors.New("client evicted because memory is full and the keys are at their floor")

// evictable implements giveway.Conn.
type evictable struct{ s *session }

func (e evictable) Addr() string { return e.s.conn.RemoteAddr() }

func (e evictable) Evict() {
	e.s.srv.clientMemory.evicted.Add(1)
	e.s.conn.Kill(errGaveWay)
}

// LimitTables turns giveway.Restrictions.SmallTables on or off.
func (srv *Service) LimitTables(small bool) { srv.clientMemory.smallTables.Store(small) }

// SetClientBound limits the buffers of all clients together. 0 is no limit.
func (srv *Service) SetClientBound(bytes int64) { srv.clientMemory.bound.Store(bytes) }
