package session

import (
	"runtime"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/process"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/throttle"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/stats"
)

// A cluster session needs a turn to start work while the node's throttle is full. A turn covers one read from
// the socket, and lasts until those commands are answered. See the Overload section of DESIGN.md.

// Costs are in bytes of input.
const (
	commandCost = 256     // a command in the log or at another node
	workerCost  = 4 << 10 // a call that occupies a goroutine
	unreadCost  = 64 << 10
	maxTurnCost = 128 << 10 // larger requests wait for a memory reservation
	costPerCPU  = 1 << 20

	// deferAfterMs is the wait after which a client that has hung up has probably timed out. Its requests must
	// still run, because it may instead have closed only its sending side, or expect no replies.
	deferAfterMs = 500
	// deferredDivisor limits such clients to a share of maxclients, so that they cannot lock others out.
	deferredDivisor = 10
)

// turn is a session's state in the throttle. The session's thread owns it.
type turn struct {
	share       throttle.Turn
	used        int32 // bytes of input since the turn began
	active      bool  // the next commands need not wait
	holds       bool  // share may have a cost
	wasInFlight bool  // the previous request was not answered immediately
}

func (srv *Service) openThrottle() {
	most := runtime.GOMAXPROCS(0) * costPerCPU
	srv.throttle.Limit = func() int {
		if limit := srv.ks.MaxMemory(); limit > 0 {
			return int(min(reserve.InFlight.Of(limit), int64(most)))
		}
		return most
	}
	srv.throttle.Outage = srv.awaitsFailover
	srv.throttle.Idle = newIdleCheck()
	srv.throttle.Overloaded = func() {
		if node := srv.member.Node(); node != nil {
			node.NoteOverload()
		}
	}
}

// newIdleCheck returns a function that reports whether the process has used or waited for less than a third of its CPUs
// since the previous call. It returns false if that call is too old to describe the current load.
func newIdleCheck() func() bool {
	const maxAge = 200 * time.Millisecond
	var lastAt time.Time
	var last time.Duration
	return func() bool {
		used, cores := process.CPU()
		total := used + process.RunQueueWait()
		demand, age := total-last, time.Since(lastAt)
		last, lastAt = total, time.Now()
		return age < maxAge && demand >= 0 && demand.Seconds() < age.Seconds()*cores/3
	}
}

// awaitsFailover reports whether a partition has no leader that responds.
func (srv *Service) awaitsFailover() bool {
	node := srv.member.Node()
	if node == nil || node.Topology() == nil {
		return false
	}
	linked := node.Linked()
	return node.Topology().Any(func(p cluster.Partition) bool {
		return p.Leader != node.ID() && !linked[p.Leader]
	})
}

// checkTurn makes a command wait if it is likely to add work in flight. Commands without keys, such as PING,
// INFO and SCRIPT KILL, never wait. Reads do not wait while the node answers them from its own memory.
func (s *session) checkTurn(l *execContext, cmd *command.Command) error {
	addsWork := request.RunsScript(cmd) || s.srv.locals[cmd.ID()].exec || cmd.HasKeys() && (cmd.Is(command.Write) || s.turn.wasInFlight)
	if addsWork && s.awaitsTurn(l) {
		return errWait
	}
	return nil
}

// awaitsTurnToRead reports whether the rest of an incomplete command has to stay in the socket.
// used is the input that the current call of Serve has consumed.
func (s *session) awaitsTurnToRead(l *execContext, used int) bool {
	if int(s.turn.used)+used > network.ThrottledRead {
		s.turn.active = false
	}
	return s.srv.throttle.Full() && s.conn.Unread() && s.awaitsTurn(l)
}

// awaitsTurn parks the session in the throttle's queue, unless it continues work that it has begun.
func (s *session) awaitsTurn(l *execContext) bool {
	t := &s.turn
	if t.active || l.begun != nil || l.pipeline != nil || s.claim.Held() || s.long.Load() != nil || s.followsRefusal() {
		return false
	}
	cost := workerCost
	if s.conn.Unread() {
		cost = unreadCost
	}
	t.holds = true
	s.park(forOverload, s.srv.throttle.Wait(&t.share, cost, s.conn.Wake), stats.Nanotime())
	return true
}

// begin starts the turn that the session has waited for.
func (t *turn) begin() { t.used, t.active = 0, true }

// deferTurn lets connected clients overtake a queued session whose client has hung up.
// It returns false if too many such sessions wait.
func (s *session) deferTurn() bool {
	return time.Duration(stats.Nanotime()-s.wait.since).Milliseconds() < deferAfterMs ||
		s.srv.throttle.Defer(&s.turn.share, int(s.srv.config.Int("maxclients"))/deferredDivisor+1)
}

// chargeTurn counts the work that Serve has left in flight, after it has used a part of size bytes.
func (s *session) chargeTurn(used, size int) {
	t, cost := &s.turn, 0
	if s.wait.reason() == forOverload {
		return
	}
	if p := s.wait.call.Load(); p != nil && !p.blocks() {
		cost = p.cost
	}
	if !t.active {
		t.used = 0
	}
	t.used = int32(min(int(t.used)+used, maxTurnCost))
	if used > 0 {
		t.wasInFlight = cost > 0
	}
	peeked := t.used <= network.ThrottledRead && s.conn.Unread()
	admitted := t.active || cost > 0 && !s.srv.throttle.Full()
	t.active = admitted && (peeked || used < size && t.used < maxTurnCost)
	if cost == 0 {
		s.releaseTurn()
		return
	}
	if t.active && peeked && size == network.ThrottledRead {
		size = unreadCost
	}
	t.holds = true
	s.srv.throttle.Hold(&t.share, min(cost+size, maxTurnCost))
}

func (s *session) releaseTurn() {
	if s.turn.holds {
		s.turn.holds = false
		s.srv.throttle.Hold(&s.turn.share, 0)
	}
}

// Throttled reports whether sessions need a turn to start work.
func (srv *Service) Throttled() bool { return srv.throttle.Full() }

// Turns returns the statistics of the throttle.
func (srv *Service) Turns() throttle.Stats { return srv.throttle.Stats() }
