package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// checkReplyTurn parks a request that is likely to have a large reply until it has a turn, unless a leader can defer it.
func (s *session) checkReplyTurn(l *execContext, cmd *command.Command, args [][]byte) error {
	behind := l.begun != nil
	switch {
	case l.pipeline != nil || !s.claim.Guesses(cmd, behind):
		return nil
	case s.srv.runsInline: // there is no leader
	case s.batch.InMulti() && len(s.batch.Transaction().Guards()) == 0,
		!s.batch.InMulti() && (cmd.Is(command.Blocking) || !s.spans(cmd, args)):
		return nil
	}
	return s.awaitClaim(s.claim.GuessReply(&l.call.Call, s.batch.CallsOf(new([1]request.Call), cmd, args), behind))
}
