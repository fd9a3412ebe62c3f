package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/script"
)

// idleLuaStates is how many Lua states the interpreter keeps for reuse.
const idleLuaStates = 8

func (srv *Server) openScripting() {
	o := scripting.Options{
		Interpreter: script.New(srv.table, Version, idleLuaStates), Config: srv.config, Engine: srv.engine,
		Member: &srv.member, Started: srv.started,
	}
	srv.mode.configureScripting(&o)
	srv.scripts = scripting.New(o)
}

// libraries returns the function libraries of this node, for snapshots and journals.
func (srv *Server) libraries() scripting.LibraryStore {
	return scripting.LibraryStore{Interpreter: srv.scripts.Interpreter}
}

func scriptAdminCommands() []local {
	return adminRows(scripting.Commands(), func(s *session) scripting.Handler {
		return scripting.Handler{Scheduler: s.srv.scripts, Catalog: s.srv.shared, Conn: scriptConn{s}}
	})
}

// scriptConn implements scripting.Conn.
type scriptConn struct{ s *session }

func (c scriptConn) FindScript(sha []byte) *script.Script { return c.s.batch.FindScript(sha) }
func (c scriptConn) InExec() bool                         { return c.s.batch.InExec() }
func (c scriptConn) OnClusterPort() bool                  { return c.s.caller.OneSlot() }

func (c scriptConn) ForgetScripts() { c.s.batch.ForgetScripts() }

func (c scriptConn) Background(call *engine.Call, work func(*protocol.Writer, func() bool)) {
	c.s.putAside(forPeers, call, work)
}

// scriptClient implements scripting.Client.
type scriptClient struct{ s *session }

func (c scriptClient) IsLocal(cmd *command.Command) bool { return c.s.srv.locals[cmd.ID()].run != nil }
func (c scriptClient) Wake(admit.State)                  { c.s.conn.Wake() }

func (c scriptClient) MayRun(cmd *command.Command, args [][]byte) bool {
	s := c.s
	return (s.is(authenticated) || !s.srv.auth.NeedsPassword()) && (!s.limited() || s.may(cmd, args))
}

// openBatches prepares the running of transactions and scripts, and the session that runs a master's commands.
func (srv *Server) openBatches() {
	local := make([]bool, len(srv.locals))
	for id := range local {
		local[id] = srv.locals[id].run != nil
	}
	srv.batches = batch.New(batch.Options{
		Log: srv.log, Keyspace: srv.ks, Table: srv.table, Local: local, Scripts: srv.scripts, Users: srv.auth.Users(),
		Clock: srv.clock, Logger: srv.logger, Node: batchNode{srv},
		Stats: srv.stats, Changes: &srv.borrowed, Monitors: &srv.monitors, Timeline: srv.recorder, Notifier: srv.notifier,
		Member: &srv.member, Parts: srv.mode.multiKeyParts(),
	})
	srv.replicaSession = srv.allocSession(nil, batch.ClientPort)
	srv.replicaSession.set(authenticated)
}
