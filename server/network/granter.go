package network

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
)

const (
	// grantPart divides Limits.BufferTotal into the bytes that may be granted but not yet used.
	grantPart = 32
	// granterTick is how soon a granter notices a deadline, or memory that was freed outside this package.
	granterTick = 20 * time.Millisecond
)

// granter admits one kind of input in arrival order. During a shortage, one connection at a time has the turn.
// Afterwards the others follow in batches, so that they do not cause the next shortage together.
//
// Grants come from one goroutine, which runs only while the queue is not empty. The code that frees a buffer cannot
// wake connections itself, because it may hold the lock of a mailbox.
type granter struct {
	srv      *Server
	kind     inputKind
	short    func() bool
	turnOver func(holder *Conn) bool // reports whether a turn may end before it expires

	holder  atomic.Pointer[Conn]
	running atomic.Bool
	changed chan struct{}

	mu        sync.Mutex
	turn      admit.Lane[*Conn] // has the holder until its turn expires; nobody waits in it
	grants    admit.Lane[*Conn] // the waiting connections, and the grants of those that have not been served yet
	shortAt   int64             // ms; when a shortage was last seen
	reminders []reminder        // oldest first
}

// inputWait is the state of one connection at one granter. It has two tickets, because a connection keeps its place
// when it is woken for another reason, such as new input.
type inputWait struct {
	place  *admit.Ticket                // in the queue; guarded by the granter's lock
	ticket atomic.Pointer[admit.Ticket] // ends when the connection should ask again
	since  atomic.Int64                 // ms; 0 if it needs no grant at present
}

// reminder wakes a connection once after arrivedWait. It replaces a timer, because each timer fires on a goroutine of
// its own, and the stacks of thousands would displace keys.
type reminder struct {
	conn  *Conn
	since int64
}

func (g *granter) init(s *Server, kind inputKind, r admit.Resource, short func() bool, turnOver func(*Conn) bool) {
	g.srv, g.kind, g.short, g.turnOver = s, kind, short, turnOver
	g.changed = make(chan struct{}, 1)
	g.turn.Init(r, &g.mu, nil, func(*Conn) { g.notify() })
	g.grants.Init(admit.Read, &g.mu, g.fits, func(*Conn) { g.notify() })
}

// request returns nil if c may grow during a shortage. Otherwise it returns a ticket, after which c must ask again.
func (g *granter) request(c *Conn, bytes int64, wake func(admit.State)) *admit.Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.grants.Has(c) || g.holder.Load() == c || g.grants.Len() == 0 && g.takeTurn(c) {
		return nil
	}
	w, now := &c.deferInput().waits[g.kind], g.srv.nowMs()
	if w.since.CompareAndSwap(0, now) && g.kind == requestInput {
		g.reminders = append(g.reminders, reminder{c, now})
	}
	if w.place == nil {
		w.place = g.grants.Add(bytes, func(state admit.State) {
			if w.place = nil; state == admit.Granted && w.since.Swap(0) != 0 {
				g.grant(c, bytes)
			}
		})
	}
	t := w.ticket.Load()
	if !t.Waiting() {
		t = admit.NewTicket(wake)
		w.ticket.Store(t)
	}
	if !g.running.Swap(true) {
		g.srv.running.Go(g.run)
	}
	return t
}

func (g *granter) turnFree() bool {
	holder := g.holder.Load()
	return holder == nil || holder.gone.Load() || !g.grants.Has(holder) && (!g.turn.Has(holder) || g.turnOver(holder))
}

func (g *granter) takeTurn(c *Conn) bool {
	free := g.turnFree()
	if free {
		g.turn.End(g.holder.Swap(c))
		g.turn.Start(c, 1)
	}
	return free
}

func (g *granter) fits(bytes int64) bool {
	batch := int64(g.srv.limits.Load().BufferTotal / grantPart)
	return g.turnFree() || g.grants.HasRoom(bytes, batch) && g.shortageOver()
}

func (g *granter) shortageOver() bool {
	if g.short() {
		g.shortAt = g.srv.nowMs()
		return false
	}
	return g.kind != backlogInput || g.srv.elapsed(g.shortAt) >= backlogRecovery
}

// grant lets c grow until its thread has served it once, and also gives it the turn if that is free.
func (g *granter) grant(c *Conn, bytes int64) {
	g.takeTurn(c)
	g.grants.Start(c, bytes)
	c.active.Store(g.srv.nowMs())
	c.resumeInput(g.kind)
}

// served ends the grant of c, if it has one. From now on, the buffer counts include its memory.
func (g *granter) served(c *Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.grants.End(c)
	g.notify()
}

// remove forgets a closed connection.
func (g *granter) remove(c *Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if w := c.wait(g.kind); w != nil {
		g.grants.Cancel(w.place)
		w.cancel()
	}

	g.grants.End(c)
	g.turn.End(c)
	g.holder.CompareAndSwap(c, nil)
	g.notify()
}

// notify reports that another grant may be possible. It takes no lock.
func (g *granter) notify() {
	if g.running.Load() {
		select {
		case g.changed <- struct{}{}:
		default:
		}
	}
}

func (g *granter) run() {
	tick := time.NewTicker(granterTick)
	defer tick.Stop()
	for g.dispatch() {
		select {
		case <-g.changed:
		case <-tick.C:
		}
	}
}

// dispatch makes all possible grants, and reports whether connections remain in the queue.
func (g *granter) dispatch() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.grants.Dispatch(); g.grants.Len() == 0 {
		g.reminders = nil
		g.running.Store(false)
		return false
	}
	for ; len(g.reminders) > 0; g.reminders = g.reminders[1:] {
		if r := g.reminders[0]; r.conn.wait(g.kind).since.Load() == r.since {
			if g.srv.elapsed(r.since) < arrivedWait {
				break
			}
			r.conn.resumeInput(g.kind)
		}
	}
	return true
}

func (s *Server) elapsed(sinceMs int64) time.Duration {
	return time.Duration(s.nowMs()-sinceMs) * time.Millisecond
}

// wait returns the state of c at a granter, or nil if its input has never been deferred.
func (c *Conn) wait(kind inputKind) *inputWait {
	if d := c.deferred.Load(); d != nil {
		return &d.waits[kind]
	}
	return nil
}

// waited returns the duration of the current wait, or 0 if there is none.
func (c *Conn) waited(kind inputKind) time.Duration {
	if w := c.wait(kind); w != nil {
		if since := w.since.Load(); since != 0 {
			return c.srv.elapsed(since)
		}
	}
	return 0
}

// wake makes a waiting connection ask again. w may be nil.
func (w *inputWait) wake() {
	if w != nil {
		if t := w.ticket.Swap(nil); t != nil {
			t.Grant()
		}
	}
}

// cancel records that the connection needs no grant. It keeps its place until it reaches the front. w may be nil.
func (w *inputWait) cancel() {
	if w != nil {
		w.since.Store(0)
		w.ticket.Swap(nil).Cancel()
	}
}
