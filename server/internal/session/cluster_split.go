package session

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
)

// Sessions plan their commands for one layout, so they pause during a split or a move of keys. See cluster/SPLIT.md.

const errSplitting = protocol.Error("CLUSTERDOWN This node is waiting for a partition split or a move of keys to finish; nothing was changed")

// draining is a session that Pause waits for.
type draining struct {
	session     clusterSession
	asked, idle atomic.Bool
}

// poll reports whether the session is idle or closed. It keeps at most one question in the mailbox of a busy thread.
func (d *draining) poll() bool {
	if d.idle.Load() || d.session.claim.Closed() {
		return true
	}
	if !d.asked.Swap(true) {
		d.session.conn.Post(func(*network.Conn) {
			d.idle.Store(d.session.drain())
			d.asked.Store(false)
		})
	}
	return false
}

// checkSplit suspends the session if its command may need a partition.
func (s *session) checkSplit(cmd *command.Command) error {
	if !s.usesKeys(cmd) && (cmd.Is(command.Loading) || s.srv.locals[cmd.ID()].early) {
		return nil
	}
	return s.awaitBarrier(forLayout, s.srv.splitPause.Wait(s.wake), cmd)
}

func (s *session) usesKeys(cmd *command.Command) bool {
	return cmd.HasKeys() || cmd.Is(command.AllKeys) || request.RunsScript(cmd) || s.srv.locals[cmd.ID()].exec
}

// drain withdraws the session's blocking call, and reports whether no command on keys is in progress.
// It runs on the session's thread.
func (s clusterSession) drain() (idle bool) {
	p := s.wait.call.Load()
	if p == nil {
		return true
	}
	if p.blocking != nil {
		if w, spans := p.blocking.of.answers.(*spanningWait); spans { // it makes no attempt during the pause
			return w.Idle()
		}
		return s.withdraw(p.blocking)
	}
	if _, confirms := p.work.(*confirmationWait); confirms {
		return true
	}
	w, onWorker := p.work.(*workerCall)
	return onWorker && w.pipeline == nil && !s.usesKeys(s.last.Load())
}

// PauseForSplit suspends new commands on keys for at most timeout, and waits until those in progress have ended.
// ResumeAfterSplit must follow, also after an error. Only a cluster node may call them.
func (srv *Service) PauseForSplit(ctx context.Context, timeout time.Duration) error {
	m := srv.cluster
	srv.splitPause.Close(timeout)
	m.wakeups.Suspend()
	var busy []*draining
	for _, s := range srv.sessions() { // later sessions see the pause
		busy = append(busy, &draining{session: m.session(s)})
	}
	for wait := time.Millisecond; ; wait = min(2*wait, 8*time.Millisecond) {
		if busy = slices.DeleteFunc(busy, (*draining).poll); len(busy) == 0 {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("commands were still running on %d connections", len(busy))
		}
		time.Sleep(wait)
	}
}

// ResumeAfterSplit ends the pause.
func (srv *Service) ResumeAfterSplit() {
	srv.splitPause.Open()
	srv.cluster.wakeups.Resume()
}
