package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/monitor"
	"github.com/cachedserver/cached/server/network"
)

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
