package server

import (
	"context"
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/migrate"
	"github.com/cachedserver/cached/server/internal/push"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/reserve"
)

// standaloneMode is the mode of a node that applies every write immediately and evicts by itself.
type standaloneMode struct {
	srv      *Server
	clock    *standaloneClock
	migrator *migrate.Migrator
}

func (*standaloneMode) join() error { return nil }

func (m *standaloneMode) openLog() {
	srv := m.srv
	srv.log, srv.notifier, srv.runsInline = engine.Solo{Engine: srv.engine}, push.NewLocalNotifier(srv.events, srv.tracking, srv.stale), true
	m.migrator = newMigrator(srv)
	m.clock = newStandaloneClock(srv)
}

func (m *standaloneMode) followConfig() {
	srv, cfg := m.srv, m.srv.config
	cfg.OnChanges([]string{"bind", "port", "tls-port"}, srv.ports.Move)
	cfg.OnChanges([]string{"appendfsync"}, func() error {
		srv.disk.SetSync()
		return nil
	})
	cfg.OnChanges([]string{"appendonly"}, func() error { return srv.disk.SetAppendOnly(cfg.Bool("appendonly")) })
}

func (m *standaloneMode) adoptMaxMemory() {
	m.srv.ks.SetMaxMemory(m.srv.config.Int("maxmemory"))
}

func (m *standaloneMode) tick()               { m.clock.tick() }
func (*standaloneMode) drain(context.Context) {}
func (*standaloneMode) flush()                {}
func (*standaloneMode) abandonRequests()      {}
func (*standaloneMode) closeLog() error       { return nil }

func (m *standaloneMode) checkReplicas() error {
	if !m.srv.isReplica() && !m.srv.replicas.Enough() {
		return errFewReplicas
	}
	return nil
}

func (*standaloneMode) checkClusterPort(*session, *command.Command, [][]byte, command.Flags) error {
	return nil
}

func (*standaloneMode) waitsForOrder(*session, *execContext, *command.Command, [][]byte) bool {
	return false
}

func (*standaloneMode) checkQueueable(*command.Command) error           { return nil }
func (*standaloneMode) peerCongestion() *admit.Barrier                  { return nil }
func (*standaloneMode) appliedTime(int) int64                           { return 0 }
func (*standaloneMode) hasCluster() bool                                { return false }
func (*standaloneMode) sharded(*session) bool                           { return false }
func (*standaloneMode) spans(*session, *command.Command, [][]byte) bool { return false }
func (*standaloneMode) fullFor(*session, *command.Command) bool         { return false }
func (*standaloneMode) fullForScripts() bool                            { return false }

// forecast is needed because a transaction cannot unwind on a standalone node.
func (m *standaloneMode) forecast(s *session, c *engine.Call) (f command.Forecast) {
	queue := s.batch.Transaction().Calls()
	if len(queue) == 0 {
		return f
	}
	cmd, args := c.Cmd, c.Args
	c.Budget.BeginCall()
	for i, q := range queue {
		c.Cmd, c.Args = q.Cmd, q.Args
		m.srv.engine.Forecast(&f, c, i == 0)
	}
	if c.Cmd, c.Args = cmd, args; !f.Large() || f.Bytes <= c.Budget.Free() || !m.srv.ks.Evicts() {
		f.Bytes = 0
	}
	return f
}

func (*standaloneMode) checkWriteSize(int64) error { return nil }

func (m *standaloneMode) writeRoute([][]byte) reserve.Route {
	switch {
	case !m.srv.engine.Journaled():
		return 0
	case m.srv.encryption.Ring().Keys().ID() != "" && m.srv.disk.AppendOnly():
		return reserve.Logged | reserve.Persisted
	}
	return reserve.Logged
}

func (m *standaloneMode) batchRoute(q request.Call) (route reserve.Route) {
	if q.Cmd.Is(command.Write) || q.Cmd.Group == "scripting" && !q.Cmd.Is(command.Read) {
		route = m.writeRoute(q.Args)
	}
	if m.callsStatefulFunction(q) {
		route |= reserve.Detached
	}
	return route
}

// callsStatefulFunction reports whether q runs a function whose library could keep its arguments.
func (m *standaloneMode) callsStatefulFunction(q request.Call) bool {
	if !strings.HasPrefix(q.Cmd.Name, "FCALL") {
		return false
	}
	f := m.srv.scripts.Function(q.Args[1])
	return f != nil && f.Stateful()
}

func (*standaloneMode) largestWrite(free, evictable int64) int64 { return free + evictable }

func (*standaloneMode) stores([]byte) bool         { return true }
func (*standaloneMode) hasOneLeader([][]byte) bool { return true }

func (*standaloneMode) collect(*session, *execContext, *command.Command, [][]byte) bool {
	return false
}

func (*standaloneMode) coordinate(*session, *engine.Call) bool { return false }

func (*standaloneMode) multiKeyParts() *multikey.Pool { return nil }
