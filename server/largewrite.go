package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
)

// On a single node, a write whose result is much larger than its arguments runs on a worker, which
// evicts for the result first. In a cluster the leader does that (server/shard/budget.go).

// forecast estimates the growth of a write, or of the queued writes if cmd is EXEC.
func (s *session) forecast(l *execContext, cmd *command.Command, args [][]byte) (f command.Forecast) {
	calls := []queued{{cmd, args}}
	if s.srv.locals[cmd.ID()].exec && s.inMulti() {
		tx := s.tx.Load()
		if tx.failed {
			return f
		}
		calls = tx.queue
	}
	c := &l.call
	was := queued{c.Cmd, c.Args}
	for i, q := range calls {
		c.Cmd, c.Args = q.cmd, q.args
		s.srv.engine.Forecast(&f, c, i == 0)
	}
	c.Cmd, c.Args = was.cmd, was.args
	return f
}

// execNeedsEviction reports whether cmd is an EXEC whose results exceed the free memory.
func (s *session) execNeedsEviction(l *execContext, cmd *command.Command, args [][]byte) bool {
	if !s.srv.locals[cmd.ID()].exec {
		return false
	}
	f := s.srv.mode.forecast(s, l, cmd, args)
	return f.Large() && f.Bytes > l.call.Budget.Free()
}

// evictForResult frees the memory for the result of a worker's call, unless it cannot fit.
func (s *session) evictForResult(l *execContext) {
	c := &l.call
	if f := s.srv.mode.forecast(s, l, c.Cmd, c.Args); f.Large() && f.Bytes > c.Budget.Free() && s.srv.ks.Evicts() {
		s.srv.ks.Charge(reserve.Requests, f.Bytes)
		defer s.srv.ks.Charge(reserve.Requests, -f.Bytes)
		s.srv.evictToLimit(c.Now)
	}
}
