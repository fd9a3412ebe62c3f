package session

import (
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/backupsource"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/certs"
	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/hotkeys"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/migrate"
	"github.com/cachedserver/cached/server/internal/mirroring"
	"github.com/cachedserver/cached/server/internal/monitor"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/internal/pause"
	"github.com/cachedserver/cached/server/internal/pubsubrelay"
	"github.com/cachedserver/cached/server/internal/push"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/internal/shutdown"
	"github.com/cachedserver/cached/server/internal/throttle"
	"github.com/cachedserver/cached/server/internal/tracing"
	"github.com/cachedserver/cached/server/internal/wakeup"
	"github.com/cachedserver/cached/server/invalidations"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/tracking"
)

// Options are the dependencies that exist before the components which call back into the sessions.
type Options struct {
	Commands *Commands
	Config   *config.Config
	Settings *atomic.Pointer[command.Settings] // of data commands
	Keyspace *store.Keyspace
	Engine   *engine.Engine
	Auth     *auth.Authority

	Member   *membership.Membership
	Joining  *admit.Barrier // see cluster_admission.go
	Pauses   *pause.Gate    // of CLIENT PAUSE
	Shutdown *shutdown.State

	Clock     *clock.Clock
	Logger    *slog.Logger
	Entropy   func() uint64 // returns bits that nobody can guess
	Node      Node
	Version   string
	Clustered bool // Connect will get a Cluster
}

// Components are the dependencies that are constructed after the Service.
type Components struct {
	// Running commands.
	Log      engine.Log
	Cluster  *Cluster // nil on a standalone node
	Scripts  *scripting.Scheduler
	Heap     *goheap.Account
	Disk     *persist.Disk
	Keys     *atrest.Ring // encrypt the files
	Master   *replication.Follower
	Replicas *replicas.Set

	// Connections.
	Network  *network.Server
	Clients  *clients.Registry
	Sentinel *sentinel.Service
	Outages  *outage.Tracker

	// Messages to clients.
	Hub      *pubsub.Hub
	Events   *push.Events
	Tracking *tracking.Table
	Notifier push.Notifier
	Stale    *invalidations.Ring

	// Statistics.
	Stats    *stats.Stats
	HotKeys  *hotkeys.Tracker
	Recorder *recorder.Recorder

	// Sessions only pass these on to administrative commands.
	Shared       *sharedconfig.Store
	Backups      *backupsource.Source
	Feeds        *changefeed.Source
	Mirrors      *mirroring.Mirrors
	ClusterAdmin *clusteradmin.Cluster
	Certs        *certs.Store
}

// Cluster has the components that only a cluster node has.
type Cluster struct {
	Shards   *shard.Log
	Metadata *sharedconfig.Replicated
	Relay    *pubsubrelay.Relay
	Parts    *multikey.Pool
	Wakeups  *wakeup.Hub
}

// Node is what the sessions need from the node besides its components.
type Node interface {
	// WakeCron has the background work done now. It never blocks.
	WakeCron()
	// MeasureHeapSoon has the Go heap measured before the next sample.
	MeasureHeapSoon()
	// PauseCron implements DEBUG PAUSE-CRON.
	PauseCron(paused bool)
	// PauseExpiry implements DEBUG SET-ACTIVE-EXPIRE.
	PauseExpiry(paused bool)
	// Panicked reports a handler that has panicked.
	Panicked(engine.HandlerPanic)
	// Usage reads the counters that INFO and MEMORY share. It takes the stripes.
	Usage() *info.Usage
	// Snapshot collects sections of INFO. It takes no stripes if a script calls the command.
	Snapshot(set info.Sections, scripted bool, client InfoClient) *info.Snapshot
}

// Service is the state that the sessions of a node share. Any goroutine may call its exported methods.
type Service struct {
	// From Options.
	table      *command.Table
	enabled    *command.Table // table without the commands that rename-command disables
	locals     []localHandler // by command ID
	config     *config.Config
	settings   *atomic.Pointer[command.Settings]
	ks         *store.Keyspace
	engine     *engine.Engine
	auth       *auth.Authority
	member     *membership.Membership
	joining    *admit.Barrier
	pauses     *pause.Gate
	shutdown   *shutdown.State
	clock      *clock.Clock
	logger     *slog.Logger
	entropy    func() uint64
	node       Node
	version    string
	clustered  bool
	runsInline bool // the log runs a call on the caller's thread, so a slow one must move to a worker

	// From Components.
	log          engine.Log
	scripts      *scripting.Scheduler
	heap         *goheap.Account
	disk         *persist.Disk
	master       *replication.Follower
	replicas     *replicas.Set
	net          *network.Server
	clients      *clients.Registry
	sentinel     *sentinel.Service
	outages      *outage.Tracker
	pubsub       *pubsub.Hub
	events       *push.Events
	tracking     *tracking.Table
	notifier     push.Notifier
	stale        *invalidations.Ring
	stats        *stats.Stats
	hotKeys      *hotkeys.Tracker
	recorder     *recorder.Recorder
	shared       *sharedconfig.Store
	backups      *backupsource.Source
	feeds        *changefeed.Source
	mirrors      *mirroring.Mirrors
	clusterAdmin *clusteradmin.Cluster

	// Parts that only sessions use.
	mode           mode
	cluster        *clusterMode // the mode in a cluster, and otherwise nil
	claims         *claim.Node
	batches        *batch.Service
	pushes         *push.Service
	migrator       *migrate.Migrator // nil in a cluster, which refuses MIGRATE
	nobody         *batch.Identity   // shared by the sessions that have not logged in or set a name
	replicaSession *session          // runs a master's commands; it has no connection
	monitors       monitor.Feed
	traces         tracing.Traces

	// Settings, in the form in which the hot path reads them.
	limits atomic.Pointer[requestLimits]
	strict atomic.Pointer[strictness]

	// Running commands.
	loops    []*execContext  // of the event loops, by index
	contexts sync.Pool       // of *execContext, for goroutine connections and workers
	borrowed atomic.Int64    // changes made with execution contexts from the pool
	workers  *engine.Workers // run slow commands
	readers  *engine.Workers // run commands that mostly wait

	// Waiting sessions, and the memory of all.
	blocked      blockedCount  // sessions in blocking commands
	splitPause   admit.Barrier // see cluster_split.go
	throttle     throttle.Gate // sessions that wait because too much work is in flight
	waits        waitMeters
	clientMemory clientMemory
	isolation    outage.Isolation
}

