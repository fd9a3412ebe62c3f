package server

import (
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/script"
)

// This file connects package session to the other components.

// openSessions creates the sessions' shared state, on which the components that call back into sessions depend.
func (srv *Server) openSessions(commands *session.Commands) {
	srv.sessions = session.New(session.Options{
		Commands: commands, Config: srv.config, Settings: &srv.settings, Keyspace: srv.ks, Engine: srv.engine, Auth: srv.auth,
		Member: &srv.member, Joining: &srv.joining, Pauses: &srv.pauses, Shutdown: srv.shutdown,
		Clock: srv.clock, Logger: srv.logger, Entropy: entropy, Node: sessionNode{srv}, Version: Version, Clustered: srv.clustered(),
	})
}

// connectSessions gives the sessions the remaining components.
func (srv *Server) connectSessions() {
	srv.sessions.Connect(session.Components{
		Log: srv.log, Cluster: srv.cluster.sessions, Scripts: srv.scripts, Heap: srv.heap,
		Disk: srv.disk, Keys: srv.encryption.Ring(), Master: srv.master, Replicas: srv.replicas,
		Network: srv.net, Clients: srv.clients, Sentinel: srv.sentinel, Outages: srv.outages,
		Hub: srv.pubsub, Events: srv.events, Tracking: srv.tracking, Notifier: srv.notifier, Stale: srv.stale,
		Stats: srv.stats, HotKeys: srv.hotKeys, Recorder: srv.recorder,
		Shared: srv.shared, Backups: srv.backups, Feeds: srv.feeds, Mirrors: srv.mirrors, ClusterAdmin: srv.clusterAdmin, Certs: srv.certs,
	})
}

// Sessions returns the state of the node's sessions. Only this module can use the result, and its tests do.
func (srv *Server) Sessions() *session.Service { return srv.sessions }

// sessionNode implements session.Node.
type sessionNode struct{ srv *Server }

func (n sessionNode) WakeCron()                      { n.srv.cron.wakeNow() }
func (n sessionNode) MeasureHeapSoon()               { n.srv.cron.measureHeapSoon() }
func (n sessionNode) PauseCron(paused bool)          { n.srv.cron.paused.Store(paused) }
func (n sessionNode) PauseExpiry(paused bool)        { n.srv.cron.frozen.Store(paused) }
func (n sessionNode) Panicked(p engine.HandlerPanic) { n.srv.broken(p) }
func (n sessionNode) Usage() *info.Usage             { return n.srv.usage() }

func (n sessionNode) Snapshot(set info.Sections, scripted bool, client session.InfoClient) *info.Snapshot {
	usage := &info.Usage{Time: time.Now(), Started: n.srv.started}
	if !scripted {
		usage = n.srv.usage()
	}
	return n.srv.infoSnapshot(usage, infoRequest{sections: set, client: client})
}

func (srv *Server) openClients() {
	srv.clients = clients.New(clients.Options{
		Config: srv.config, Directory: srv.sessions.Directory(), Master: masterConn{srv}, Member: &srv.member, Pause: &srv.pauses,
		Tracking: srv.tracking, Redirects: srv.redirects, Notifier: srv.notifier, Users: srv.auth.Users(), Shutdown: srv.shutdown, Now: srv.Now,
		WriteTimeout: clustersetup.CallTimeout(srv.config),
	})
}

// masterConn implements clients.MasterLink.
type masterConn struct{ srv *Server }

func (m masterConn) Break(match func(remote, local string) bool) bool {
	link := m.srv.master.Link()
	return link != nil && link.Break(match)
}

// idleLuaStates is how many Lua states the interpreter keeps for reuse.
const idleLuaStates = 8

func (srv *Server) openScripting(enabled *command.Table) {
	srv.scripts = scripting.New(scripting.Options{
		Interpreter: script.New(enabled, Version, idleLuaStates), Config: srv.config, Engine: srv.engine,
		Member: &srv.member, Started: srv.started, Clustered: srv.clustered(),
	})
}
