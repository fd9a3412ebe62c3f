package session

import (
	"bytes"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/stats"
)

// blockingCall is the state of a blocking command in flight. It may end unserved, by its
// timeout, CLIENT UNBLOCK, the loss of rights, or since the node became a replica.
//
// On a node that is alone the engine's waiter decides whether a write serves the call or something
// else ends it first, and the alarm is here. In a cluster both are at the leader of the keys'
// partition, which is asked to end the call; it answers as it would after the timeout, or the call
// was served before.
type blockingCall struct {
	of     *inflight
	cmd    *command.Command
	args   [][]byte
	waiter *engine.Waiter // nil: the call waits in a cluster
	began  time.Time
	at     int64                      // ms since the epoch when it began; of one with a waiter
	alarm  atomic.Pointer[time.Timer] // the timeout, if any; in a cluster, only that of a cancellation
	err    protocol.Error             // instead of the reply of a wait that found nothing

	claimed atomic.Bool  // in a cluster: it was given up, or replaced after a withdrawal
	outcome atomic.Int32 // finished or abandoned, as in workerCall.end

	// These belong to the session's thread.
	givenUp    bool        // in a cluster
	withdrawal *withdrawal // nil unless a split has interrupted the wait
}

// blockedCount counts the sessions that wait.
type blockedCount struct {
	n     atomic.Int64
	timed atomic.Int64 // with an alarm

	alarms host.Tasks // the running alarms, which use the keyspace

	transactions atomic.Int64 // started so far by blocking commands with keys in several partitions

	popped    atomic.Bool // a client has sent a blocking pop
	returning undoQueues  // the elements that are being put back
	logClosed atomic.Bool // it is too late to put elements back
}

// await suspends the session until its blocking call, which has just found nothing on this node,
// is served or given up.
func (s *session) await(l *execContext) {
	waiter := l.call.Ticket.(*engine.Waiter)
	l.call.Ticket = nil
	f := s.newBlocking(l.call.Cmd, waiter.Call().Args)
	f.answers = waiter
	f.calls = append(f.calls, inflightCall{cmd: l.call.Cmd, muted: s.mutes(l.call.Cmd)})
	w := f.blocking
	w.waiter, w.at = waiter, l.call.Now
	waiter.Attach(f.completed) // before anybody can cancel, or it would be completed twice
	f.suspend()
	s.last.Store(w.cmd)
	if waiter.Till() != 0 {
		s.srv.blocked.timed.Add(1)
	}
	waiter.OnAgain(w.arm)
	w.arm(waiter.Again())
	if w.cmd.Is(command.Write) && s.srv.master.ReadOnly() { // since a moment ago
		w.giveUp(errNowReplica)
	}
}

// newBlocking makes a blocking call in flight.
func (s *session) newBlocking(cmd *command.Command, args [][]byte) *inflight {
	f := newInflight()
	f.session = s
	f.blocking = &blockingCall{of: f, cmd: cmd, args: args, began: time.Now()}
	f.completed = f.blocking.completed
	return f
}

// completed passes the answer to the session, unless that has closed. Any goroutine may call it.
func (w *blockingCall) completed() {
	if w.outcome.Swap(finished) == abandoned {
		go w.discard() // the caller may still use the answer
		return
	}
	w.of.session.conn.Post(w.of.finished)
}

// discard puts back the elements that an answered call has popped for a closed session.
func (w *blockingCall) discard() {
	if request.IsBlockingPop(w.cmd) {
		var out protocol.Writer
		p := w.pop()
		w.of.answers.Complete(&out, func(int, *protocol.Writer, int) {})
		w.of.session.putBack(p, out.Drain())
	}
}

// arm sets the alarm for what comes first: the end of the wait, or that what it waits
// for ends.
func (w *blockingCall) arm(again int64) {
	till := w.waiter.Till()
	if till == 0 && again == 0 {
		return
	}
	left := till - w.now()
	if soon := again - w.of.session.srv.clock.Millis(); again != 0 && (till == 0 || soon < left) {
		left = soon
	}
	left = max(left, 1)
	if old := w.alarm.Swap(time.AfterFunc(time.Duration(left)*time.Millisecond, w.ring)); old != nil {
		old.Stop()
	}
}

// now is the time by the clock that the call began with.
func (w *blockingCall) now() int64 { return w.at + time.Since(w.began).Milliseconds() }

// ring is what the alarm does. It may come when the wait is over, and even after the node has closed.
func (w *blockingCall) ring() {
	srv := w.of.session.srv
	srv.blocked.alarms.Run(func() {
		if till := w.waiter.Till(); till != 0 && till <= w.now() {
			w.giveUp("")
		} else if !srv.engine.RunAgain(w.waiter, srv.clock.Millis()) {
			w.arm(w.waiter.Again())
		}
	})
}

// giveUp ends the wait with the reply of one that found nothing, or with an error. False: it had
// ended before. Any goroutine may call it.
func (w *blockingCall) giveUp(err protocol.Error) bool {
	if w.waiter == nil {
		return w.giveUpInCluster(err)
	}
	if !w.waiter.Cancel() {
		return false
	}
	w.err = err
	w.of.completed()
	return true
}

func (w *blockingCall) giveUpInCluster(err protocol.Error) bool {
	if w.claimed.Swap(true) {
		return false
	}
	s := w.of.session
	s.conn.Post(func(c *network.Conn) {
		if s.blockedIn() != w {
			return
		}
		if w.err, w.givenUp = err, true; w.withdrawal != nil && w.withdrawal.suspended {
			w.of.finish(c)
		} else {
			w.of.answers.Abandon()
		}
	})
	return true
}

// settle puts the reason in the place of the reply, if the wait ended unserved for one.
func (w *blockingCall) settle(out *protocol.Writer, mark int) (served bool) {
	var nothing protocol.Writer
	nothing.SetProto(out.Proto())
	nothing.NullArray()
	null, _ := nothing.Bytes()
	if reply, ok := out.Since(mark); !ok || !bytes.Equal(reply, null) {
		return true
	}
	if w.err != "" {
		out.Truncate(mark)
	}
	if w.err == errCancelled {
		w.of.session.conn.CloseAfterFlush()
	} else if w.err != "" {
		out.Error(w.err)
	}
	return false
}

// end takes the wait off the node's list, on the session's thread.
func (w *blockingCall) end() {
	s := w.of.session
	if t := w.alarm.Load(); t != nil {
		t.Stop()
	}
	if w.waiter != nil && w.waiter.Till() != 0 {
		s.srv.blocked.timed.Add(-1)
	}
	s.srv.blocked.n.Add(-1)
}

// account enters a blocking call in the figures, with the time that it waited, as Redis does.
func (w *blockingCall) account(f *inflight, served, failed bool) {
	s := f.session
	ns, outcome := int64(time.Since(w.began)), request.OutcomeOf(failed)
	if failed && w.err.Code() == auth.CodeNoPermission {
		ns, outcome = 0, stats.Rejected
	}
	f.shard.Record(request.FigureOf(w.cmd), ns, outcome)
	if served { // waiting is no work: what the command took is next to nothing
		s.noteSlowCall(w.cmd, w.args, s.srv.clock.Millis(), 0)
	}
	if served && w.waiter != nil {
		s.srv.borrowed.Add(int64(w.waiter.Call().Changes))
	}
}

// unblockAll ends all waits, since the node begins to follow a master: what they would take
// is the master's.
func (srv *Service) unblockAll() {
	for _, s := range srv.sessions() {
		if w := s.blockedIn(); w != nil {
			w.giveUp(errNowReplica)
		}
	}
}