// minWorkers keeps a few slow commands from holding up the others that need a
// worker, on machines with few processors.
const minWorkers = 4

// New returns a Service whose methods can be given to other components as callbacks. Before Connect, it serves nobody,
// and only Charge, Changes, Throttled and SetMaxBulk may be called.
func New(o Options) *Service {
	srv := &Service{
		table: o.Commands.table, enabled: o.Commands.enabled, locals: o.Commands.locals, config: o.Config, settings: o.Settings, ks: o.Keyspace, engine: o.Engine, auth: o.Auth,
		member: o.Member, joining: o.Joining, pauses: o.Pauses, shutdown: o.Shutdown,
		clock: o.Clock, logger: o.Logger, entropy: o.Entropy, node: o.Node, version: o.Version, clustered: o.Clustered, runsInline: !o.Clustered,
	}
	srv.nobody = &batch.Identity{User: o.Auth.Default()}
	srv.readers = engine.NewWorkers(mostReaders)
	srv.workers = engine.NewWorkers(max(minWorkers, runtime.GOMAXPROCS(0)))
	srv.openThrottle()
	return srv
}

// Connect completes the Service. It must be called once, before any port opens.
func (srv *Service) Connect(c Components) {
	srv.log, srv.scripts, srv.heap = c.Log, c.Scripts, c.Heap
	srv.disk, srv.master, srv.replicas = c.Disk, c.Master, c.Replicas
	srv.net, srv.clients, srv.sentinel, srv.outages = c.Network, c.Clients, c.Sentinel, c.Outages
	srv.pubsub, srv.events, srv.tracking, srv.notifier, srv.stale = c.Hub, c.Events, c.Tracking, c.Notifier, c.Stale
	srv.stats, srv.hotKeys, srv.recorder = c.Stats, c.HotKeys, c.Recorder
	srv.shared, srv.backups, srv.feeds, srv.mirrors, srv.clusterAdmin = c.Shared, c.Backups, c.Feeds, c.Mirrors, c.ClusterAdmin
	srv.claims = &claim.Node{
		Keyspace: srv.ks, Config: srv.config, Table: srv.table, Engine: srv.engine, Scripts: srv.scripts, Network: srv.net, Heap: srv.heap,
		ClientBound: &srv.clientMemory.bound, EncryptsLog: func() bool { return c.Keys.Keys().ID() != "" && c.Disk.AppendOnly() },
	}
	if c.Cluster != nil {
		srv.cluster = newClusterMode(srv, c.Cluster)
		srv.mode, srv.claims.Cluster = srv.cluster, c.Cluster.Shards
	} else {
		srv.mode = &standaloneMode{srv}
		srv.migrator = migrate.New(migrate.Options{Log: srv.log, Table: srv.table, Dialer: c.Certs, Now: srv.clock.Now, Changes: &srv.borrowed})
	}
	srv.contexts.New = func() any { return srv.newExecContext(srv.stats.Shared()) }
	for i := range srv.net.Loops() {
		srv.loops = append(srv.loops, srv.newExecContext(srv.stats.Shard(i)))
	}
	srv.openPushes()
	srv.openBatches()
	srv.replicaSession = srv.allocSession(nil, batch.ClientPort)
	srv.replicaSession.set(authenticated)
}

// loads tells whether the node is reading what it is to hold.
func (srv *Service) loads() bool { return srv.disk.Loading() }

// isReplica reports whether the node has a master.
func (srv *Service) isReplica() bool { return srv.master.Active() }

// Figures are the statistics of all sessions.
type Figures struct {
	Bytes                int64 // of the sessions and their buffers
	Evicted              int64 // sessions that were closed for their memory
	BlockedWithTimeout   int64
	BlockingTransactions int64 // started by blocking commands with keys in several partitions
}

// Figures returns the statistics without visiting the sessions.
func (srv *Service) Figures() Figures {
	return Figures{
		Bytes: srv.clientBytes(), Evicted: srv.clientMemory.evicted.Load(),
		BlockedWithTimeout: srv.blocked.timed.Load(), BlockingTransactions: srv.blocked.transactions.Load(),
	}
}
