package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/internal/process"
	"github.com/cachedserver/cached/server/internal/pubsubrelay"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/shard"
)

// openLog makes the log of a node in a cluster. Until OpenCluster it refuses.
func (m *clusterMode) openLog() {
	srv := m.srv
	m.ofNodes = srv.table.With(multikey.Commands)
	m.shards = shard.New(shard.Options{
		Engine: srv.engine, Table: m.ofNodes, Steps: m.runInParts, StepCommand: multikey.Command, Entropy: srv.entropy, Logger: srv.logger, Clock: srv.clock,
		Settings: func() *command.Settings { return srv.settings.Load() }, Slow: srv.noteSlowOnReplica,
		Run: m.serveRemoteCall, Led: m.leadershipChanged, Unknown: m.importPrefixRules, Moved: m.keysMoved,
		Mirrors: srv.mirrors, Publish: srv.events.Publish, EventsInDoubt: m.doubtEvents, Joining: srv.joining.Closed, Unwritable: m.unwritable, DiskFailed: m.diskFailed,
		Timeout: srv.callTimeout(), Forming: srv.clientPatience(admitFor), Waits: srv.config.Given("cluster-write-timeout"),
		Strict: srv.config.Bool("strict-reads"), Busy: func() time.Duration { return scripting.BusyThreshold(srv.config) }, Exact: srv.o.Listen == nil,
		Durable: srv.config.Bool("appendonly"), Synced: srv.config.Bool("appendonly") && srv.config.String("appendfsync") == "always",
	})
	srv.mirrors.Attach(m.shards)
	m.openMultiKey()
	m.relay = pubsubrelay.New(srv.pubsub, &srv.member, func() bool { return srv.net.Congested() }, srv.ks.MaxMemory)
	m.broker = broadcast.New(broadcast.Options{
		Shards: m.shards, Tracking: srv.tracking, Stale: srv.stale,
		Heed: srv.engine.Track, Publish: m.notifyWhenCommitted, PublishesExpiry: m.shards.PublishesExpiry,
	})
	m.shards.ObserveSpeculations(m.broker)
	srv.log, srv.notifier = m.shards, m.broker
	srv.outages = outage.New(m.shards, &srv.member)
	m.pauseRedirect = func(wake func()) { time.AfterFunc(redirectPause, wake) }
	srv.joining.Close(max(srv.clientPatience(admitFor), time.Nanosecond))
}

// callTimeout is how long a call may wait for a leader.
func (srv *Server) callTimeout() time.Duration {
	return time.Duration(srv.config.Int("cluster-write-timeout")) * time.Second
}

// clientPatience is how long clients wait: cluster-write-timeout where somebody has set it, for that
// is asking to wait, and else the usual time.
func (srv *Server) clientPatience(usual time.Duration) time.Duration {
	if srv.config.Given("cluster-write-timeout") {
		return srv.callTimeout()
	}
	return usual
}

// leadershipChanged is told when this node begins to lead a partition, or ceases to.
func (m *clusterMode) leadershipChanged(p int, term uint64, leads bool) { m.broker.Led(p, term, leads) }

// OpenCluster has the node join its cluster, or begin one, if the configuration names
// one. Clients are served.
func (srv *Server) OpenCluster() error { return srv.mode.join() }

func (m *clusterMode) join() error {
	srv := m.srv
	options, err := m.clusterOptions()
	if err != nil {
		return err
	}
	files := persist.FindFiles(srv.config, srv.encryption.Ring())
	options.Traffic, options.CPU, options.CPUWatcher = m.shards, process.CPU, &srv.cpu
	options.HasData = files.Source != ""
	node, err := cluster.New(options)
	if err != nil {
		return err
	}
	m.shards.Join(node)
	node.OnMetadata(func(s *meta.State) { m.learnMetadata(node, s) })
	m.replicated.Join(node)
	m.broker.Join(node)
	m.relay.Register(node)
	node.Handle(membership.CastLookups, srv.recorder.ServeLookups)
	node.Handle(membership.CallEvents, srv.recorder.ServeEvents)
	node.Handle(membership.CallKill, srv.scripts.ServeKill)
	node.Handle(membership.CallPause, srv.clients.ServePause)
	node.Handle(membership.CallClients, srv.clients.ServeClients)
	node.Handle(membership.CallACLLog, authPeers{srv}.serve)
	node.Handle(membership.CallTurn, m.serveTurn)
	node.Handle(membership.CallSample, srv.advisor.ServeSample)
	node.Handle(membership.CallSampleRules, srv.advisor.ServeSampleRules)
	clusteradmin.ServeSlotKeys(node, srv.engine, m.shards.Go)
	srv.keyStats.Register(node)
	srv.backups.Register(node)
	srv.feeds.Register(node)
	node.Handle(membership.CallMirrors, srv.mirrors.ServeFigures)
	if err := node.Start(); err != nil {
		return err
	}
	srv.member.Attach(node)
	if err := m.adoptWALSync(); err != nil { // a client may have changed it since the options were read
		return err
	}
	node.OnTopology(srv.outages.Observe)
	node.OnTopology(m.relay.Observe)
	m.shards.Start()
	m.broker.Start()
	srv.dataImport.Start(node, files)
	srv.sentinel.Start()
	return nil
}

