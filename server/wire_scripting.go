package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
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
	srv.scriptHosts.New = newHost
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

func (c scriptConn) FindScript(sha []byte) *script.Script { return c.s.findScript(sha) }
func (c scriptConn) InExec() bool                         { return c.s.execTx != nil }
func (c scriptConn) OnClusterPort() bool                  { return c.s.oneSlot() }

func (c scriptConn) ForgetScripts() {
	if c.s.remote != nil {
		c.s.remote.scripts = nil
	}
}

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
