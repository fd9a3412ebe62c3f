package server

import (
	"context"
	"time"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/push"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
)

// standaloneMode is the mode of a node that applies every write immediately and evicts by itself.
type standaloneMode struct {
	srv   *Server
	clock *standaloneClock
}

func (*standaloneMode) join() error { return nil }

func (m *standaloneMode) openLog() {
	srv := m.srv
	srv.log, srv.notifier = engine.Solo{Engine: srv.engine}, push.NewLocalNotifier(srv.events, srv.tracking, srv.stale)
	m.clock = newStandaloneClock(srv)
	srv.heap = goheap.NewStandalone(srv.ks, srv.started)
	if srv.o.IgnoreHeap {
		srv.heap.Reset(goheap.Empty{})
	}
}

func (m *standaloneMode) openSharedConfig() {
	m.srv.shared = sharedconfig.NewStandalone(m.srv.sharedConfigOptions())
	m.srv.shared.LogOverrides()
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

func (m *standaloneMode) tick() { m.clock.tick() }

func (*standaloneMode) drain(context.Context) {}

func (*standaloneMode) abandonRequests() {}

func (*standaloneMode) closeLog() error { return nil }

func (*standaloneMode) appliedTime(int) int64 { return 0 }

func (*standaloneMode) collectInfo(*info.Snapshot, infoRequest) {}

func (m *standaloneMode) loopClock() func(time.Time) int64 { return m.clock.millisAt }
