package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/backupsource"
	"github.com/cachedserver/cached/server/internal/persistence"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/internal/shutdown"
)

func configCommands() []local {
	return adminRows(sharedconfig.Commands(), func(s *session) sharedconfig.Handler {
		return sharedconfig.Handler{Store: s.srv.shared, Counters: nodeCounters{s.srv}, Conn: configConn{s}}
	})
}

// changesSharedConfig reports whether the cluster must agree on a command before it runs.
// That takes time, so a worker runs the command.
func (s *session) changesSharedConfig(cmd *command.Command) bool {
	return cmd.Is(command.Agreed) && s.srv.clustered
}

// nodeCounters implements sharedconfig.Counters.
type nodeCounters struct{ srv *Service }

func (c nodeCounters) Reset() {
	c.srv.stats.Reset()
	c.srv.ks.ResetStats()
	c.srv.net.ResetLongest()
}

// configConn implements sharedconfig.Conn.
type configConn struct{ s *session }

func (c configConn) Local() bool            { return c.s.onThisMachine() }
func (c configConn) DatabasePolicy() string { return c.s.srv.ks.DatabasePolicy(c.s.caller.DB()) }

func (c configConn) MaySet() bool { return c.s.mayRun("CONFIG SET name value") }

func backupCommands() []local {
	return adminRows(backupsource.Commands(), func(s *session) backupsource.Handler {
		return backupsource.Handler{Source: s.srv.backups, Encrypted: s.encrypted()}
	})
}

func persistenceCommands() []local {
	return adminRows(persistence.Commands(), func(s *session) persistence.Handler {
		return persistence.Handler{Disk: s.srv.disk}
	})
}

func shutdownCommands() []local {
	return adminRows(shutdown.Commands(), func(s *session) shutdown.Handler { return shutdown.Handler{State: s.srv.shutdown} })
}
