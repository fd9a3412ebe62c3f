package claim

import (
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

// A large copied reply outlives the reservation of its request, so it holds a turn until it has been sent.

const (
	// expectedDecay is the share by which each request lowers Claim.expected.
	expectedDecay = 8
	// blockingTurn is the length of a blocking command's turn in a cluster. Another client may have taken the data
	// in the meantime, and the command then waits at its leader.
	blockingTurn = 50 * time.Millisecond
)

// ExpectReply implements command.Claim. It takes a turn in advance for a client whose replies have been large, which
// saves a round trip.
func (c *Claim) ExpectReply() (allowance int64) {
	if c.guess > 0 { // it has its turn
		return 2 * c.guess
	}

	allowance, expected := c.pool().ReplyAllowance(), c.expected.Load()
	if 2*expected <= allowance || c.session.Blocking() {
		return allowance
	}

	// A large reply raises the expectation again, so only a client with short replies stops taking turns.
	c.expected.Store(expected - expected/expectedDecay)
	if c.tryTurn(expected) {
		return 2 * expected
	}
	return allowance
}

// RequestReplyTurn implements command.Claim.
func (c *Claim) RequestReplyTurn(bytes int64, wake func(granted bool)) {
	c.expected.Store(bytes)
	c.requestTurn(bytes, wake)
}

// ReserveReplies implements command.Claim. It does not use the claim's own reservation, because a later command of the
// pipeline may be growing that on the connection's thread.
func (c *Claim) ReserveReplies(bytes int64, deadline time.Time) (reserved int64, release func()) {
	bytes = min(bytes, reserve.Eviction.Of(c.node.Keyspace.MaxMemory()))
	r := new(reserve.Reservation).Init(c.pool())
	r.Acquire(reserve.Need{Bytes: bytes, Deadline: deadline, Expedited: true})
	return bytes, r.Release
}

// Dismissed implements command.Claim.
func (c *Claim) Dismissed() bool { return c.session.Dismissed() }

// Deliver gives the connection a turn for the replies after mark, and ends the turn of a request that is over. running
// means that a request has started and has no reply yet. keep means that one waits to start, and keeps its turn.
func (c *Claim) Deliver(out *protocol.Writer, mark int, running, keep bool) {
	var sending *reserve.ReplyTurn
	if out.Len() > reserve.ShortReply {
		sending = c.turnFor(out, mark)
	}
	if sending != nil {
		out.OnSent(sending.Release)
	} else if c.turn.Load() == nil && !c.bypassed.Load() {
		return
	}

	// A command that has begun to block gives up a guessed turn, because its wait may be long. The worker of any other
	// command may still write the guess.
	if keep || running && (!c.session.Blocking() || c.guess == 0) {
		return
	}
	c.guessedWrong = out.SizeSince(mark) <= reserve.ShortReply && (c.guess > 0 || c.guessedWrong)
	c.guess = 0
	c.bypassed.Store(false)
	c.ReleaseTurn()
}

// ReleaseTurn ends the reply turn of a request that has no reply to send.
func (c *Claim) ReleaseTurn() { c.setTurn(nil) }

// setTurn replaces the turn. t may be nil.
func (c *Claim) setTurn(t *reserve.ReplyTurn) {
	c.turn.Swap(t).Release()
	if c.closed.Load() { // Close may have seen the previous turn
		t.Release()
	}
}

// needsTurn reports whether a large reply must not be built now.
func (c *Claim) needsTurn() bool { return c.pool().RepliesFull() && c.turn.Load() == nil }

// tryTurn takes a turn unless it would have to wait.
func (c *Claim) tryTurn(bytes int64) (ok bool) {
	t := c.pool().NewReplyTurn(bytes)
	ok = t.TryTake()
	if ok {
		c.setTurn(t)
	}
	return ok
}

// requestTurn queues for a turn. It calls wake once, when the turn starts or the claim closes.
func (c *Claim) requestTurn(bytes int64, wake func(granted bool)) *admit.Ticket {
	t, blocking := c.pool().NewReplyTurn(bytes), c.session.Blocking()
	c.setTurn(t)
	ticket := t.Request(func(granted bool) {
		if blocking {
			time.AfterFunc(blockingTurn, t.Release)
		}
		wake(granted)
	})

	if c.closed.Load() { // releasing the turn had no effect before it was queued
		t.Release()
	} else if c.node.clustered() && t.Waiting() { // a waiting request is not work in flight
		c.conn.Post(func(*network.Conn) {
			if t.Waiting() {
				c.session.LeaveThrottle()
			}
		})
	}
	return ticket
}

// turnFor takes a turn for the replies after mark, or returns nil if they need none.
func (c *Claim) turnFor(out *protocol.Writer, mark int) *reserve.ReplyTurn {
	size := int64(out.CopiedSince(mark))
	if size <= reserve.ShortReply || c.node.Keyspace.MaxMemory() == 0 || size <= c.pool().ReplyAllowance() {
		return nil
	}

	c.expected.Store(size)
	t := c.pool().NewReplyTurn(size)
	if c.bypassed.Load() {
		t.MarkUnforeseen()
	}
	t.Take() // the reply exists already, so it cannot wait
	return t
}
