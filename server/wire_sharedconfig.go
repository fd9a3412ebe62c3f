package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/shard"
)

func (m standaloneMode) openSharedConfig() {
	m.srv.shared = sharedconfig.NewStandalone(m.srv.sharedConfigOptions())
}

func (m clusterMode) openSharedConfig() {
	srv := m.srv
	srv.replicated = sharedconfig.NewReplicated(srv.sharedConfigOptions(), sharedconfig.ClusterOptions{
		Member: &srv.member, Shards: srv.shards, Admission: clusterSettings{srv}, Mirrors: srv.mirrors,
	})
	srv.shared = srv.replicated.Store
}

func (srv *Server) sharedConfigOptions() sharedconfig.Options {
	return sharedconfig.Options{
		Config: srv.config, Users: srv.auth, Scripts: srv.scripts.Interpreter, Journal: libraryJournal{srv}, Disk: srv.disk, Logger: srv.logger,
	}
}

func configCommands() []local {
	return adminRows(sharedconfig.Commands(), func(s *session) sharedconfig.Handler {
		return sharedconfig.Handler{Store: s.srv.shared, Counters: nodeCounters{s.srv}, Conn: configConn{s}}
	})
}

// importPrefixRules lets the shard log call srv.replicated, which is constructed after it.
func (srv *Server) importPrefixRules(rules []shard.Rule) { srv.replicated.ImportRules(rules) }

// changesSharedConfig reports whether the cluster must agree on a command before it runs.
// That takes time, so a worker runs the command.
func (s *session) changesSharedConfig(cmd *command.Command) bool {
	return cmd.Is(command.Agreed) && s.srv.log.MayBlock()
}

// replicateConfig has the cluster agree on a command, if it must. After a failure, it writes the
// error reply and returns false.
func (s *session) replicateConfig(c *engine.Call) bool {
	if !s.changesSharedConfig(c.Cmd) {
		return true
	}
	err := s.srv.replicated.SetPrefix(c.Args)
	if err != nil {
		c.Out.Error(err)
	}
	return err == nil
}

// libraryJournal implements sharedconfig.Journal.
type libraryJournal struct{ srv *Server }

func (j libraryJournal) RecordLibraries() {
	j.srv.libraries().Record(j.srv.engine)
	j.srv.feeds.RecordLibraries()
}

// nodeCounters implements sharedconfig.Counters.
type nodeCounters struct{ srv *Server }

func (c nodeCounters) Reset() {
	c.srv.stats.Reset()
	c.srv.ks.ResetStats()
	c.srv.net.ResetLongest()
}

// configConn implements sharedconfig.Conn.
type configConn struct{ s *session }

func (c configConn) Local() bool { return c.s.onThisMachine() }
