package session

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
)

// A blocking call must end when its node shuts down, Sentinel mode redirects its client, or its client stops sending.
// An element may already have been popped for it, so the session cancels the call and waits for the answer.
// It delivers the element or puts it back (blocking_putback.go). An unserved call gets no reply, because a null
// would report a timeout that has not occurred.

// claimTime is how long a node continues to serve other commands after its last blocking pop.
const claimTime = 500 * time.Millisecond

// AwaitClaims lets workers record the jobs that they have just received. Celery does so on a second connection,
// and drops the job if that connection closes first.
func (srv *Service) AwaitClaims() {
	if !srv.blocked.popped.Load() {
		return
	}
	for began := time.Now(); srv.net.Len() > 0 && time.Since(began) < claimTime; {
		time.Sleep(claimTime / 50)
	}
}

// admitsBlocking reports whether a blocking command may start. During a shutdown, a pop closes its session instead.
func (s *session) admitsBlocking(l *execContext, cmd *command.Command) bool {
	if !request.IsBlockingPop(cmd) || l.pipeline != nil || l.begun != nil { // closing now would drop earlier replies
		return true
	}
	if s.srv.isClosing() {
		s.conn.CloseAfterFlush()
		return false
	}
	if popped := &s.srv.blocked.popped; !popped.Load() {
		popped.Store(true)
	}
	return true
}

func (srv *Service) isClosing() bool {
	select {
	case <-srv.shutdown.Closing():
		return true
	default:
		return false
	}
}

// cancelBlocking cancels the session's blocking call, if it has one. It runs on the session's thread.
func (s *session) cancelBlocking(c *network.Conn) {
	w := s.blockedIn()
	switch {
	case w == nil || !asksToBlock(w.cmd, w.args):
	case w.waiter != nil:
		w.giveUp(errCancelled)
	case w.alarm.Load() == nil:
		w.alarm.Store(time.AfterFunc(clustersetup.CallTimeout(s.srv.config), func() { c.Kill(network.ErrKilled) })) // no leader may be left to answer
		if w.giveUp(errCancelled) && w.withdrawal == nil {
			w.of.answers.Abandon() // giveUp does so only after the loop's other events, which may include a push
		}
	}
}

// asksToBlock reports false for a stream read without BLOCK, whose null reply is an ordinary result.
func asksToBlock(cmd *command.Command, args [][]byte) bool {
	return cmd.Group != "stream" || slices.ContainsFunc(args, func(arg []byte) bool { return argv.Is(arg, "BLOCK") })
}
