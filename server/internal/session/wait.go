package session

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// wait is a session's only wait. The session's thread changes it, and any goroutine may read its atomic fields.
// See the Waiting section of DESIGN.md.
type wait struct {
	call    atomic.Pointer[pending] // the request that has started; nil while the session reads commands
	ticket  *admit.Ticket           // if nil, any Conn.Wake retries a request that has not started
	since   int64                   // when the session last parked or resumed, by stats.Nanotime
	current atomic.Uint32           // a waitReason

	ended    waitReason // of the last wait from which the session resumed
	shard    uint8      // index in waitMeters
	blocking bool       // the command at a barrier is a blocking command
	hungUp   bool       // the client has closed its sending side
}

func (w *wait) reason() waitReason { return waitReason(w.current.Load()) }
func (w *wait) rule() *waitRule    { return &waitRules[w.reason()] }

// name returns the name of the current reason, or "" if the session does not wait. Any goroutine may call it.
func (w *wait) name() string { return w.rule().name }

// owesReply reports whether a call is in progress that will reply without waiting for other clients.
func (w *wait) owesReply() bool { return w.reason().started() && w.reason() != forBlocked }

// set replaces the wait, and cancels the previous ticket.
func (w *wait) set(meters *waitMeters, reason waitReason, ticket *admit.Ticket, now int64) {
	if w.ticket != ticket {
		w.ticket.Cancel()
		w.ticket = ticket
	}
	previous := w.reason()
	if previous == reason {
		return
	}
	if previous != notWaiting {
		meters[w.shard][previous].End(time.Duration(now))
	}
	if reason != notWaiting {
		meters[w.shard][reason].Begin(time.Duration(now))
	}
	w.since = now
	w.current.Store(uint32(reason))
}

// park stops serving the session until resume. It replaces an earlier wait, because a request that is not admitted
// must first wait for the calls before it in its pipeline. now is a reading of stats.Nanotime.
func (s *session) park(reason waitReason, ticket *admit.Ticket, now int64) {
	s.wait.set(&s.srv.waits, reason, ticket, now)
	s.conn.Park()
}

// resume ends the session's wait, if it has one.
func (s *session) resume(now int64) {
	if s.wait.ended = s.wait.reason(); s.wait.ended == forOverload {
		s.turn.begin()
	}
	s.wait.set(&s.srv.waits, notWaiting, nil, now)
	s.conn.Unpark()
}

// wake is the wake function of the session's tickets. Any goroutine may call it.
func (s *session) wake(admit.State) { s.conn.Wake() }

// tryResume resumes a session that was woken. It returns false if the wake-up belonged to an earlier wait.
func (s *session) tryResume() bool {
	if w := &s.wait; w.reason().started() || w.ticket.Waiting() {
		s.park(w.reason(), w.ticket, w.since)
		return false
	}
	s.resume(stats.Nanotime())
	return true
}

// serveAgain schedules a call of Serve without changing the wait. A shutdown keeps the connection until then.
func (s *session) serveAgain() {
	s.park(s.wait.reason(), s.wait.ticket, s.wait.since) // Wake affects only a parked connection
	s.conn.Wake()
}

// parkFor parks the session for a fixed time.
func (s *session) parkFor(reason waitReason, d time.Duration) {
	s.park(reason, admit.NewTicket(s.wake).WithTimeout(d), stats.Nanotime())
}

// awaitBarrier parks the session with a barrier's ticket and returns errWait, unless the wait has already timed out.
func (s *session) awaitBarrier(reason waitReason, ticket *admit.Ticket, cmd *command.Command) error {
	if rule := &waitRules[reason]; ticket.State() == admit.TimedOut || rule.shutdown == timeOutNow && s.srv.isClosing() {
		ticket.Cancel()
		return rule.timeout
	}
	s.wait.blocking = cmd.Is(command.Blocking) && !s.batch.InMulti()
	s.park(reason, ticket, stats.Nanotime())
	return errWait
}

// interrupt applies an action to the session's wait, and reports whether the connection stays open.
func (s *session) interrupt(action waitAction) (keep bool) {
	switch action {
	case cancelCall:
		s.cancelBlocking(s.conn)
	case timeOutNow:
		s.wait.ticket.Cancel() // the retry reaches awaitBarrier
	case dropRequest:
		return false
	case dropIfBlocking:
		return !s.wait.blocking
	case dropIfTimedOut:
		return !s.dropTimedOut()
	case yieldPlace:
		return s.deferTurn()
	}
	return true
}

// clientPatience is longer than a failover, and shorter than the default timeouts of most client libraries.
const clientPatience = 1500 * time.Millisecond

// dropTimedOut dismisses a client that has hung up after a long wait for the cluster, and reports whether it did.
// Such a client repeats its write on a new connection, and may then send newer ones. If the first attempt kept
// waiting for a leader, it would apply twice or overwrite them.
func (s *session) dropTimedOut() bool {
	if s.srv.cluster == nil || time.Duration(stats.Nanotime()-s.wait.since) < clientPatience {
		return false
	}
	s.set(dismissed)
	return true
}

// InterruptWaits applies the shutdown rules to the current waits. awaitBarrier and suspend apply them to later ones.
func (srv *Service) InterruptWaits() {
	for _, s := range srv.sessions() {
		s.conn.Post(func(*network.Conn) { s.interrupt(s.wait.rule().shutdown) })
	}
}

// waitMeters has a meter for each reason. It is sharded by event loop, because every replicated write waits.
type waitMeters [16][waitReasons]admit.Meter

// read returns the readings of all reasons by name. Any goroutine may call it.
func (m *waitMeters) read() map[string]admit.Reading {
	now, all := time.Duration(stats.Nanotime()), make(map[string]admit.Reading, waitReasons)
	for reason := notWaiting + 1; reason < waitReasons; reason++ {
		var sum admit.Reading
		for shard := range m {
			r := m[shard][reason].Read(now)
			sum.Waiting, sum.Total, sum.Seconds = sum.Waiting+r.Waiting, sum.Total+r.Total, sum.Seconds+r.Seconds
		}
		all[waitRules[reason].name] = sum
	}
	all["delivery"] = admit.Reading{} // nothing waits for this, but INFO and the metrics keep their released fields
	return all
}

// Waits returns the statistics of all reasons for which sessions wait, by name.
func (srv *Service) Waits() map[string]admit.Reading { return srv.waits.read() }
