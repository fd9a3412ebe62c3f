package session

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// enforceQuotas evicts for a write within the quotas of its keys' prefixes. What a loop cannot
// wait for is left to a worker.
func (s *session) enforceQuotas(l *execContext, cmd *command.Command, args [][]byte) error {
	if s.srv.locals[cmd.ID()].exec { // the log judges the arguments, but results can be larger
		if full := s.srv.mode.forecast(s, &l.call).FullPrefix; full != "" {
			s.srv.ks.Refused(full)
			return protocol.PrefixFull(full)
		}
	}
	status, full := s.srv.log.EnforceQuotas(l.call.Now, s.batch.NextDB(), cmd, args)
	if status == engine.EvictFailed {
		return protocol.PrefixFull(full)
	}
	l.evictFirst = l.evictFirst || status == engine.EvictRunning
	return nil
}

// enforceQuotas is the same for a worker, which goes on until it is done.
func (srv *Service) enforceQuotas(now int64, db int, cmd *command.Command, args [][]byte) error {
	for {
		switch status, full := srv.log.EnforceQuotas(now, db, cmd, args); status {
		case engine.EvictOK:
			return nil
		case engine.EvictFailed:
			return protocol.PrefixFull(full)
		}
	}
}
