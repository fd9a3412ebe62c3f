package bus

import (
	"errors"
	"math"
	"math/bits"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"

	"github.com/cachedserver/cached/internal/bufpool"
)

// errGone says that nothing was posted because the connection has ended: a new
// one may be tried.
var errGone = errors.New("the connection was closed")

var errReplaced = errors.New("the peer replaced the connection with a new one")

// conn is a shared connection, from either side. Requests go out on connections
// that this node dialled; answers go back where the request came from.
type conn struct {
	bus        *Bus
	to         string // for errors
	remote     Peer   // set before the reader starts
	accepted   bool   // the far end dialled
	urgent     bool   // this end dialled it for what must not wait
	once       bool   // this end dialled an address for one call: to is no node
	since      time.Time
	serial     uint64             // of an accepted one: the dialler's
	acceptedAs acceptedKey        // of an accepted one, if it has one
	ended      atomic.Bool        // err is set: the reader handles nothing more
	heard      atomic.Int64       // when bytes came last, on the bus's elapsed clock
	readEnded  chan struct{}      // closed when the reader of an accepted one is through
	gone       func(*conn, error) // told once when the connection ends

	sendQueue
}

// sendQueue is what the writer is to send, and who waits for an answer to it.
type sendQueue struct {
	mu      sync.Mutex
	wake    sync.Cond // the writer waits for due, active or err
	nc      net.Conn  // nil while dialling
	err     error     // why it ended; nothing is posted any more
	out     []byte    // frames to be written next
	frames  int       // in out
	due     bool      // out must be written now
	posted  uint64    // frames put into out, ever
	sent    uint64    // of which so many were given to the system (or are being given)
	queued  int       // bytes: out, what is being written, and transfers not yet taken
	shared  int       // the part of queued that takes no memory; see transfer.shared
	lanes   map[uint64]*lane
	active  []*lane // those of lanes, in turn
	turn    int
	laneID  uint32
	lastID  uint64
	pending map[uint64]pending
	sweep   *time.Timer   // runs while pending is not empty
	sweepAt time.Duration // when it ends, on the bus's elapsed clock; 0: it does not run
}

// pending is a request that waits for its answer.
type pending struct {
	waiter   waiter
	frame    uint64 // its number among posted; unsentFrame while a transfer is not wholly taken
	deadline time.Duration
}

const unsentFrame = math.MaxUint64

func (b *Bus) newConn(to string, gone func(*conn, error)) *conn {
	c := &conn{bus: b, to: to, since: time.Now(), gone: gone, readEnded: make(chan struct{})}
	c.pending = map[uint64]pending{}
	c.wake.L = &c.mu
	return c
}

// sameCluster reports whether both ends are of one cluster. It is asked for each
// message, since this end may have learnt its cluster after the handshake.
func (c *conn) sameCluster() bool { return c.bus.sameCluster(c.remote) }

// post encodes a message for the writer. errGone, ErrBusy and ErrTooLarge mean
// that it was not taken, and the waiter is not told.
func (c *conn) post(m *message) error {
	size := m.bulk()
	if size > c.bus.opts.MaxMessage-maxFrame {
		return ErrTooLarge
	}
	var delays []int
	if f := c.bus.opts.Faults; f != nil {
		if delays = f.Fate(c.bus.opts.Self, c.to, m.class); len(delays) == 0 {
			return c.dropByFault(m)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return errGone
	}
	if c.queued-c.shared > c.bus.opts.MaxQueued && m.op != opReply {
		return ErrBusy
	}
	c.register(m)
	switch {
	case size > wholeLimit || len(c.lanes) > 0 && c.lanes[m.lane] != nil:
		c.postLong(m)
	case len(delays) > 1 || len(delays) == 1 && delays[0] > 0:
		c.postDelayed(m, delays)
	default:
		c.postShort(m)
	}
	c.signal()
	return nil
}

// register gives a request its number and remembers who waits.
func (c *conn) register(m *message) {
	if m.waiter == nil {
		return
	}
	c.lastID++
	m.id = c.lastID
	now := c.bus.elapsed()
	c.pending[m.id] = pending{waiter: m.waiter, frame: unsentFrame, deadline: now + m.timeout}
	c.bus.stats.calls.Add(1)
	c.sweepBy(now+m.timeout, now)
}

// sweepBy has expire called less than sweepEvery after a deadline at the latest. Most calls are
// answered long before, so it looks first when the node wakes anyway. It must be called with mu held.
func (c *conn) sweepBy(deadline, now time.Duration) {
	if c.sweepAt != 0 && c.sweepAt < deadline+sweepEvery {
		return
	}
	wait := max(alarm.LastTickWithin(deadline-now), sweepEvery)
	if c.sweepAt = now + wait; c.sweep == nil {
		c.sweep = time.AfterFunc(wait, c.expire)
	} else {
		c.sweep.Reset(wait)
	}
}

// dropByFault is what a message meets on a bad network: nobody hears of it.
func (c *conn) dropByFault(m *message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return errGone
	}
	if c.register(m); m.waiter != nil {
		c.stamp(m.id, 0)
	}
	return nil
}

func (c *conn) stamp(id, frame uint64) {
	if p, waits := c.pending[id]; waits {
		p.frame = frame
		c.pending[id] = p
	}
}

