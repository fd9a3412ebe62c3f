package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/shard/replica"
)

func (m *standaloneMode) openSharedConfig() {
	m.srv.shared = sharedconfig.NewStandalone(m.srv.sharedConfigOptions())
	m.srv.shared.LogOverrides()
}

func (m *clusterMode) openSharedConfig() {
	srv := m.srv
	m.replicated = sharedconfig.NewReplicated(srv.sharedConfigOptions(), sharedconfig.ClusterOptions{
		Member: &srv.member, Shards: m.shards, Admission: clusterSettings{srv}, Mirrors: srv.mirrors,
	})
	srv.shared = m.replicated.Store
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

// importPrefixRules lets the shard log call m.replicated, which is constructed after it.
func (m *clusterMode) importPrefixRules(rules []replica.Rule) { m.replicated.ImportRules(rules) }

// changesSharedConfig reports whether the cluster must agree on a command before it runs.
// That takes time, so a worker runs the command.
func (s *session) changesSharedConfig(cmd *command.Command) bool {
	return cmd.Is(command.Agreed) && s.srv.mode.hasCluster()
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
