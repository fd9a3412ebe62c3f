package server

import (
	"io"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicas"
)

// openReplication creates both sides of Redis replication.
func (srv *Server) openReplication() {
	srv.replicas = replicas.New(replicas.Options{
		Config: srv.config, Keyspace: srv.ks, Engine: srv.engine, Disk: srv.disk, Table: srv.table,
		Logger: srv.logger, Keys: srv.encryption.Ring(), RunID: srv.runID, Closing: srv.shutdown.Closing(),
	})
	host := replicaHost{srv}
	o := replication.Options{
		Config: srv.config, Engine: srv.engine, Table: srv.table, Disk: srv.disk, Replicas: srv.replicas,
		Scripts: srv.scripts.Interpreter, Tracking: srv.tracking, Logger: srv.logger,
		Dispatcher: host, Node: host, Dial: srv.certs.Dial, Now: srv.now,
	}
	srv.mode.configureReplication(&o)
	srv.master = replication.New(o)
}

// isReplica reports whether the node has a master.
func (srv *Server) isReplica() bool { return srv.master.Active() }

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

// replicaHost implements replication.Dispatcher and replication.Node.
type replicaHost struct{ srv *Server }

func (h replicaHost) IsLocal(cmd *command.Command) bool { return h.srv.locals[cmd.ID()].run != nil }
func (h replicaHost) RunLocal(c *engine.Call) {
	h.srv.replicaSession.runOwn(h.srv.locals[c.Cmd.ID()].run, c)
}
func (h replicaHost) Settings() *command.Settings { return h.srv.settings.Load() }
func (h replicaHost) EvictToLimit(now int64)      { h.srv.evictToLimit(now) }
func (h replicaHost) UnblockClients()             { h.srv.unblockAll() }

func (h replicaHost) Record(c *engine.Call, ns int64, failed bool) {
	h.srv.stats.Shared().Record(request.FigureOf(c.Cmd), ns, request.OutcomeOf(failed))
	h.srv.borrowed.Add(int64(c.Changes))
}

// diskMaster implements persist.Master. It finds the follower on each call, because the follower
// depends on the disk and is created after it.
type diskMaster struct{ srv *Server }

func (m diskMaster) Replay(in io.Reader) (int64, error)       { return m.srv.master.Replay(in) }
func (m diskMaster) Origin() func(mark func()) persist.Origin { return m.srv.master.Origin() }
