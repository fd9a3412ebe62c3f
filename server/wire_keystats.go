package server

import (
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/keystats"
)

func (srv *Server) newKeyStats() *keystats.Reporter {
	return keystats.New(keystats.Options{
		Keyspace: srv.ks, HotKeys: srv.hotKeys.Sampled(), Member: &srv.member, Now: srv.now, AppliedTime: srv.mode.appliedTime,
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

// Explain describes a key, or the reason why it is missing. may reports whether the user may run a command.
func (srv *Server) Explain(db int, key []byte, may func(command string) bool) (*activity.Explanation, error) {
	return srv.keyStats.Explain(db, key, may)
}

func (r nodeReports) Explain(db int, key []byte, may func(string) bool) (*activity.Explanation, error) {
	return r.srv.Explain(db, key, may)
}

func (srv *Server) adoptRemovalRecords() error {
	srv.ks.RecordRemovals(srv.config.Bool("removal-records"), srv.config.Int("maxmemory"))
	return nil
}
