package session

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/debugcmd"
	"github.com/cachedserver/cached/server/internal/diagnostics"
	"github.com/cachedserver/cached/server/internal/hotkeys"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/tracing"
	"github.com/cachedserver/cached/server/slots"
)

func diagnosticCommands() []local {
	return adminRows(diagnostics.Commands(), func(s *session) diagnostics.Handler {
		return diagnostics.NewHandler(s.srv.stats, s.srv.enabled, s.srv.version)
	})
}

func hotKeysCommands() []local {
	return adminRows(hotkeys.Commands(), func(s *session) *hotkeys.Tracker { return s.srv.hotKeys })
}

func infoCommands() []local {
	return adminRows(info.Commands(), func(s *session) info.Handler { return info.Handler{Conn: infoConn{s}} })
}

func memoryCommands() []local {
	return adminRows(info.MemoryCommands(), func(s *session) info.MemoryHandler {
		return info.MemoryHandler{Keyspace: s.srv.ks, Node: infoConn{s}}
	})
}

// InfoClient is the client of a cluster node whose INFO is being collected.
type InfoClient interface {
	// SeesOneServer reports whether the cluster is hidden from the client.
	SeesOneServer() bool
	// OnStandalonePort reports whether port-mode standalone applies to the client.
	OnStandalonePort() bool
	// Scope returns the member whose keys are counted, or "" for all members.
	Scope() cluster.NodeID
	// Place returns the node's master and replicas as the client's port shows them.
	Place() (leader *slots.Node, replicas []*slots.Node)
}

// infoConn implements info.Conn and InfoClient.
type infoConn struct{ s *session }

func (c infoConn) Snapshot(set info.Sections, scripted bool) *info.Snapshot {
	snapshot := c.s.srv.node.Snapshot(set, scripted, c)
	snapshot.Memory.DatabasePolicy = c.s.srv.ks.DatabasePolicy(c.s.caller.DB())
	c.s.showInfo(snapshot)
	return snapshot
}

func (c infoConn) SeesOneServer() bool    { return c.s.seesOneServer() }
func (c infoConn) OnStandalonePort() bool { return c.s.onStandalonePort() }

func (c infoConn) Scope() cluster.NodeID {
	if !c.s.caller.OnClusterPort() || !c.s.srv.cluster.shards.Up() {
		return ""
	}
	return c.s.master()
}

func (c infoConn) Place() (leader *slots.Node, replicas []*slots.Node) {
	at := c.s.clusterPlace()
	return at.leader, at.replicas
}

func (c infoConn) Reply(call *engine.Call, set info.Sections, write func(*protocol.Writer)) {
	// The key counts cover all nodes, except on the cluster port.
	if c.s.srv.clustered && set.Has(info.SectionKeyspace) && !c.s.caller.OnClusterPort() && !c.s.onWorker() {
		c.s.putAside(forPeers, call, func(out *protocol.Writer, _ func() bool) { write(out) })
		return
	}
	write(call.Out)
}

func (c infoConn) Unlocked() info.Sections { return c.s.srv.mode.unlockedInfo() }

func (c infoConn) Footprint() *info.Footprint {
	srv := c.s.srv
	f := &info.Footprint{
		Usage: *srv.node.Usage(), Backlog: srv.replicas.BacklogBytes(), ClientBuffers: srv.clientBytes(), Connections: srv.net.Len(),
	}
	c.s.showKeyspace(&f.Keyspace)
	return f
}

func debugCommands() []local { return adminRows(debugcmd.Commands(), debugHandler) }

func debugHandler(s *session) debugcmd.Handler {
	srv := s.srv
	h := debugcmd.Handler{
		Conn: debugConn{s}, Switches: debugConn{s},
		Keyspace: srv.ks, Log: srv.log, Table: srv.table, Disk: srv.disk, Replicas: srv.replicas,
		Scripts: srv.scripts, Leak: &srv.heap.Leak, Logger: srv.logger, Closing: srv.shutdown.Closing(),
	}
	if srv.cluster != nil {
		h.Shards = srv.cluster.shards
	}
	return h
}

// debugConn implements debugcmd.Conn and debugcmd.Switches.
type debugConn struct{ s *session }

func (c debugConn) DB() int                 { return c.s.caller.DB() }
func (c debugConn) Flush()                  { c.s.srv.mode.flush() }
func (c debugConn) PauseCron(paused bool)   { c.s.srv.node.PauseCron(paused) }
func (c debugConn) PauseExpiry(paused bool) { c.s.srv.node.PauseExpiry(paused) }
func (c debugConn) OpenScripts(open bool)   { c.s.srv.scripts.SetUnrestricted(open) }

func traceCommands() []local {
	return adminRows(tracing.Commands(), func(s *session) tracing.Handler {
		return tracing.Handler{Traces: &s.srv.traces, Keyspace: s.srv.ks, CheckMonitor: s.checkMayMonitor}
	})
}

func (s *session) checkMayMonitor(now int64) error {
	cmd, args := s.srv.table.Find("monitor"), [][]byte{[]byte("MONITOR")}
	if s.may(cmd, args) {
		return nil
	}
	return s.forbid(cmd, args, now)
}