func (c *conn) postShort(m *message) {
	start := len(c.out)
	c.out = append(beginFrame(bufpool.Grow(c.out, m.bulk()+frameRoom)), formWhole)
	c.out = m.appendTo(c.out)
	endFrame(c.out, start)
	c.account(len(c.out) - start)
	c.posted++
	c.frames++
	if m.waiter != nil {
		c.stamp(m.id, c.posted)
	}
}

func (c *conn) account(bytes int) {
	c.queued += bytes
	c.bus.stats.queued.Add(int64(bytes))
}

// postDelayed sends copies of a frame after delays (Faults only).
func (c *conn) postDelayed(m *message, delays []int) {
	frame := m.appendTo(append(beginFrame(nil), formWhole))
	endFrame(frame, 0)
	if m.waiter != nil {
		c.stamp(m.id, 0)
	}
	for _, ms := range delays {
		time.AfterFunc(time.Duration(ms)*time.Millisecond, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.err == nil {
				c.out = append(bufpool.Grow(c.out, len(frame)), frame...)
				c.account(len(frame))
				c.posted++
				c.frames++
				c.signal()
			}
		})
	}
}

func (c *conn) postLong(m *message) {
	t := m.transfer()
	c.account(t.total)
	l := c.lanes[m.lane]
	if l == nil {
		c.laneID++
		l = &lane{key: m.lane, id: c.laneID}
		if c.lanes == nil {
			c.lanes = map[uint64]*lane{}
		}
		c.lanes[m.lane] = l
		c.active = append(c.active, l)
	}
	if m.op == opReply && len(m.body) > wholeLimit {
		c.shared += l.passOn(m.body)
	}
	l.queue = append(l.queue, t)
}

// signal wakes the writer. It must be called with mu held.
func (c *conn) signal() {
	if !c.due {
		c.due = true
		c.wake.Signal()
	}
}

// answer posts a reply. A far end that asks and does not read is cut off.
func (c *conn) answer(m *message) {
	m.op, m.class = opReply, CallReply
	if m.lane == 0 {
		// Answers of similar size share a lane, because the receiver needs memory for all that are interleaved.
		m.lane = ^uint64(bits.Len(uint(len(m.body))))
	}
	err := c.post(m)
	if err == ErrTooLarge {
		m.kind, m.body = statusFailed, []byte(err.Error())
		err = c.post(m)
	}
	if err == nil && c.backlog() > 4*c.bus.opts.MaxQueued {
		c.fail(ErrBusy)
	}
}

func (c *conn) backlog() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queued - c.shared
}

// reason tells why the connection ended.
func (c *conn) reason() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// complete takes a request off the list of those that wait.
func (c *conn) complete(id uint64) (waiter, bool) {
	c.mu.Lock()
	p, waits := c.pending[id]
	delete(c.pending, id)
	c.mu.Unlock()
	if waits {
		c.bus.stats.calls.Add(-1)
	}
	return p.waiter, waits
}

// sweepEvery is how exact timeouts of calls are.
const sweepEvery = 50 * time.Millisecond

// expire tells those who waited long enough.
func (c *conn) expire() {
	now := c.bus.elapsed()
	c.failPending(func(p pending) bool { return now >= p.deadline }, errTimeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweepAt = 0
	for _, p := range c.pending {
		c.sweepBy(p.deadline, now)
	}
}

// failPending fails the waiting requests that which names.
func (c *conn) failPending(which func(pending) bool, why error) {
	var sent, kept []waiter
	c.mu.Lock()
	for id, p := range c.pending {
		if !which(p) {
			continue
		}
		delete(c.pending, id)
		// Whether it is still in a buffer does not help a timeout: it will leave.
		if p.frame <= c.sent || c.err == nil {
			sent = append(sent, p.waiter)
		} else {
			kept = append(kept, p.waiter)
		}
	}
	c.mu.Unlock()
	c.bus.stats.calls.Add(-int64(len(sent) + len(kept)))
	for _, w := range sent {
		w.answered(nil, interrupted(c.to, why))
	}
	for _, w := range kept {
		w.answered(nil, unsent(c.to, why))
	}
}

// fail ends the connection, once.
func (c *conn) fail(why error) { c.failIf(func() bool { return true }, why) }

// failIf ends the connection if ends says so, which is called under c.mu. It returns whether the
// connection has ended.
func (c *conn) failIf(ends func() bool, why error) bool {
	c.mu.Lock()
	if c.err != nil || !ends() {
		defer c.mu.Unlock()
		return c.err != nil
	}
	c.err = why
	c.ended.Store(true)
	c.bus.stats.queued.Add(-int64(c.queued))
	bufpool.Release(c.out)
	for _, l := range c.active {
		for _, t := range l.queue {
			t.eachSegment(bufpool.Detach) // the writer may be copying a piece
		}
	}
	c.out, c.queued, c.shared, c.lanes, c.active = nil, 0, 0, nil, nil
	if c.nc != nil {
		// The pending calls are about to fail, so the kernel must not deliver them when the network recovers.
		if len(c.pending) > 0 && !errors.Is(why, ErrClosed) {
			discard(c.nc)
		}
		c.nc.Close()
	}
	if c.sweep != nil {
		c.sweep.Stop()
	}
	c.wake.Broadcast()
	c.mu.Unlock()
	c.failPending(func(pending) bool { return true }, why)
	c.gone(c, why)
	return true
}
