package server

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/pubsubrelay"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/internal/wakeup"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/shard/replica"
)

// clusterMode is the mode of a node whose writes and evictions go through the partitions' logs.
type clusterMode struct {
	srv *Server

	shards     *shard.Log               // the node's engine.Log
	replicated *sharedconfig.Replicated // the cluster side of Server.shared
	broker     *broadcast.Broker        // the node's push.Notifier
	relay      *pubsubrelay.Relay
	ofNodes    *command.Table // Server.table, and the commands that only nodes send

	stopDiskGuard func() // nil without a WAL

	// Commands with keys in several partitions.
	parts   *multikey.Pool
	wakeups *wakeup.Hub
}

func (m *clusterMode) openSharedConfig() {
	srv := m.srv
	m.replicated = sharedconfig.NewReplicated(srv.sharedConfigOptions(), sharedconfig.ClusterOptions{
		Member: &srv.member, Shards: m.shards, Admission: clusterSettings{srv}, Mirrors: srv.mirrors,
	})
	srv.shared, srv.cluster.metadata = m.replicated.Store, m.replicated
	srv.cluster.sessions = &session.Cluster{Shards: m.shards, Metadata: m.replicated, Relay: m.relay, Parts: m.parts, Wakeups: m.wakeups}
}

// importPrefixRules lets the shard log call m.replicated, which is constructed after it.
func (m *clusterMode) importPrefixRules(rules []replica.Rule) { m.replicated.ImportRules(rules) }

func (m *clusterMode) followConfig() {
	cfg := m.srv.config
	for _, name := range []string{"bind", "port", "tls-port"} {
		cfg.OnCheck(name, func(_, _ *config.Value) error { return errDoorsOfMember })
	}
	cfg.OnChanges([]string{"appendfsync"}, m.adoptWALSync)
	cfg.OnChanges([]string{"fill-rate"}, m.adoptFillRate)
	cfg.OnChanges([]string{"cluster-max-write"}, m.adoptLargestWrite)
	cfg.OnChanges([]string{"leaders-follow-traffic"}, m.adoptLeaderPlacement)
	cfg.OnChanges([]string{"read-leases"}, m.adoptReadLeases)
	cfg.OnChanges([]string{"rebuild-evicts"}, m.adoptRebuildEvicts)
	cfg.OnChanges([]string{"save"}, m.warnOfSave)
	cfg.RequireRestart("appendonly", errLogOfMember)
	_, _, _, _, _ = m.adoptLargestWrite(), m.adoptRebuildEvicts(), m.adoptLeaderPlacement(), m.adoptReadLeases(), m.warnOfSave() // they cannot fail
}

func (m *clusterMode) adoptMaxMemory() {
	m.shards.SetMaxMemory(m.srv.config.Int("maxmemory"))
	if node := m.srv.Node(); node != nil {
		node.SetLogBytes(clustersetup.LogBytes(m.srv.config))
	}
}

// adoptFillRate also throttles the resyncs that are in progress.
func (m *clusterMode) adoptFillRate() error {
	if node := m.srv.Node(); node != nil {
		node.SetFillRate(m.srv.config.Int("fill-rate"))
	}
	return nil
}

func (m *clusterMode) adoptLeaderPlacement() error {
	m.shards.SetFollowsTraffic(m.srv.config.Bool("leaders-follow-traffic"))
	return nil
}

func (m *clusterMode) adoptRebuildEvicts() error {
	m.shards.SetRebuildEvicts(m.srv.config.Bool("rebuild-evicts"))
	return nil
}

func (m *clusterMode) adoptReadLeases() error {
	m.shards.SetReadLeases(m.srv.config.Bool("read-leases"))
	return nil
}

func (m *clusterMode) adoptLargestWrite() error {
	m.shards.SetLargestWrite(m.srv.config.Int("cluster-max-write"))
	return nil
}

// adoptWALSync applies appendfsync to the WAL.
func (m *clusterMode) adoptWALSync() error {
	if node := m.srv.Node(); node != nil {
		return node.SetSync(m.srv.config.String("appendfsync"))
	}
	return nil // OpenCluster reads the setting
}

// warnOfSave logs that a cluster does not follow the save schedule.
func (m *clusterMode) warnOfSave() error {
	if cfg := m.srv.config; cfg.SavesReplicas() && cfg.Given("save") {
		m.srv.logger.Warn("cluster nodes ignore the save schedule and save only at shutdown. Set appendonly yes to write changes to disk as they happen",
			"save", cfg.String("save"))
	}
	return nil
}

func (*clusterMode) tick() {}

func (m *clusterMode) loopClock() func(time.Time) int64 { return m.srv.clock.MillisAt }

