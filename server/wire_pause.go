package server

import (
	"time"

	"github.com/cachedserver/cached/server/command"
)

// checkPause suspends the session if CLIENT PAUSE delays its command.
func (s *session) checkPause(l *execContext, cmd *command.Command, args [][]byte) error {
	if !s.srv.pauses.Holds(l.flags|s.flagsOfCall(cmd, args), time.Now()) {
		return nil
	}
	s.set(waiting)
	s.conn.Park()
	s.srv.pauses.Add(pausedSession{s})
	return errWait
}

// pausedSession implements pause.Waiter.
type pausedSession struct{ s *session }

func (p pausedSession) Resume() {
	p.s.clear(waiting)
	p.s.conn.Wake()
}
