package server

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/internal/backupsource"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/internal/dataimport"
	"github.com/cachedserver/cached/server/internal/debugcmd"
	"github.com/cachedserver/cached/server/internal/listen"
	"github.com/cachedserver/cached/server/internal/migrate"
	"github.com/cachedserver/cached/server/internal/mirroring"
	"github.com/cachedserver/cached/server/internal/push"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// modeComponents sets the fields that depend on the mode in each component's options or command handler.
type modeComponents interface {
	configureKeyspace(*store.Options)
	configurePubSub(*pubsub.Options)
	configurePush(*push.Options)
	configureScripting(*scripting.Options)
	configureDisk(*persist.Options)
	configureBackups(*backupsource.Options)
	configureNetwork(*network.Options)
	configureReplication(*replication.Options)
	configureFeeds(*changefeed.Options)
	configureImport(*dataimport.Options)
	configureRecorder(*recorder.Options)
	configureClusterAdmin(*clusteradmin.Options)
	configureSentinel(*sentinel.Options)
	configurePorts(*listen.Options)
	configureDebug(*debugcmd.Handler)
	configureMirroring(*mirroring.Handler)
	configureMigrate(*migrate.Handler)
}

func (m *clusterMode) configureKeyspace(o *store.Options) {
	o.Partitions = m.srv.clusterSetup().Partitions()
}

func (m *clusterMode) configurePubSub(o *pubsub.Options) {
	o.Spread = func(encoded []byte) { m.relay.Spread(encoded) } // the relay is made after the hub
	o.ChargeRemote = m.srv.ks.Account(reserve.Clients)
	o.KeepsCounts = m.srv.exactPubSub
	o.CanMarkEvents = func() bool { return m.srv.member.Supports(meta.FeatureRelease7) }
}

func (m *clusterMode) configurePush(o *push.Options) {
	o.Relay, o.Shards = m.relay, m.shards
}

func (*clusterMode) configureScripting(o *scripting.Options) {
	o.Clustered = true
}

func (m *clusterMode) configureDisk(o *persist.Options) {
	o.Cluster = clusterSnapshots{m}
}

func (m *clusterMode) configureBackups(o *backupsource.Options) {
	o.Shards = m.shards
}

func (m *clusterMode) configureNetwork(o *network.Options) {
	o.HandedOver = m.shards.Flush
}

func (m *clusterMode) configureReplication(o *replication.Options) {
	o.Cluster = &m.srv.member
}

func (m *clusterMode) configureFeeds(o *changefeed.Options) {
	o.Shards, o.Metadata = m.shards, m.replicated
}

func (m *clusterMode) configureImport(o *dataimport.Options) {
	o.Log = m.shards
}

func (m *clusterMode) configureRecorder(o *recorder.Options) {
	o.Shards = m.shards
}

func (m *clusterMode) configureClusterAdmin(o *clusteradmin.Options) {
	o.Partitions = m.shards
}

func (m *clusterMode) configureSentinel(o *sentinel.Options) {
	o.Member = &m.srv.member
}

func (m *clusterMode) configurePorts(o *listen.Options) {
	o.ClusterHandler = clusterListener{connHandler: connHandler{m.srv}, port: batch.ClusterPort}
	o.ReplicaHandler = clusterListener{connHandler: connHandler{m.srv}, port: batch.ReplicaPort}
}

func (m *clusterMode) configureDebug(h *debugcmd.Handler) {
	h.Shards = m.shards
}

func (m *clusterMode) configureMirroring(h *mirroring.Handler) {
	h.Metadata = m.replicated
}

// configureMigrate sets no Migrator, so the handler refuses MIGRATE.
func (*clusterMode) configureMigrate(*migrate.Handler) {}

func (m *standaloneMode) configureNetwork(o *network.Options) { o.Millis = m.clock.millisAt }
func (m *standaloneMode) configureMigrate(h *migrate.Handler) { h.Migrator = m.migrator }

// The other components default to a standalone node.

func (*standaloneMode) configureKeyspace(*store.Options)            {}
func (*standaloneMode) configurePubSub(*pubsub.Options)             {}
func (*standaloneMode) configurePush(*push.Options)                 {}
func (*standaloneMode) configureScripting(*scripting.Options)       {}
func (*standaloneMode) configureDisk(*persist.Options)              {}
func (*standaloneMode) configureBackups(*backupsource.Options)      {}
func (*standaloneMode) configureReplication(*replication.Options)   {}
func (*standaloneMode) configureFeeds(*changefeed.Options)          {}
func (*standaloneMode) configureImport(*dataimport.Options)         {}
func (*standaloneMode) configureRecorder(*recorder.Options)         {}
func (*standaloneMode) configureClusterAdmin(*clusteradmin.Options) {}
func (*standaloneMode) configureSentinel(*sentinel.Options)         {}
func (*standaloneMode) configurePorts(*listen.Options)              {}
func (*standaloneMode) configureDebug(*debugcmd.Handler)            {}
func (*standaloneMode) configureMirroring(*mirroring.Handler)       {}
