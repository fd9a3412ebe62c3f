package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/debugcmd"
	"github.com/cachedserver/cached/server/internal/hotkeys"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/store"
)

// standaloneMode is the mode of a node that applies every write immediately and evicts by itself.
type standaloneMode struct{ srv *Server }

func (standaloneMode) configureStore(*store.Options)     {}
func (standaloneMode) configureHub(*pubsub.Options)      {}
func (standaloneMode) configureDisk(*persist.Options)    {}
func (standaloneMode) configureNetwork(*network.Options) {}

func (standaloneMode) configureScripting(*scripting.Options)     {}
func (standaloneMode) configureReplication(*replication.Options) {}
func (standaloneMode) configureRecorder(*recorder.Options)       {}
func (standaloneMode) configureDebug(*debugcmd.Handler)          {}
func (standaloneMode) newHotKeys() *hotkeys.Tracker              { return hotkeys.New(false) }
func (standaloneMode) join() error                               { return nil }

func (m standaloneMode) openLog() {
	srv := m.srv
	srv.log, srv.notifier, srv.runsInline = engine.Solo{Engine: srv.engine}, localNotifier{srv}, true
	srv.migrator = newMigrator(srv)
	srv.ownClock = newStandaloneClock(srv)
}

func (m standaloneMode) followConfig() {
	srv, cfg := m.srv, m.srv.config
	cfg.OnChanges([]string{"bind", "port", "tls-port"}, srv.ports.Move)
	cfg.OnChanges([]string{"appendfsync"}, func() error {
		srv.disk.SetSync()
		return nil
	})
	cfg.OnChanges([]string{"appendonly"}, func() error { return srv.disk.SetAppendOnly(cfg.Bool("appendonly")) })
}

func (m standaloneMode) adoptMaxMemory() error {
	m.srv.ks.SetMaxMemory(m.srv.config.Int("maxmemory"))
	return nil
}

func (standaloneMode) flush()           {}
func (standaloneMode) abandonRequests() {}
func (standaloneMode) closeLog() error  { return nil }

func (m standaloneMode) checkReplicas() error {
	if !m.srv.isReplica() && !m.srv.replicas.Enough() {
		return errFewReplicas
	}
	return nil
}

func (standaloneMode) checkQueueable(*command.Command) error           { return nil }
func (standaloneMode) hasCluster() bool                                { return false }
func (standaloneMode) sharded(*session) bool                           { return false }
func (standaloneMode) spans(*session, *command.Command, [][]byte) bool { return false }
func (standaloneMode) fullFor(*session, *command.Command) bool         { return false }
func (standaloneMode) fullForScripts() bool                            { return false }

func (standaloneMode) forecast(s *session, l *execContext, cmd *command.Command, args [][]byte) command.Forecast {
	return s.forecast(l, cmd, args)
}

func (standaloneMode) coverWrites(b *command.Budget) { b.CoverWrites(false) }
func (standaloneMode) forwards([]byte) bool          { return false }
func (standaloneMode) checkWriteSize(int64) error    { return nil }

// makeRoom only refuses a write that cannot fit, because the node evicts as the arguments are charged.
func (m standaloneMode) makeRoom(_ *session, long *longCommand) {
	size := int64(long.omitted)
	if !long.cmd.Is(command.DenyOOM) || long.fitting >= size {
		return
	}
	if free, evictable := long.room(); size > free+evictable {
		long.refuse(errWriteCannotFit(size, max(free+evictable, 0)))
		return
	}
	long.fitting = size
}

func (standaloneMode) proposeExec(*session, *execContext, *command.Command, [][]byte) bool {
	return false
}

func (standaloneMode) cacheScripts([]queued)                   {}
func (standaloneMode) planCalls(*session, []queued) [][][]byte { return nil }

// scriptAborted prevents the final snapshot, because the script's writes cannot be rolled back.
func (m standaloneMode) scriptAborted() { m.srv.scripts.MarkTorn() }

func (standaloneMode) putBack(int, *command.Command, [][]byte, *protocol.Writer) {}
