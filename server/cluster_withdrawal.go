package server

import (
	"time"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/pause"
	"github.com/cachedserver/cached/server/network"
)

// busyRetry is the interval at which a withdrawn call is repeated while a slow script holds the partition.
const busyRetry = 100 * time.Millisecond

// withdrawal is a blocking call that was cancelled for a split. Unless it was served first, it is dispatched again
// afterwards, because its keys may then be in several partitions. The session's thread owns it.
type withdrawal struct {
	session clusterSession
	wait    *wait
	calls   engine.Inflight

	cancelled bool // otherwise this is the repeated call, and a null reply is its timeout
	suspended bool // the leader has answered, and the call waits to be repeated
}

// withdrawalOf returns the withdrawal of w, and creates it if necessary. It returns nil if w spans partitions.
func (s clusterSession) withdrawalOf(w *wait) *withdrawal {
	if calls, ok := w.of.answers.(engine.Inflight); ok && w.withdrawal == nil {
		w.withdrawal = &withdrawal{session: s, wait: w, calls: calls}
	}
	return w.withdrawal
}

// withdraw cancels a blocking call, and reports whether the leader has confirmed that.
func (s clusterSession) withdraw(w *wait) bool {
	x := s.withdrawalOf(w)
	if x != nil && !x.cancelled {
		x.cancelled = true
		x.calls.Abandon()
	}
	return x != nil && x.suspended
}

// suspend is called with the call's answer, and reports whether the call will be repeated instead. x may be nil.
func (x *withdrawal) suspend() bool {
	if x == nil || x.wait.givenUp {
		return false
	}
	switch args, busy := x.session.cluster.shards.Unserved(x.calls); {
	case args == nil:
		return false
	case busy: // the client would not have noticed the script if it had stayed blocked
		time.AfterFunc(busyRetry, pause.Waiter(x).Resume) // the interface avoids an initialization cycle
	case x.cancelled:
		x.session.srv.splitPause.AddUntilEnd(x)
	default:
		return false
	}
	x.suspended = true
	return true
}

// Resume implements pause.Waiter.
func (x *withdrawal) Resume() { x.session.conn.Post(x.repeat) }

func (x *withdrawal) repeat(c *network.Conn) {
	s, w := x.session, x.wait
	if s.srv.splitPause.On() { // another attempt has begun
		s.srv.splitPause.AddUntilEnd(x)
		return
	}
	if w.claimed.Swap(true) { // giveUp writes the reply
		return
	}
	s.pending.Store(nil)
	w.end()
	if w.of.calls[0].muted {
		s.settings.MuteAgain()
	}
	l := s.srv.enter(c)
	defer s.srv.leave(c, l)
	l.begin(s.session, c.Out(), s.srv.clock.Millis())
	l.openInflight(s.srv.log)
	l.evictFirst, l.call.Budget.Own.Recipient = false, recipient{s.session}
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
	} else if s.pending.Load() == nil {
		s.reservation.Release()
		c.Unpark()
	}
}
