package server

import (
	"github.com/cachedserver/cached/server/internal/debugcmd"
)

func debugCommands() []local { return adminRows(debugcmd.Commands(), debugHandler) }

func debugHandler(s *session) debugcmd.Handler {
	srv := s.srv
	h := debugcmd.Handler{
		Conn: debugConn{s}, Switches: debugConn{s},
		Keyspace: srv.ks, Log: srv.log, Table: srv.table, Disk: srv.disk, Replicas: srv.replicas,
		Scripts: srv.scripts, Leak: &srv.heap.Leak, Logger: srv.logger, Closing: srv.shutdown.Closing(),
	}
	srv.mode.configureDebug(&h)
	return h
}

// debugConn implements debugcmd.Conn and debugcmd.Switches.
type debugConn struct{ s *session }

func (c debugConn) DB() int                 { return c.s.caller.DB() }
func (c debugConn) Flush()                  { c.s.srv.mode.flush() }
func (c debugConn) PauseCron(paused bool)   { c.s.srv.cron.paused.Store(paused) }
func (c debugConn) PauseExpiry(paused bool) { c.s.srv.cron.frozen.Store(paused) }
func (c debugConn) OpenScripts(open bool)   { c.s.srv.scripts.SetUnrestricted(open) }
