package session

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/migrate"
	"github.com/cachedserver/cached/server/internal/mirroring"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/replicas"
)

func replicaCommands() []local { return adminRows(replication.Commands(), replicationHandler) }
func waitCommands() []local    { return adminRows(replication.WaitCommands(), replicationHandler) }

func replicationHandler(s *session) replication.Handler {
	return replication.Handler{Follower: s.srv.master, Conn: replicationConn{s}}
}

// replicationConn implements replication.Conn.
type replicationConn struct{ s *session }

func (c replicationConn) Replica() *replicas.Replica {
	r := c.s.replica.Load()
	if r == nil {
		r = c.s.srv.replicas.NewReplica(c.s.conn)
		c.s.replica.Store(r)
	}
	return r
}

func (c replicationConn) InTransaction() bool           { return c.s.batch.InMulti() || c.s.batch.InExec() }
func (c replicationConn) MayBlock() bool                { return !c.s.batch.InExec() && c.s.conn != nil }
func (c replicationConn) ClusterRole(call *engine.Call) { c.s.clusterRole(call) }

func (c replicationConn) Background(call *engine.Call, work func(*protocol.Writer, func() bool)) {
	c.s.putAside(forReplicas, call, work)
}

// ReplicaHost returns what the follower of a Redis master needs from the sessions.
func (srv *Service) ReplicaHost() (replication.Dispatcher, replication.Node) {
	return replicaHost{srv}, replicaHost{srv}
}

// replicaHost implements replication.Dispatcher and replication.Node.
type replicaHost struct{ srv *Service }

func (h replicaHost) IsLocal(cmd *command.Command) bool { return h.srv.locals[cmd.ID()].run != nil }
func (h replicaHost) RunLocal(c *engine.Call) {
	h.srv.replicaSession.runOwn(h.srv.locals[c.Cmd.ID()].run, c)
}
func (h replicaHost) Settings() *command.Settings { return h.srv.settings.Load() }
func (h replicaHost) EvictToLimit(now int64)      { h.srv.EvictToLimit(now) }
func (h replicaHost) UnblockClients()             { h.srv.unblockAll() }

func (h replicaHost) Record(c *engine.Call, ns int64, failed bool) {
	h.srv.stats.Shared().Record(request.FigureOf(c.Cmd), ns, request.OutcomeOf(failed))
	h.srv.borrowed.Add(int64(c.Changes))
}

func feedCommands() []local {
	return adminRows(changefeed.Commands(), func(s *session) changefeed.Handler {
		return changefeed.Handler{Source: s.srv.feeds, Replica: replicationConn{s}.Replica}
	})
}

func mirrorCommands() []local {
	return adminRows(mirroring.Commands(), func(s *session) mirroring.Handler {
		h := mirroring.Handler{Mirrors: s.srv.mirrors}
		if c := s.srv.cluster; c != nil {
			h.Metadata = c.replicated
		}
		return h
	})
}

func migrateCommands() []local {
	return adminRows(migrate.Commands(), func(s *session) migrate.Handler { return migrate.Handler{Migrator: s.srv.migrator} })
}
