package server

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/tracking"
)

// Reasons that the server gives for closing a connection.
var (
	errKilled  = errors.New("the connection was closed by CLIENT KILL or by a change to its ACL user")
	errEvicted = errors.New("client evicted because client buffers exceed maxmemory-clients")
)

func (srv *Server) openClients() {
	srv.clients = clients.New(clients.Options{
		Config: srv.config, Directory: clientDirectory{srv}, Master: masterConn{srv}, Member: &srv.member, Pause: &srv.pauses,
		Tracking: srv.tracking, Notifier: srv.notifier, Users: srv.auth.Users(), Shutdown: srv.shutdown, Now: srv.now,
	})
}

func clientCommands() []local {
	return adminRows(clients.Commands(), func(s *session) clients.Handler {
		return clients.Handler{Registry: s.srv.clients, Conn: clientConn{s}}
	})
}

// clientDirectory implements clients.Directory.
type clientDirectory struct{ srv *Server }

func (d clientDirectory) All() []clients.Client {
	sessions := d.srv.sessions()
	all := make([]clients.Client, len(sessions))
	for i, s := range sessions {
		all[i] = clientConn{s}
	}
	return all
}

func (d clientDirectory) ByID(id uint64) clients.Client {
	if conn := d.srv.net.ByID(id); conn != nil {
		if s, ok := conn.Session.(*session); ok { // not a Sentinel client
			return clientConn{s}
		}
	}
	return nil
}

// masterConn implements clients.MasterLink.
type masterConn struct{ srv *Server }

func (m masterConn) Break(match func(remote, local string) bool) bool {
	link := m.srv.master.Link()
	return link != nil && link.Break(match)
}

// clientConn implements clients.Client and clients.Conn.
type clientConn struct{ s *session }

func (c clientConn) ID() uint64                  { return c.s.conn.ID() }
func (c clientConn) Settings() *clients.Settings { return c.s.caller.Settings() }
func (c clientConn) Push(message []byte)         { c.s.push.Push(message) }
func (c clientConn) Kill()                       { c.s.conn.Kill(errKilled) }
func (c clientConn) CloseAfterReply()            { c.s.set(closing) }

func (c clientConn) Unblock(reason protocol.Error) bool {
	w := c.s.blockedIn()
	return w != nil && w.giveUp(reason)
}

func (c clientConn) Name() string        { return c.s.caller.Identity().Name }
func (c clientConn) SetName(v string)    { c.s.caller.Rename(func(who *batch.Identity) { who.Name = v }) }
func (c clientConn) SetLibName(v string) { c.s.setLibrary(v) }
func (c clientConn) SetLibVersion(v string) {
	c.s.caller.Rename(func(who *batch.Identity) { who.LibVersion = v })
}

func (c clientConn) SetLastCommand(cmd *command.Command) { c.s.last.Store(cmd) }

func (c clientConn) SetReadAge(call *engine.Call, age command.Age) {
	c.s.age, call.Age = age, age
	c.s.chose, call.Chosen = true, true
}

func (c clientConn) Tracker() *tracking.Tracker      { return c.s.push.Tracker() }
func (c clientConn) Track(t *tracking.Tracker) error { return c.s.push.Track(t) }
func (c clientConn) Untrack()                        { c.s.push.Untrack() }

func (c clientConn) CoversAllNodes(cmd *command.Command) bool { return c.s.coversAllNodes(cmd) }
func (c clientConn) InExec() bool                             { return c.s.batch.InExec() }
func (c clientConn) OnWorker() bool                           { return c.s.onWorker() }

func (c clientConn) PausesAllNodes() bool {
	return !c.s.caller.OnClusterPort() && !c.InExec() && c.s.conn != nil
}

func (c clientConn) Defer(call *engine.Call, finish func(*protocol.Writer)) {
	c.s.putAside(forPeers, call, func(out *protocol.Writer, _ func() bool) { finish(out) })
}
