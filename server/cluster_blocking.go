package server

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/multikey"
)

// spanningWait is a blocking call with keys in several partitions that has found nothing. It waits for
// signals, and runs again as a transaction when one comes, until it is served, its time is over, or
// nobody wants its answer. Between two runs it holds no goroutine.
type spanningWait struct {
	session *session
	cmd     *command.Command
	args    [][]byte
	db      int
	wait    multikey.Wait
	signals []*signal // one a key, from begin on
	done    func()    // has the session take the reply
	claims  time.Duration

	mu    sync.Mutex
	phase waitPhase       // guarded by mu
	ended bool            // guarded by mu; it is not to run again
	gone  bool            // guarded by mu; the client has left
	taken bool            // guarded by mu; it has the reply
	alarm *time.Timer     // guarded by mu
	again *time.Timer     // guarded by mu; nil: only signals make it run
	out   protocol.Writer // of the run under way, or the last
}

// waitPhase is what a spanningWait does.
type waitPhase uint8

const (
	waitIdle waitPhase = iota // a signal or the end makes it go on
	waitRuns
	waitOver
)

func (s *session) newSpanningWait(c *engine.Call, w multikey.Wait) *spanningWait {
	return &spanningWait{session: s, cmd: c.Cmd, args: c.Args, db: c.DB.Index(), wait: w}
}

// awaitSignals suspends the session until its blocking call is served or given up.
func (s *session) awaitSignals(w *spanningWait) {
	f := s.newBlocking(w.cmd, w.args)
	f.answers, w.done = w, f.completed
	f.calls = append(f.calls, inflightCall{cmd: w.cmd, muted: s.mutes(w.cmd)})
	s.suspend(&f.pending)
	s.last.Store(w.cmd)
	w.begin()
}

func (w *spanningWait) begin() {
	w.mu.Lock() // a signal that others wait for, too, may come at once
	for _, args := range w.wait.Signals {
		w.signals = append(w.signals, w.session.srv.signals.add(w, args))
	}
	if w.wait.Till != 0 {
		left := max(w.wait.Till-w.session.srv.clock.Millis(), 0)
		w.alarm = time.AfterFunc(time.Duration(left)*time.Millisecond, w.Abandon)
	}
	if w.claims = claimAfter(w.args); w.claims > 0 {
		w.again = time.AfterFunc(w.claims, func() { w.try() })
	}
	w.mu.Unlock()
	w.session.srv.signals.listen(w.signals)
}

// claimAfter is how old entries must be that XREADGROUP claims; 0: it claims none. They grow old
// without a signal, so the call looks for them as often.
func claimAfter(args [][]byte) time.Duration {
	for i := range args[:len(args)-1] {
		if argv.Is(args[i], "CLAIM") {
			ms, _ := protocol.ParseInt(args[i+1])
			return time.Duration(max(ms, 10)) * time.Millisecond
		}
		if argv.Is(args[i], "STREAMS") {
			break
		}
	}
	return 0
}

// try has the call run again, if it is idle. False: it is not; it listens again before it is.
func (w *spanningWait) try() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.phase != waitIdle || w.ended {
		return false
	}
	w.phase = waitRuns
	go w.run()
	return true
}

// run runs the call once.
func (w *spanningWait) run() {
	s := w.session
	l := s.srv.contexts.Get().(*execContext)
	l.begin(s, &w.out, s.srv.clock.Millis())
	s.transactOne(l.load(w.cmd, w.args))
	s.srv.giveBack(l)
	nothing := foundNothing(&w.out, 0)
	if nothing {
		w.out.Reset(nil)
	}
	w.mu.Lock()
	if nothing && !w.ended {
		w.phase = waitIdle
		if w.again != nil {
			w.again.Reset(w.claims)
		}
		w.mu.Unlock()
		s.srv.signals.listen(w.signals)
		return
	}
	w.mu.Unlock()
	w.finish()
}

// finish has the session take the reply.
func (w *spanningWait) finish() {
	w.mu.Lock()
	w.phase = waitOver
	for _, t := range []*time.Timer{w.alarm, w.again} {
		if t != nil {
			t.Stop()
		}
	}
	gone := w.gone
	w.mu.Unlock()
	w.session.srv.signals.remove(w, w.signals)
	if gone {
		w.putBack()
		return
	}
	w.done()
}

// leave tells that the client has gone. What was taken for it is put back.
func (w *spanningWait) leave() {
	w.mu.Lock()
	w.gone = true
	untold := w.phase == waitOver && !w.taken
	w.mu.Unlock()
	if untold {
		w.putBack()
		return
	}
	w.Abandon()
}

func (w *spanningWait) putBack() { w.session.srv.putBack(w.db, w.cmd, w.args, w.out.Drain()) }

// Abandon ends the wait: its time is over, or nobody wants the answer. A run that is under way may
// serve it still.
func (w *spanningWait) Abandon() {
	w.mu.Lock()
	first := !w.ended
	w.ended = true
	idle := first && w.phase == waitIdle
	if idle {
		w.phase = waitOver
	}
	w.mu.Unlock()
	if idle {
		w.finish()
	}
}

// Complete writes the reply.
func (w *spanningWait) Complete(out *protocol.Writer, each func(i int, out *protocol.Writer, mark int)) {
	w.mu.Lock()
	w.taken = true
	w.mu.Unlock()
	mark := out.Mark()
	if w.out.Empty() {
		out.NullArray()
	} else {
		w.out.MoveTo(out)
	}
	each(0, out, mark)
}
