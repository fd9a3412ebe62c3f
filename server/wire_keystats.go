package server

import (
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/keystats"
)

func (srv *Server) newKeyStats() *keystats.Reporter {
	return keystats.New(keystats.Options{
		Keyspace: srv.ks, HotKeys: srv.hotKeys.Sampled(), Member: &srv.member, Now: srv.now,
		Slow: func() []activity.SlowCommand { return srv.recorder.SlowCommands() },
	})
}

// Keys reports prefixes, large keys, hot keys and slow commands. may reports whether the user may run a command.
func (srv *Server) Keys(q activity.KeysQuery, may func(command string) bool) *activity.Keys {
	return srv.keyStats.Report(q, may)
}

// KeyMetrics returns the cluster's prefixes without waiting for slow nodes. It returns nil if the user may not see them.
func (srv *Server) KeyMetrics(may func(command string) bool) *activity.Keys {
	return srv.keyStats.ForMetrics(may)
}

func (r nodeReports) Keys(q activity.KeysQuery, may func(string) bool) *activity.Keys {
	return r.srv.Keys(q, may)
}
