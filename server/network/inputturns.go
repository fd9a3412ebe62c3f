package network

import (
	"sync"
	"sync/atomic"
	"time"
)

// This file decides whose input may grow while memory is short. The input of other clients waits in their sockets.

const (
	// smallRequest is the size below which a command or TLS record that has arrived completely never waits.
	smallRequest = 4 << 10
	// arrivedWait is the longest wait of a larger command that has arrived completely.
	arrivedWait = 3 * time.Second
	// overflowTurn is how long one incomplete request may hold up the others during an overflow.
	overflowTurn = 500 * time.Millisecond
	// backlogTurn is the same for a backlog that makes progress. A client that has waited for so long counts as stalled.
	backlogTurn = 30 * time.Second
	// maxRetryDelay is the longest time between two attempts to take a turn.
	maxRetryDelay = 100 * time.Millisecond
)

// turnQueue gives a turn to one connection at a time, in the order of their first attempts.
type turnQueue struct {
	holder atomic.Pointer[Conn]
	length atomic.Int64 // of order

	mu      sync.Mutex
	since   int64 // ms; start of the turn
	order   []*turnWaiter
	waiters map[*Conn]*turnWaiter
	removed int // from order so far
}

type turnWaiter struct {
	conn        *Conn
	ticket      int
	first, last int64 // ms of its attempts; last is 0 if it needs no turn at present
}

// take reports whether c has the turn, or else how long it has waited. over decides whether a turn has ended.
func (q *turnQueue) take(c *Conn, now int64, over func(holder *Conn, age time.Duration) bool) (ok bool, waited time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	holder := q.holder.Load()
	if holder == c {
		return true, 0
	}
	w := q.waiters[c]
	if w == nil {
		if q.waiters == nil {
			q.waiters = make(map[*Conn]*turnWaiter)
		}
		w = &turnWaiter{conn: c, ticket: q.removed + len(q.order)}
		q.waiters[c], q.order = w, append(q.order, w)
	}
	if w.last == 0 {
		w.first = now
	}
	w.last = now
	q.advance(now)
	if len(q.order) == 0 || q.order[0] != w || holder != nil && !holder.gone.Load() && !over(holder, time.Duration(now-q.since)*time.Millisecond) {
		return false, time.Duration(now-w.first) * time.Millisecond
	}
	q.holder.Store(c)
	q.since, w.last = now, 0
	q.advance(now)
	return true, 0
}

// pass records that c continues without a turn. It keeps its place until it reaches the front.
func (q *turnQueue) pass(c *Conn) {
	if q.length.Load() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if w := q.waiters[c]; w != nil {
		w.last = 0
	}
}

// advance removes the connections at the front that no longer wait. The caller holds mu.
func (q *turnQueue) advance(now int64) {
	for len(q.order) > 0 && (q.order[0].conn.gone.Load() || now-q.order[0].last > overflowTurn.Milliseconds()) {
		delete(q.waiters, q.order[0].conn)
		q.order[0] = nil
		q.order = q.order[1:]
		q.removed++
	}
	q.length.Store(int64(len(q.order)))
}

// sweep drops the references that remain after a shortage.
func (q *turnQueue) sweep(now int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.advance(now)
	if holder := q.holder.Load(); holder != nil && holder.gone.Load() {
		q.holder.Store(nil)
	}
}

// retryDelay grows with the position of c, so that a long queue takes little CPU time.
func (q *turnQueue) retryDelay(c *Conn) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if w := q.waiters[c]; w != nil && w.last != 0 {
		return min(time.Duration(1+w.ticket-q.removed)*time.Millisecond, maxRetryDelay)
	}
	return maxRetryDelay / 10
}

// RetryDelay returns how long a handler that waits for the buffers of other clients should park.
func (c *Conn) RetryDelay() time.Duration { return c.srv.requestTurns.retryDelay(c) }

// MayBuffer is MayKeep for an incomplete command of the given size, which may already have its buffer.
// It also admits a command whose remaining bytes have arrived, because its client cannot stall.
func (c *Conn) MayBuffer(size, received int64) bool {
	if size <= c.inputHeld() {
		return true
	}
	ok, waited := c.mayKeep(size)
	if !ok && (size < smallRequest || waited >= arrivedWait) && c.queuedInput() == 0 && received+c.arrived() >= size {
		c.srv.requestTurns.pass(c)
		return true
	}
	return ok
}

// MayKeep reports whether the handler may keep more bytes of input. If not, it should park for RetryDelay. During an
// overflow one request grows at a time, so that it can finish and free its memory.
func (c *Conn) MayKeep(bytes int64) bool {
	ok, _ := c.mayKeep(bytes)
	return ok
}

func (c *Conn) mayKeep(bytes int64) (ok bool, waited time.Duration) {
	s := c.srv
	if c.hasBacklog() || c.queuedInput()+bytes < minHeld || !s.overflows(0) || !c.closable() {
		s.requestTurns.pass(c)
		return true, 0
	}
	now := s.nowMs()
	c.active.Store(now) // waiting is not a stall
	return s.requestTurns.take(c, now, func(holder *Conn, age time.Duration) bool {
		return holder.requestMemory() == 0 || age >= overflowTurn
	})
}

// backlogNeedsTurn reports whether the backlog of c may grow only after takeBacklogTurn. That starts before an
// overflow, so that long pipelines do not delay other requests.
func (c *Conn) backlogNeedsTurn() bool {
	if s := c.srv; (s.overBudget(s.buffers()) || s.overflows(0)) && c.closable() {
		return true
	}
	c.srv.backlogTurns.pass(c)
	return false
}

// takeBacklogTurn reports whether c has the turn, which lasts until its backlog has been served.
func (c *Conn) takeBacklogTurn() bool {
	now := c.srv.nowMs()
	ok, waited := c.srv.backlogTurns.take(c, now, func(holder *Conn, age time.Duration) bool {
		return !holder.hasBacklog() || age >= backlogTurn || now-holder.active.Load() >= abandonTime.Milliseconds()
	})
	if waited < backlogTurn {
		c.active.Store(now)
	}
	return ok
}
