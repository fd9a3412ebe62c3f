package session

import (
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// Where a cluster presents itself as one server, a change of subscriptions is confirmed once the other nodes count it.
// Consecutive changes in a pipeline share that round trip. Their replies wait among the session's held pushes, so that
// they keep their order with the messages. Consecutive calls of PUBLISH wait for the sequencer in the same way.

// dispatchUnconfirmed is dispatch for a session that owes confirmations. It takes only commands of the same kind,
// because any other command may rely on the earlier ones.
func (s *session) dispatchUnconfirmed(l *execContext, args [][]byte) (taken bool) {
	cmd, err := s.srv.enabled.Resolve(args)
	if err != nil {
		return false
	}
	sameKind := s.srv.locals[cmd.ID()].confirms
	if s.push.Publishing() {
		sameKind = request.Publishes(cmd)
	}
	if !sameKind {
		return false
	}

	mark := l.out.Mark()
	taken = s.dispatch(l, args)
	s.push.HoldReply(l.out, mark) // a refusal must not overtake the confirmations
	return taken
}

// confirmationWait is the pendingWork of a session whose confirmations wait for the other nodes.
type confirmationWait struct{ pending }

// awaitConfirmations suspends the session until the other nodes count its subscriptions, or have its messages.
func (s *session) awaitConfirmations() {
	w := new(confirmationWait)
	w.session, w.work = s, w
	s.wait.call.Store(&w.pending)
	s.park(forPeers, nil, stats.Nanotime())

	go func() {
		s.push.AwaitPeers()
		s.conn.Post(w.finish)
	}()
}

func (w *confirmationWait) reply(c *network.Conn) {
	w.session.push.Release(c.Out())
	if w.session.is(closing) {
		c.CloseAfterFlush()
	}
}

func (*confirmationWait) abandon() {}
