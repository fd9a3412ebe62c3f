package session

import (
	"time"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// busyRetry is the interval at which a withdrawn call is repeated while a slow script holds the partition.
const busyRetry = 100 * time.Millisecond

// withdrawal is a blocking call that was cancelled for a split. Unless it was served first, it is dispatched again
// afterwards, because its keys may then be in several partitions. The session's thread owns it.
type withdrawal struct {
	session  clusterSession
	blocking *blockingCall
	calls    engine.Inflight

	cancelled bool // otherwise this is the repeated call, and a null reply is its timeout
	suspended bool // the leader has answered, and the call waits to be repeated
}

// withdrawalOf returns the withdrawal of w, and creates it if necessary. It returns nil if w spans partitions.
func (s clusterSession) withdrawalOf(w *blockingCall) *withdrawal {
	if calls, ok := w.of.answers.(engine.Inflight); ok && w.withdrawal == nil {
		w.withdrawal = &withdrawal{session: s, blocking: w, calls: calls}
	}
	return w.withdrawal
}

// withdraw cancels a blocking call, and reports whether the leader has confirmed that.
func (s clusterSession) withdraw(w *blockingCall) bool {
	x := s.withdrawalOf(w)
	if x != nil && !x.cancelled {
		x.cancelled = true
		x.calls.Abandon()
	}
	return x != nil && x.suspended
}

// suspend is called with the call's answer, and reports whether the call will be repeated instead. x may be nil.
func (x *withdrawal) suspend() bool {
	if x == nil || x.blocking.givenUp {
		return false
	}
	switch args, busy := x.session.cluster.shards.Unserved(x.calls); {
	case args == nil:
		return false
	case busy: // the client would not have noticed the script if it had stayed blocked
		x.repeatAfter(admit.NewTicket(x.wake).WithTimeout(busyRetry))
	case x.cancelled:
		x.repeatAfter(x.session.srv.splitPause.WaitUntilOpen(x.wake))
	default:
		return false
	}
	x.suspended = true
	return true
}

// repeatAfter gives the session's wait a ticket, so that the end of the wait also cancels the repetition.
func (x *withdrawal) repeatAfter(ticket *admit.Ticket) {
	x.session.park(forBlocked, ticket, stats.Nanotime())
}

func (x *withdrawal) wake(state admit.State) {
	if state != admit.Cancelled {
		x.session.conn.Post(x.repeat)
	}
}

func (x *withdrawal) repeat(c *network.Conn) {
	s, w := x.session, x.blocking
	if s.blockedIn() != w {
		return
	}
	if s.srv.splitPause.Closed() { // another attempt has begun
		x.repeatAfter(s.srv.splitPause.WaitUntilOpen(x.wake))
		return
	}
	if w.claimed.Swap(true) { // giveUp writes the reply
		return
	}
	s.wait.call.Store(nil)
	s.resume(stats.Nanotime())
	w.end()
	if w.of.calls[0].muted {
		s.settings.MuteAgain()
	}
	l := s.srv.enter(c)
	defer s.srv.leave(c, l)
	l.begin(s.session, c.Out(), s.srv.clock.Millis())
	l.openInflight(s.srv.log)
	l.evictFirst, l.call.Budget.Own.Claim = false, &s.claim
	if args, _ := s.cluster.shards.Unserved(x.calls); s.spans(w.cmd, args) { // the pause counts towards the timeout
		s.runOnWorker(l, w.cmd, args)
	} else {
		s.execute(l, w.cmd, args)
	}
	s.endRun(l)
	s.submit(l)
	if c.Loop() >= len(s.srv.loops) { // an event loop flushes once for all its sessions
		s.cluster.flush()
	}
	if next := s.blockedIn(); next != nil {
		s.withdrawalOf(next)
	} else if s.wait.call.Load() == nil {
		s.claim.Finish()
	}
}
