package reserve

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
)

// A reply outlives the reservation of its request, so it has a turn of its own, which lasts until the reply
// has been sent. Such a turn charges nothing, because the buffer's owner does.

const (
	// ShortReply is the size up to which a reply needs no turn.
	ShortReply = 32 * kib
	// replyTurn is how long a client that does not read can hold up others. stalledTurn replaces it while
	// expired turns exceed the capacity of a lane, because each expiry lets another reply displace keys.
	replyTurn   = time.Second
	stalledTurn = 3 * time.Second
	// burstClients is the number of replies without a turn that must fit into the spare memory.
	burstClients = 1024
)

// replyLanes has three lanes by size, so that a stalled reply does not delay much smaller ones.
// Each admits replies in arrival order until it is full.
type replyLanes struct {
	full       atomic.Bool               // a lane is full
	latest     atomic.Pointer[ReplyTurn] // see LatestReply
	unforeseen atomic.Pointer[ReplyTurn] // see UnforeseenReply
	peerRoom   atomic.Int64              // see SetPeerRoom

	mu       sync.Mutex // guards the fields below, and all turns
	lanes    [3]replyLane
	capacity int64 // of each lane, as of the last update
	expired  int64 // bytes of unsent replies whose turn has ended
}

type replyLane struct {
	bytes   int64
	built   int64 // the part of bytes whose replies exist
	waiting admit.Queue
	drained []chan struct{} // see AwaitSent
}

// ReplyTurn is the right to keep a copied reply in memory.
type ReplyTurn struct {
	pool    *Pool
	lane    *replyLane
	bytes   int64
	built   int64         // its share of replyLane.built
	counter *int64        // where bytes are counted; nil before and after the turn
	ticket  *admit.Ticket // nil unless it was requested
	expiry  *time.Timer
}

// RepliesFull reports whether a reply above ShortReply may have to wait for a turn.
func (p *Pool) RepliesFull() bool { return p.replies.full.Load() }

// ReplyAllowance returns the size up to which a reply may be requested from another node without a turn.
func (p *Pool) ReplyAllowance() int64 { return max(ShortReply, p.replySpare()/burstClients) }

// UnforeseenReply returns the size of the latest reply that has bypassed a full lane, or 0 if its turn has ended.
func (p *Pool) UnforeseenReply() int64 { return p.replies.unforeseen.Load().size() }

// LatestReply returns the size of the latest large reply that was built, or 0 if its turn has ended.
func (p *Pool) LatestReply() int64 { return p.replies.latest.Load().size() }

func (t *ReplyTurn) size() int64 {
	if t == nil {
		return 0
	}
	return t.bytes
}

func (q *replyLanes) forget(t *ReplyTurn) {
	q.latest.CompareAndSwap(t, nil)
	q.unforeseen.CompareAndSwap(t, nil)
	t.lane.built, t.built = t.lane.built-t.built, 0
}

// SetPeerRoom sets the free memory of the fullest other node, which may have to build the replies for this one.
func (p *Pool) SetPeerRoom(bytes int64) { p.replies.peerRoom.Store(bytes) }

func (p *Pool) replySpare() int64 { return min(p.spare(), p.replies.peerRoom.Load()) }

func (p *Pool) replyCapacity() int64 {
	return max(ReplyLane.Of(p.limit.MaxMemory()), p.replySpare()/spareDivisor)
}

// NewReplyTurn returns a turn for a reply of the given size. Call one of Take, TryTake and Request on it.
func (p *Pool) NewReplyTurn(bytes int64) *ReplyTurn {
	var i int
	switch capacity := ReplyLane.Of(p.limit.MaxMemory()); {
	case bytes > capacity/4:
		i = 2
	case bytes > max(capacity/32, 2*ShortReply):
		i = 1
	}
	return &ReplyTurn{pool: p, lane: &p.replies.lanes[i], bytes: bytes}
}

// Take starts the turn even if its lane is full, because the reply exists already.
func (t *ReplyTurn) Take() {
	t.pool.replies.latest.Store(t)
	t.update(func() {
		t.lane.built, t.built = t.lane.built+t.bytes, t.bytes
		t.start()
	})
}

// AwaitSent waits while unsent replies fill the lane for replies of the given size. Unlike a request for a turn, it
// never waits for a request that has not run yet.
func (p *Pool) AwaitSent(bytes int64) {
	t, sent := p.NewReplyTurn(bytes), make(chan struct{})
	t.update(func() { t.lane.drained = append(t.lane.drained, sent) })
	<-sent
}

// MarkUnforeseen records that the reply has bypassed a full lane. Take must follow.
func (t *ReplyTurn) MarkUnforeseen() { t.pool.replies.unforeseen.Store(t) }

// TryTake starts the turn unless it would have to wait.
func (t *ReplyTurn) TryTake() (ok bool) {
	t.update(func() {
		if ok = t.lane.bytes < t.pool.replies.capacity && t.lane.waiting.Len() == 0; ok {
			t.start()
		}
	})
	return ok
}

// Request queues the turn. It calls wake once, when the turn starts or is released. wake must not block or
// use a turn.
func (t *ReplyTurn) Request(wake func(granted bool)) (ticket *admit.Ticket) {
	t.update(func() {
		if q, l := &t.pool.replies, t.lane; l.waiting.Lock == nil {
			l.waiting.Lock, l.waiting.Fits = &q.mu, func(int64) bool { return l.bytes < q.capacity }
		}
		ticket = t.lane.waiting.Add(t.bytes, func(s admit.State) {
			if s == admit.Granted {
				t.start()
			}
			wake(s == admit.Granted)
		})
		t.ticket = ticket
	})
	return ticket
}

// Waiting reports whether the turn is queued. t may be nil.
func (t *ReplyTurn) Waiting() (waiting bool) {
	t.update(func() { waiting = t.ticket.Waiting() })
	return waiting
}

// Release ends the turn or its wait. t may be nil or released already.
func (t *ReplyTurn) Release() {
	t.update(func() {
		if t.ticket.Waiting() {
			t.lane.waiting.Cancel(t.ticket)
		} else if t.counter != nil {
			t.expiry.Stop()
			t.pool.replies.forget(t)
			*t.counter -= t.bytes
			t.counter = nil
		}
	})
}

func (t *ReplyTurn) start() {
	length := replyTurn
	if q := &t.pool.replies; q.expired > q.capacity {
		length = stalledTurn
	}
	t.lane.bytes += t.bytes
	t.counter, t.expiry = &t.lane.bytes, time.AfterFunc(length, t.expire)
}

func (t *ReplyTurn) expire() {
	t.update(func() {
		if t.counter != nil {
			t.pool.replies.forget(t)
			t.lane.bytes -= t.bytes
			t.counter = &t.pool.replies.expired
			*t.counter += t.bytes
		}
	})
}

// update calls change with the queue locked, and then starts the waiting turns that fit.
func (t *ReplyTurn) update(change func()) {
	if t == nil {
		return
	}
	q, capacity, full := &t.pool.replies, t.pool.replyCapacity(), false
	q.mu.Lock()
	defer q.mu.Unlock()
	q.capacity = capacity
	change()
	for i := range q.lanes {
		l := &q.lanes[i]
		if l.built < capacity {
			for _, sent := range l.drained {
				close(sent)
			}
			l.drained = nil
		}
		l.waiting.Dispatch()
		full = full || l.bytes >= capacity
	}
	if full != q.full.Load() { // every command reads it
		q.full.Store(full)
	}
}
