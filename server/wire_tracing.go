package server

import "github.com/cachedserver/cached/server/internal/tracing"

func traceCommands() []local {
	return adminRows(tracing.Commands(), func(s *session) tracing.Handler {
		return tracing.Handler{Traces: &s.srv.traces, Keyspace: s.srv.ks, CheckMonitor: s.checkMayMonitor}
	})
}

func (s *session) checkMayMonitor(now int64) error {
	cmd, args := s.srv.table.Find("monitor"), [][]byte{[]byte("MONITOR")}
	if s.may(cmd, args) {
		return nil
	}
	return s.forbid(cmd, args, now)
}
