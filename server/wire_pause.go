package server

import (
	"time"

	"github.com/cachedserver/cached/server/command"
)

// checkPause suspends the session if CLIENT PAUSE delays its command.
func (s *session) checkPause(l *execContext, cmd *command.Command, args [][]byte) error {
	if !s.srv.pauses.Holds(l.flags|s.srv.batches.FlagsOf(cmd, args), time.Now()) {
		return nil
	}
	return s.awaitBarrier(forPause, s.srv.pauses.Wait(s.wake), cmd)
}
