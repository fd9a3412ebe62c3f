package reserve

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/internal/admit"
)

// A reply outlives the reservation of its request, so it has a turn of its own, which lasts until the reply
// has been sent. Such a turn charges nothing, because the buffer's owner does.

const (
	// ShortReply is the size up to which a reply needs no turn.
	ShortReply = 32 * kib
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
	admit.Lane[*ReplyTurn]
	built   int64       // bytes of the turns whose replies exist
	drained admit.Queue // see AwaitSent
}

// ReplyTurn is the right to keep a copied reply in memory.
type ReplyTurn struct {
	pool    *Pool
	lane    *replyLane
	bytes   int64
	built   int64         // its share of replyLane.built
	expired int64         // its share of replyLanes.expired
	ticket  *admit.Ticket // nil unless it was requested
}

func (q *replyLanes) init() {
	for i := range q.lanes {
		l := &q.lanes[i]
		l.Init(admit.Reply, &q.mu, func(bytes int64) bool { return l.HasRoom(bytes, q.capacity) }, (*ReplyTurn).expire)
		l.drained = admit.Queue{Lock: &q.mu, Fits: func(int64) bool { return l.built < q.capacity }}
	}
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

// forget records that t has ended, and how many bytes of its reply remain unsent.
func (q *replyLanes) forget(t *ReplyTurn, unsent int64) {
	q.latest.CompareAndSwap(t, nil)
	q.unforeseen.CompareAndSwap(t, nil)
	t.lane.built, t.built = t.lane.built-t.built, 0
	q.expired, t.expired = q.expired-t.expired+unsent, unsent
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
	t.update(func() { t.lane.drained.Add(0, func(admit.State) { close(sent) }) })
	<-sent
}

// MarkUnforeseen records that the reply has bypassed a full lane. Take must follow.
func (t *ReplyTurn) MarkUnforeseen() { t.pool.replies.unforeseen.Store(t) }

// TryTake starts the turn unless it would have to wait.
func (t *ReplyTurn) TryTake() (ok bool) {
	t.update(func() {
		if ok = t.lane.Fits(t.bytes) && t.lane.Len() == 0; ok {
			t.start()
		}
	})
	return ok
}

// Request queues the turn. It calls wake once, when the turn starts or is released. wake must not block or
// use a turn.
func (t *ReplyTurn) Request(wake func(granted bool)) (ticket *admit.Ticket) {
	t.update(func() {
		ticket = t.lane.Add(t.bytes, func(s admit.State) {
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
		t.lane.Cancel(t.ticket)
		t.lane.End(t)
		t.pool.replies.forget(t, 0)
	})
}

func (t *ReplyTurn) start() {
	t.lane.Resource = admit.Reply
	if q := &t.pool.replies; q.expired > q.capacity {
		t.lane.Resource = admit.StalledReply
	}
	t.lane.Start(t, t.bytes)
}

// expire is called by the lane, with the queue locked.
func (t *ReplyTurn) expire() { t.pool.changeReplies(func() { t.pool.replies.forget(t, t.bytes) }) }

// update is changeReplies with the queue locked. t may be nil.
func (t *ReplyTurn) update(change func()) {
	if t != nil {
		t.pool.replies.mu.Lock()
		defer t.pool.replies.mu.Unlock()
		t.pool.changeReplies(change)
	}
}

// changeReplies calls change with the current capacity, and then starts the waiting turns that fit.
func (p *Pool) changeReplies(change func()) {
	q, full := &p.replies, false
	q.capacity = p.replyCapacity()
	change()

	for i := range q.lanes {
		l := &q.lanes[i]
		l.drained.Dispatch()
		l.Dispatch()
		full = full || !l.Fits(ShortReply)
	}
	if full != q.full.Load() { // every command reads it
		q.full.Store(full)
	}
}
