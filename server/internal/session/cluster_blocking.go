package session

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/wakeup"
	"github.com/cachedserver/cached/server/multikey"
)

// spanningWait is a blocking call with keys in several partitions that has found nothing. It is a client of
// package wakeup, and makes another attempt whenever it is woken. Between two attempts it holds no goroutine.
type spanningWait struct {
	session clusterSession
	cmd     *command.Command
	args    [][]byte
	db      int
	wait    multikey.Wait
	ticket  *wakeup.Ticket
	done    func() // has the session take the reply

	mu    sync.Mutex
	phase waitPhase       // guarded by mu
	ended bool            // guarded by mu; it is not to run again
	owed  bool            // guarded by mu; it has queued without an attempt, and must make one before it times out
	alarm *time.Timer     // guarded by mu
	again *time.Timer     // guarded by mu; nil: only signals make it run
	out   protocol.Writer // of the run under way, or the last

	popped command.Popped // belongs to out
}

// waitPhase is what a spanningWait does.
type waitPhase uint8

const (
	waitIdle waitPhase = iota // a signal or the end makes it go on
	waitRuns
	waitOver
)

func (s clusterSession) newSpanningWait(c *engine.Call, w multikey.Wait, owed bool) *spanningWait {
	return &spanningWait{session: s, cmd: c.Cmd, args: c.Args, db: c.DB.Index(), wait: w, phase: waitRuns, owed: owed}
}

// awaitSignals suspends the session until its blocking call is served or given up.
func (w *spanningWait) awaitSignals() {
	s := w.session
	w.ticket = s.cluster.wakeups.Add(w, w.db, w.wait.Signals, w.wait.Shared) // it is not idle before begin
	f := s.newBlocking(w.cmd, w.args)
	f.answers, w.done = w, f.completed
	f.calls = append(f.calls, inflightCall{cmd: w.cmd, muted: s.mutes(w.cmd)})
	f.suspend()
	s.last.Store(w.cmd)
	w.begin()
}

func (w *spanningWait) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.phase = waitIdle
	if w.wait.Till != 0 {
		left := max(w.wait.Till-w.session.srv.clock.Millis(), 0)
		w.alarm = time.AfterFunc(time.Duration(left)*time.Millisecond, w.expire)
	}
	if w.wait.Again > 0 {
		w.again = time.AfterFunc(w.wait.Again, func() { w.Wake(false) })
	}
}

// Idle implements wakeup.Client.
func (w *spanningWait) Idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.phase == waitIdle
}

// Takes implements wakeup.Client.
func (w *spanningWait) Takes() int { return w.wait.Takes }

// Wake implements wakeup.Client.
func (w *spanningWait) Wake(several bool) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.phase != waitIdle {
		return nil
	}
	if w.session.srv.splitPause.Closed() { // the signals are sent again afterwards
		if w.again != nil {
			w.again.Reset(w.wait.Again)
		}
		return nil
	}
	w.phase, w.owed = waitRuns, false
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.run(several && !w.wait.Streams())
	}()
	return done
}

// expire ends the wait at its timeout.
func (w *spanningWait) expire() {
	w.mu.Lock()
	last := w.owed && w.phase == waitIdle
	if last && w.session.srv.splitPause.Closed() {
		w.alarm.Reset(busyRetry)
		w.mu.Unlock()
		return
	}
	if last {
		w.phase, w.ended = waitRuns, true
	}
	w.mu.Unlock()
	if last {
		w.run(false)
		return
	}
	w.Abandon()
}

// run makes one attempt. Unless success is likely, it polls first, because another client may have taken the element.
func (w *spanningWait) run(likely bool) {
	s := w.session
	l := s.srv.contexts.Get().(*execContext)
	l.begin(s.session, &w.out, s.srv.clock.Millis())
	c := l.load(w.cmd, w.args)
	var nothing bool
	if likely {
		nothing = !s.take(c)
	} else {
		found, err := s.poll(c, &w.wait)
		nothing = !s.attempt(c, found, err)
	}
	w.popped = c.Popped
	s.srv.giveBack(l)
	s.claim.Finish()
	w.mu.Lock()
	if nothing && !w.ended {
		w.phase = waitIdle
		if w.again != nil {
			w.again.Reset(w.wait.Again)
		}
		w.mu.Unlock()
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
	w.mu.Unlock()
	w.session.cluster.wakeups.Remove(w.ticket)
	w.done()
}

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
	mark := out.Mark()
	if w.out.Empty() {
		out.NullArray()
	} else {
		w.out.MoveTo(out)
	}
	each(0, out, mark)
}

// Popped describes the pop of a call that was served.
func (w *spanningWait) Popped() command.Popped { return w.popped }