// adoptWALSync applies appendfsync to the WAL.
func (m *clusterMode) adoptWALSync() error {
	if node := m.srv.Node(); node != nil {
		return node.SetSync(m.srv.config.String("appendfsync"))
	}
	return nil // OpenCluster reads the setting
}

// Ready says why this node should get no clients yet; nil: it may have them.
func (srv *Server) Ready() error {
	if srv.Node() == nil {
		return nil
	}
	if ready, why := srv.Node().Ready(); !ready {
		return errors.New(why)
	}
	return srv.reachable()
}

// reachable says why clients should not come although the node has all its replicas.
func (srv *Server) reachable() error {
	if srv.Node().Meta().Born() && srv.joining.Closed() {
		return errNotInForce
	}
	if srv.loads() {
		return errImporting
	}
	if srv.outages.CutOff() {
		return errCutOff
	}
	return nil
}

// Node is this node of its cluster; nil: it is alone.
func (srv *Server) Node() *cluster.Node { return srv.member.Node() }

func (m *clusterMode) diskFailed(id cluster.NodeID) bool {
	node := m.srv.Node()
	return node != nil && node.WALFailed(id)
}

func (m *clusterMode) unwritable(p int) bool {
	node := m.srv.Node()
	return node != nil && node.Unwritable(p)
}

// SetProcessors tells how many processors the process has from now on.
func (srv *Server) SetProcessors(n int) { srv.net.SetProcessors(n) }

// vitals are what `cached nodes` tells of this node's memory.
func (srv *Server) vitals() cluster.Vitals {
	m, keys := srv.ks.Memory(), int64(0)
	for _, db := range srv.ks.Stats().Databases {
		keys += int64(db.Keys)
	}
	last, unready := srv.recorder.Last(), ""
	if srv.Node() != nil { // others may ask before the start is over
		if err := srv.reachable(); err != nil {
			unready = err.Error()
		}
	}
	persistence := cluster.PersistenceNone
	if srv.config.Bool("appendonly") {
		persistence = cluster.PersistenceLog
	} else if srv.config.SavesReplicas() {
		persistence = cluster.PersistenceSave
	}
	return cluster.Vitals{
		Persistence: persistence, Symptoms: srv.samples.symptoms.Report(),

		MemoryUsed: m.Used, MemoryMax: srv.ks.MaxMemory(), Dataset: m.Dataset, Keys: keys,
		Commands: last[activity.Commands], P99: last[activity.P99], Unready: unready, Certificates: srv.certs.Expiry(),
	}
}

func portOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port)
	return n
}

// drain hands over what this node leads.
func (m *clusterMode) drain(ctx context.Context) {
	if m.srv.Node() == nil {
		return
	}
	var returned sync.WaitGroup
	defer returned.Wait()
	returned.Go(m.shards.ReturnReadLeases)
	if err := m.srv.Node().Drain(ctx); err != nil {
		m.srv.logger.Warn("shutting down before other nodes have taken over this node's partitions", "err", err)
	}
}

// closeCluster leaves the cluster.
func (m *clusterMode) closeCluster() error {
	m.srv.mirrors.Close()
	m.wakeups.Close()
	m.shards.Close()
	m.parts.Close()
	if m.srv.Node() == nil {
		return nil
	}
	m.broker.Close()
	m.relay.Close()
	return m.closeNode()
}

// notifyWhenCommitted publishes an event in a cluster, where a change can still be rolled back.
func (m *clusterMode) notifyWhenCommitted(ev *command.Event) {
	if m.srv.events.Classes()&ev.Class != 0 {
		m.shards.Publish(ev)
	}
}

func (m *clusterMode) doubtEvents() {
	if m.srv.events.Classes() != 0 && m.srv.member.Supports(meta.FeatureRelease10) {
		m.srv.pubsub.DoubtEvents()
	}
}
