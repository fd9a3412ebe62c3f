package session

import (
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// pending is what a session has begun and not answered yet: calls in flight (inflight.go), one of
// which may block (blocking.go), or a command on a worker (workercall.go). A session has one at a
// time, and reads no command until that is over.
//
// The session's thread owns it: it alone changes wait.call and writes the reply. Whoever
// completes the call, on any goroutine, posts finish to that thread. What else may end it:
//
//	the connection fails       its session closes and abandons the call: nobody gets the reply
//	a shutdown, a half-close   cancel a wait, and the session waits for the answer (blocking_cancel.go)
//	a leader is lost           the log asks the next one, or answers that the outcome is unknown
//	a timeout, CLIENT UNBLOCK  end a wait, as do REPLICAOF and the loss of rights (blockingCall.giveUp)
type pending struct {
	session  *session
	work     pendingWork
	blocking *blockingCall // of a blocking command; nil: nobody ends it early
	cost     int           // in the throttle; 0 if the call only waits
}

// pendingWork is where the call runs.
type pendingWork interface {
	// reply writes what came of it, on the session's thread.
	reply(c *network.Conn)

	// abandon tells that nobody waits for that any more.
	abandon()
}

// finish has the replies take their place behind those before them, and the rest of the pipeline
// go on, unless the call has only moved: from a worker to those that block.
func (p *pending) finish(c *network.Conn) {
	if p.blocking != nil && p.blocking.withdrawal.suspend() {
		return
	}
	s := p.session
	s.wait.call.Store(nil)
	s.resume(stats.Nanotime())
	s.claim.Finish()
	if p.blocking != nil {
		p.blocking.end()
	}
	mark := c.Out().Mark()
	p.work.reply(c)
	s.reportRemovals()
	s.checkIsolatedReply(mark)
	s.claim.Deliver(c.Out(), mark, s.wait.call.Load() != nil, s.wait.rule().keepsReplyTurn)
	if !s.turn.active || s.wait.call.Load() != nil { // otherwise Serve continues the turn
		s.releaseTurn()
	}
	if s.wait.call.Load() == nil {
		s.acknowledgeWrites()
	}
	if c.Out().SizeSince(mark) == 0 && s.srv.isClosing() { // without a reply to send, the connection would look idle
		s.serveAgain()
	}
}

// closeAt drops the replies from mark on, and closes the connection after the earlier ones.
func (s *session) closeAt(mark int) {
	s.conn.Out().Truncate(mark)
	s.conn.CloseAfterFlush()
}

// blocks tells whether the call is of a command that waits for something to take.
func (p *pending) blocks() bool {
	w, worker := p.work.(*workerCall)
	return p.blocking != nil || worker && w.blocks
}

// abandon is called when the session closes.
func (p *pending) abandon() {
	s := p.session
	if s.conn.Killed() && !s.wait.hungUp {
		s.set(dismissed)
	}

	p.work.abandon()
	if p.blocking != nil {
		p.blocking.end()
	}
}

// blockedIn is the blocking command that the session waits in; nil: none. Any goroutine may ask.
func (s *session) blockedIn() *blockingCall {
	if p := s.wait.call.Load(); p != nil {
		return p.blocking
	}
	return nil
}

// onWorker tells whether the session's command runs on a worker, which may wait.
func (s *session) onWorker() bool { return s.wait.call.Load().worker() != nil }

// worker returns the call that a worker runs, or nil. p may be nil.
func (p *pending) worker() *workerCall {
	if p == nil {
		return nil
	}
	w, _ := p.work.(*workerCall)
	return w
}