func (m *clusterMode) appliedTime(p int) int64 { return m.shards.AppliedTime(p) }

func (m *clusterMode) abandonRequests() {
	m.relay.StopClaiming()
	m.shards.AbandonRequests()
}

func (m *clusterMode) closeLog() error {
	defer m.shards.Wait()
	return m.closeCluster()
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
	m.awaitEvents(ctx) // while this node's own subscribers are still connected
}

// lastEventsTimeout limits the wait for keyspace notifications that became due after the drain.
const lastEventsTimeout = time.Second

// owesEvents reports whether keyspace notifications that only this node can publish are outstanding.
func (m *clusterMode) owesEvents() bool {
	return m.srv.events.Classes() != 0 && (m.shards.OwesExpiryEvents() || m.srv.pubsub.Announcing())
}

// awaitEvents waits until the expired keys whose events belong to this node are deleted, and the events are published.
func (m *clusterMode) awaitEvents(ctx context.Context) {
	for m.owesEvents() && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}

// closeCluster leaves the cluster.
func (m *clusterMode) closeCluster() error {
	m.srv.mirrors.Close()
	m.wakeups.Close()
	m.srv.redirects.Close()
	if !m.srv.Hurried() {
		ctx, cancel := context.WithTimeout(context.Background(), lastEventsTimeout)
		defer cancel()
		m.awaitEvents(ctx)
	}
	if m.stopDiskGuard != nil {
		m.stopDiskGuard()
	}
	m.shards.Close()
	m.parts.Close()
	if m.srv.Node() == nil {
		return nil
	}
	m.broker.Close()
	if m.owesEvents() {
		m.doubtEvents()
	}
	m.relay.Close()
	return m.closeNode()
}

// closeNode closes the cluster node and saves its replicas. Unless the user has asked for the save, a node
// that the others can do without skips it, so that a rolling restart does not wait for the disk.
func (m *clusterMode) closeNode() error {
	srv, node := m.srv, m.srv.Node()
	required := srv.shutdown.Saves(srv.config.Given("save"))
	if !srv.savesReplicas() || !srv.shutdown.Saves(true) || !required && node.Redundant() {
		return node.Close()
	}
	srv.disk.CancelBackground() // a partition allows one snapshot at a time
	err := node.SaveAndClose(required && !srv.shutdown.Forced())
	if !required && errors.Is(err, cluster.ErrNotSaved) {
		srv.logger.Error("shutting down without this node's copy of the keys", "err", err)
		return nil
	}
	return err
}

// savesReplicas reports whether the node may save its replicas at shutdown. The default waits until all
// members have it, because older ones make a save on a minority of the nodes wait for an operator.
func (srv *Server) savesReplicas() bool {
	node := srv.Node()
	return srv.config.SavesReplicas() && (srv.config.Given("save") || node == nil || node.Feature() >= meta.FeatureRelease12)
}

// clusterSnapshots is what snapshots need of the node's cluster.
type clusterSnapshots struct{ *clusterMode }

func (m clusterSnapshots) CatchUp() bool {
	return m.srv.Node() == nil || m.shards.CatchUp(catchUpFor)
}

func (m clusterSnapshots) Part() string {
	if m.srv.Node() == nil {
		return ""
	}
	if held, of := m.srv.Node().Held(); held < of {
		return fmt.Sprintf("%d of %d partitions", held, of)
	}
	return ""
}

// catchUpFor limits the wait for replicas on this node to catch up with their leaders.
const catchUpFor = 2 * time.Second

// plannedSplitPause is how long a split may take to be decided, and then to elect its leaders.
const plannedSplitPause = 4 * time.Second

// splitter implements cluster.Splitter.
type splitter struct{ *clusterMode }

func (m splitter) CheckSplit() error {
	if m.shards.Streaming() || m.srv.backups.Active() {
		return errors.New("a backup, migration or change feed is running")
	}
	return nil
}

func (m splitter) Seal(ctx context.Context) error { return m.shards.Seal(ctx) }

func (m splitter) SetUnsplit(unsplit bool) error { return m.shards.SetUnsplit(unsplit) }

func (m splitter) SetCache(count int, c meta.Cache) error { return m.shards.SetCache(count, c) }

func (m splitter) Pause(ctx context.Context) error {
	timeout := clustersetup.CallTimeout(m.srv.config)
	if node := m.srv.Node(); node != nil {
		timeout += max(node.Meta().Colocation.Timeout, plannedSplitPause)
	}
	return m.srv.sessions.PauseForSplit(ctx, timeout)
}

func (m splitter) Resume() {
	m.shards.Unseal()
	m.srv.sessions.ResumeAfterSplit()
}
