package session

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/monitor"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/tracking"
)

// Reasons that the server gives for closing a connection.
var (
	errKilled  = errors.New("the connection was closed by CLIENT KILL or by a change to its ACL user")
	errEvicted = errors.New("client evicted because client buffers exceed maxmemory-clients")
)

func clientCommands() []local {
	return adminRows(clients.Commands(), func(s *session) clients.Handler {
		return clients.Handler{Registry: s.srv.clients, Conn: clientConn{s}}
	})
}

// Directory returns the sessions as package clients sees them.
func (srv *Service) Directory() clients.Directory { return clientDirectory{srv} }

// clientDirectory implements clients.Directory.
type clientDirectory struct{ srv *Service }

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

// clientConn implements clients.Client and clients.Conn.
type clientConn struct{ s *session }

func (c clientConn) ID() uint64                  { return c.s.conn.ID() }
func (c clientConn) Settings() *clients.Settings { return &c.s.settings }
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

func (c clientConn) NotePause(text, detail string) {
	c.s.srv.recorder.NoteChange(c.s.actor(), activity.KindLatency, text, detail)
}

func (c clientConn) PausesAllNodes() bool {
	return !c.s.caller.OnClusterPort() && !c.InExec() && c.s.conn != nil
}

func (c clientConn) Defer(call *engine.Call, finish func(*protocol.Writer)) {
	c.s.putAside(forPeers, call, func(out *protocol.Writer, _ func() bool) { finish(out) })
}

func monitorCommands() []local {
	return adminRows(monitor.Commands(), func(s *session) monitor.Handler {
		return monitor.Handler{Feed: &s.srv.monitors, Conn: monitorConn{s}}
	})
}

// monitorConn connects a session to package monitor, as a watcher and as a source of commands.
type monitorConn struct{ s *session }

// BecomeMonitor applies the output limit of subscribers, which disconnects a monitor that reads too slowly.
func (c monitorConn) BecomeMonitor() (monitor.Watcher, bool) {
	if c.s.is(monitoring) {
		return nil, false
	}
	c.s.set(monitoring)
	c.s.conn.SetClass(network.PubSub)
	return c.s.conn, true
}

// show reports a command that the client has run.
func (c monitorConn) show(cmd *command.Command, args [][]byte) {
	if monitor.Shows(cmd) {
		c.send(c.source(), cmd, args)
	}
}

// showScript reports the command that starts a script, ahead of the script's own commands. Its
// SkipMonitor flag prevents a second report.
func (c monitorConn) showScript(cmd *command.Command, args [][]byte) { c.send(c.source(), cmd, args) }

// showCalled reports a command that a script has called.
func (c monitorConn) showCalled(cmd *command.Command, args [][]byte) {
	if monitor.Shows(cmd) {
		c.send("lua", cmd, args)
	}
}

func (c monitorConn) send(source string, cmd *command.Command, args [][]byte) {
	c.s.srv.monitors.Send(c.s.caller.DB(), source, c.s.redact(cmd, args))
}

func (c monitorConn) source() string {
	if c.s.is(unixSocket) {
		return "unix:" + c.s.srv.config.String("unixsocket")
	}
	return c.s.conn.RemoteAddr()
}
