package server

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/network"
)

// Sessions plan their commands for one layout, so they pause during a split. See cluster/SPLIT.md.

const errSplitting = protocol.Error("CLUSTERDOWN This node is waiting for a partition split to finish; nothing was changed")

// splitter implements cluster.Splitter.
type splitter struct{ *clusterMode }

func (m splitter) CheckSplit() error {
	if m.shards.Streaming() || m.srv.backups.Active() {
		return errors.New("a backup, migration or change feed is running")
	}
	return nil
}

func (m splitter) Pause(ctx context.Context) error {
	m.srv.splitPause.Begin(m.srv.callTimeout())
	idle := map[*session]*atomic.Bool{}
	for _, s := range m.srv.sessions() { // later sessions see the pause
		idle[s] = new(atomic.Bool)
	}
	for wait := time.Millisecond; ; wait = min(2*wait, 8*time.Millisecond) {
		busy := 0
		for _, s := range m.srv.sessions() {
			if done := idle[s]; done != nil && !done.Load() {
				busy++
				s.conn.Post(func(*network.Conn) { done.Store(m.session(s).drain()) })
			}
		}
		if busy == 0 {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("commands were still running on %d connections", busy)
		}
		time.Sleep(wait)
	}
}

func (m splitter) Seal(ctx context.Context) error { return m.shards.Seal(ctx) }
func (m splitter) SetUnsplit(unsplit bool) error  { return m.shards.SetUnsplit(unsplit) }

func (m splitter) Resume() {
	m.shards.Unseal()
	m.srv.splitPause.End()
}

// checkSplit suspends the session if its command may need a partition.
func (s *session) checkSplit(cmd *command.Command) error {
	if !s.usesKeys(cmd) && (cmd.Is(command.Loading) || s.srv.locals[cmd.ID()].early) {
		return nil
	}
	if !s.srv.splitPause.Add(heldSession{s}) {
		return errSplitting
	}
	s.congested = true // the command still runs if the client hangs up
	s.conn.Park()
	return errWait
}

func (s *session) usesKeys(cmd *command.Command) bool {
	return cmd.HasKeys() || cmd.Is(command.AllKeys) || runsScript(cmd) || s.srv.locals[cmd.ID()].exec
}

// heldSession implements pause.Waiter.
type heldSession struct{ s *session }

func (h heldSession) Resume() { h.s.conn.Wake() }

// drain withdraws the session's blocking call, and reports whether no command on keys is in progress.
// It runs on the session's thread.
func (s clusterSession) drain() (idle bool) {
	p := s.pending.Load()
	if p == nil {
		return true
	}
	if w := p.wait; w != nil {
		if calls, ok := w.of.answers.(engine.Inflight); ok && w.withdrawal == nil {
			w.withdrawal = &withdrawal{session: s, wait: w, calls: calls}
			calls.Abandon()
		}
		return w.withdrawal != nil && w.withdrawal.args != nil
	}
	w, onWorker := p.work.(*workerCall)
	return onWorker && w.pipeline == nil && !s.usesKeys(s.last.Load())
}

// withdrawal is a blocking call that was cancelled for a split. Unless it was served first, it is dispatched again
// afterwards, because its keys may then be in several partitions. The session's thread owns it.
type withdrawal struct {
	session clusterSession
	wait    *wait
	calls   engine.Inflight
	args    [][]byte // nil until the leader has confirmed the cancellation
}

// suspend is called with the call's answer, and reports whether the call will be repeated instead. x may be nil.
func (x *withdrawal) suspend() bool {
	if x == nil || x.wait.givenUp {
		return false
	}
	if x.args = x.session.cluster.shards.Unserved(x.calls); x.args == nil {
		return false
	}
	x.session.srv.splitPause.AddUntilEnd(x)
	return true
}

// Resume implements pause.Waiter.
func (x *withdrawal) Resume() { x.session.conn.Post(x.repeat) }

func (x *withdrawal) repeat(c *network.Conn) {
	s, w := x.session, x.wait
	if w.givenUp || s.srv.splitPause.On() {
		w.of.finish(c)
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
	if l.evictFirst = false; s.spans(w.cmd, x.args) {
		s.runOnWorker(l, w.cmd, x.args)
	} else {
		s.execute(l, w.cmd, x.args)
	}
	s.endRun(l)
	s.submit(l)
	s.cluster.flush()
	if s.pending.Load() == nil {
		s.reservation.Release()
		c.Unpark()
	}
}
