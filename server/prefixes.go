package server

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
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
	status, full := s.srv.log.EnforceQuotas(l.call.Now, cmd, args)
	if status == engine.EvictFailed {
		return protocol.PrefixFull(full)
	}
	l.evictFirst = l.evictFirst || status == engine.EvictRunning
	return nil
}

// enforceQuotas is the same for a worker, which goes on until it is done.
func (srv *Server) enforceQuotas(now int64, cmd *command.Command, args [][]byte) error {
	for {
		switch status, full := srv.log.EnforceQuotas(now, cmd, args); status {
		case engine.EvictOK:
			return nil
		case engine.EvictFailed:
			return protocol.PrefixFull(full)
		}
	}
}

// quotaWrites returns the calls of a transaction that count against prefix quotas. A script without
// flags may only read or delete, so it counts only beside a call that is known to need memory.
func (s *session) quotaWrites(calls ...request.Call) (writes []engine.Write) {
	if !s.srv.ks.Bounded() {
		return nil
	}
	grows := slices.ContainsFunc(calls, func(q request.Call) bool { return s.flagsOfCall(q.Cmd, q.Args)&command.DenyOOM != 0 })
	for _, q := range calls {
		if q.Cmd.Is(command.Write) || grows && s.flagsOfCall(q.Cmd, q.Args)&command.MayReplicate != 0 {
			writes = append(writes, engine.Write{Cmd: q.Cmd, Args: q.Args})
		}
	}
	return writes
}
