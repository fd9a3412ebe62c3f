package session

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

// A large copied reply holds a turn until it has been sent. See the Replies section of MEMORY.md.

// replyState is a session's state in the queue of replies. The fields that are not atomic belong to its
// current request.
type replyState struct {
	turn     atomic.Pointer[reserve.ReplyTurn] // of the reply that is being built
	expected atomic.Int64                      // size of its recent large replies
	closed   atomic.Bool
	bypassed atomic.Bool // its request has started without a turn while a lane was full

	guess        int64 // size of the turn if it was taken for a guess, or 0
	guessedWrong bool  // a guess was followed by a short reply, and by no large reply since
}

// expectedDecay is the share by which each request lowers replyState.expected.
const expectedDecay = 8

// blockingTurn is the length of a blocking command's turn in a cluster. Another client may have taken the data
// in the meantime, and the command then waits at its leader.
const blockingTurn = 50 * time.Millisecond

// setTurn replaces the turn. t may be nil.
func (r *replyState) setTurn(t *reserve.ReplyTurn) {
	if r.turn.Swap(t).Release(); r.closed.Load() {
		t.Release()
	}
}

// close releases the turn, and any turn that a worker takes later.
func (r *replyState) close() {
	r.closed.Store(true)
	r.turn.Load().Release()
}

// recipient is a session as a command.Recipient.
type recipient struct{ *session }

// ExpectReply takes a turn in advance for a client whose replies have been large, which saves a round trip.
func (s recipient) ExpectReply() (allowance int64) {
	if s.reply.guess > 0 { // it has its turn
		return 2 * s.reply.guess
	}
	pool, expected := s.srv.ks.Reservations(), s.reply.expected.Load()
	if allowance = pool.ReplyAllowance(); 2*expected <= allowance || s.blockedIn() != nil {
		return allowance
	}
	s.reply.expected.Store(expected - expected/expectedDecay)
	if s.tryReplyTurn(expected) {
		return 2 * expected
	}
	return allowance
}

func (s recipient) RequestReplyTurn(bytes int64, wake func(granted bool)) {
	s.reply.expected.Store(bytes)
	s.requestReplyTurn(bytes, wake)
}

// Dismissed implements command.Recipient.
func (s recipient) Dismissed() bool { return s.is(dismissed) }

func (s *session) tryReplyTurn(bytes int64) (ok bool) {
	t := s.srv.ks.Reservations().NewReplyTurn(bytes)
	if ok = t.TryTake(); ok {
		s.reply.setTurn(t)
	}
	return ok
}

func (s *session) requestReplyTurn(bytes int64, wake func(granted bool)) *admit.Ticket {
	t := s.srv.ks.Reservations().NewReplyTurn(bytes)
	s.reply.setTurn(t)
	if granted := wake; s.blockedIn() != nil {
		wake = func(ok bool) {
			time.AfterFunc(blockingTurn, t.Release)
			granted(ok)
		}
	}
	ticket := t.Request(wake)
	if s.reply.closed.Load() {
		t.Release()
	} else if !s.srv.runsInline && t.Waiting() { // a waiting request is not work in flight
		s.conn.Post(func(*network.Conn) {
			if t.Waiting() {
				s.releaseTurn()
			}
		})
	}
	return ticket
}

// needsReplyTurn reports whether a large reply must not be built now.
func (s *session) needsReplyTurn() bool {
	return s.srv.ks.Reservations().RepliesFull() && s.reply.turn.Load() == nil
}

// limitReply sets the allowance of a call that runs immediately.
func (s *session) limitReply(a *command.Attempt) {
	if a.Allowance = 0; s.needsReplyTurn() && a.Recipient != nil {
		a.Allowance = reserve.ShortReply
	}
}

// turnFor takes a turn for the replies after mark, or returns nil if they need none.
func (s *session) turnFor(out *protocol.Writer, mark int) *reserve.ReplyTurn {
	size := int64(out.CopiedSince(mark))
	if size <= reserve.ShortReply || s.srv.ks.MaxMemory() == 0 || size <= s.srv.ks.Reservations().ReplyAllowance() {
		return nil
	}
	s.reply.expected.Store(size)
	t := s.srv.ks.Reservations().NewReplyTurn(size)
	if s.reply.bypassed.Load() {
		t.MarkUnforeseen()
	}
	t.Take()
	return t
}

// countReply counts a worker's reply before it reaches the connection.
func (w *workerCall) countReply() {
	if t := w.session.turnFor(&w.out, 0); t != nil {
		w.session.reply.setTurn(t)
	}
}

// handOverReplies gives the connection a turn for the replies after mark, and ends the turn of an answered request.
func (s *session) handOverReplies(out *protocol.Writer, mark int) {
	var sending *reserve.ReplyTurn
	if out.Len() > reserve.ShortReply {
		if sending = s.turnFor(out, mark); sending != nil {
			out.OnSent(sending.Release)
		}
	}
	r := &s.reply
	if sending == nil && r.turn.Load() == nil && !r.bypassed.Load() {
		return
	}
	over := s.wait.call.Load() == nil || s.blockedIn() != nil && r.guess > 0
	if over && !s.wait.rule().keepsReplyTurn {
		r.bypassed.Store(false)
		r.guess, r.guessedWrong = 0, out.SizeSince(mark) <= reserve.ShortReply && (r.guess > 0 || r.guessedWrong)
		r.setTurn(nil)
	}
}

// performInTurn is perform for a command that may have to wait for a reply turn.
func (w *workerCall) performInTurn() {
	defer w.countReply()
	if w.deferred == 0 {
		w.perform()
	}
	s, c := w.session, &w.exec.call
	if w.deferred == 0 || !c.Budget.Own.AwaitReplyTurn(w.deferred) {
		return
	}
	if w.deferred = 0; w.script != nil {
		w.script.from, w.script.locks = nil, s.srv.scripts.Reserve(scriptClient{s}, c.Cmd, c.Args)
	}
	c.Now = s.srv.clock.Millis()
	w.perform()
}
