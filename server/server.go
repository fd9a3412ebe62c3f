package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/advisor"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/backupsource"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/certs"
	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/cpuwatch"
	"github.com/cachedserver/cached/server/internal/dataimport"
	"github.com/cachedserver/cached/server/internal/encryption"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/hotkeys"
	"github.com/cachedserver/cached/server/internal/keystats"
	"github.com/cachedserver/cached/server/internal/listen"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/mirroring"
	"github.com/cachedserver/cached/server/internal/monitor"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/internal/pause"
	"github.com/cachedserver/cached/server/internal/push"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/internal/sharedconfig"
	"github.com/cachedserver/cached/server/internal/shutdown"
	"github.com/cachedserver/cached/server/internal/throttle"
	"github.com/cachedserver/cached/server/internal/tracing"
	"github.com/cachedserver/cached/server/invalidations"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/ratelimit"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/tracking"
)

// Server is one node. It constructs the components, connects them, and runs the clients' sessions.
type Server struct {
	o      Options
	config *config.Config
	logger *slog.Logger
	mode   mode

	started time.Time
	runID   string // 40 hex digits, new at each start
	clock   *clock.Clock

	jumpedClock atomic.Pointer[standaloneClock] // set while a standalone node has a forward step to take

	warned   sync.Map // messages that warnOnce has logged
	halt     func()   // exits immediately; tests replace it
	cron     *cron
	shutdown *shutdown.State

	// Data and its files.
	ks         *store.Keyspace
	engine     *engine.Engine
	log        engine.Log // orders writes
	runsInline bool       // the log runs a call on the caller's thread, so a slow one must move to a worker
	heap       *goheap.Account
	disk       *persist.Disk
	encryption *encryption.Keys
	backups    *backupsource.Source
	feeds      *changefeed.Source
	dataImport *dataimport.Importer

	// Settings, in the form in which the hot path reads them.
	shared   *sharedconfig.Store
	settings atomic.Pointer[command.Settings]
	limits   atomic.Pointer[requestLimits]
	strict   atomic.Pointer[strictness]

	// Connections.
	net          *network.Server
	ports        *listen.Ports
	sentinel     *sentinel.Service
	allowed      *listen.AllowLists
	certs        *certs.Store
	handshakes   ratelimit.Limiter // failed TLS handshakes by address
	auth         *auth.Authority
	nobody       *batch.Identity // shared by the sessions that have not logged in or set a name
	clients      *clients.Registry
	clientMemory clientMemory

	// Running commands.
	table      *command.Table
	locals     []localHandler  // by command ID
	loops      []*execContext  // of the event loops, by index
	contexts   sync.Pool       // of *execContext, for goroutine connections and workers
	borrowed   atomic.Int64    // changes made with execution contexts from the pool
	workers    *engine.Workers // run slow commands
	readers    *engine.Workers // run commands that mostly wait
	scripts    *scripting.Scheduler
	batches    *batch.Service
	blocked    blockedCount  // sessions in blocking commands
	pauses     pause.Gate    // sessions suspended by CLIENT PAUSE
	splitPause admit.Barrier // see cluster_split.go
	joining    admit.Barrier // see cluster_admission.go
	throttle   throttle.Gate // sessions that wait because too much work is in flight
	waits      waitMeters

	// Messages to clients.
	pubsub   *pubsub.Hub
	monitors monitor.Feed
	traces   tracing.Traces
	tracking *tracking.Table
	stale    *invalidations.Ring // invalidations for near caches
	notifier push.Notifier
	events   *push.Events
	pushes   *push.Service

	// Statistics.
	stats    *stats.Stats
	samples  samples
	hotKeys  *hotkeys.Tracker
	keyStats *keystats.Reporter
	recorder *recorder.Recorder
	cpu      cpuwatch.Watcher
	advisor  *advisor.Advisor

	// Other servers.
	master         *replication.Follower
	replicaSession *session // runs the master's commands; it has no connection
	replicas       *replicas.Set
	mirrors        *mirroring.Mirrors
	member         membership.Membership
	outages        *outage.Tracker
	isolation      outage.Isolation
	clusterAdmin   *clusteradmin.Cluster
}

// minWorkers keeps a few slow commands from holding up the others that need a
// worker, on machines with few processors.
const minWorkers = 4

// New makes a node from its configuration. It serves nobody before Listen.
func New(cfg *config.Config, o Options) (*Server, error) {
	srv := &Server{o: o, config: cfg, logger: cmp.Or(o.Logger, slog.Default()), clock: clock.New(o.WallClock)}
	srv.started, srv.runID, srv.halt = time.Now(), runID(), func() { os.Exit(exitTorn) }
	srv.shutdown = shutdown.New(srv.logger)
	if err := srv.build(); err != nil {
		return nil, err
	}
	return srv, nil
}

// build makes the parts, each upon those before it.
func (srv *Server) build() (err error) {
	clustersetup.KeepBasePort(srv.config)
	srv.certs = certs.New(srv.config, srv.logger)
	if srv.encryption, err = encryption.Open(srv.config, srv.logger, srv.fileLayout()); err != nil {
		return err
	}
	if err = clustersetup.Resume(srv.config, srv.logger); err != nil {
		return err
	}
	srv.mode = srv.chooseMode()
	if srv.table, srv.locals, err = newTable(); err != nil {
		return err
	}
	if err = srv.openAuth(); err != nil {
		return err
	}
	if err = srv.adoptSettings(); err != nil {
		return err
	}
	if srv.ks, err = store.Open(srv.storeOptions()); err != nil {
		return err
	}
	srv.ks.SetEpochs(srv.entropy())
	srv.engine = engine.New(srv.ks, srv.broken)
	srv.stale = invalidations.New(invalidations.Options{
		Epoch: srv.entropy() >> 16, Charge: srv.ks.Account(reserve.Tracking), Heed: srv.engine.Track, // short to write
	})
	srv.readers = engine.NewWorkers(mostReaders)
	srv.pubsub = pubsub.NewHub(srv.hubOptions())
	srv.events = push.NewEvents(srv.pubsub)
	srv.tracking = tracking.New(tracking.Options{Charge: srv.ks.Account(reserve.Tracking), Heed: srv.engine.Track, Find: srv.caching})
	srv.openMirrors()
	srv.outages = new(outage.Tracker)
	srv.mode.openLog()
	srv.engine.Listen(push.NewListener(srv.notifier, srv.tracking))
	srv.heap = srv.mode.newHeapAccount()
	srv.openThrottle()
	srv.openScripting()
	srv.openDisk()
	srv.mode.openSharedConfig()
	srv.workers = engine.NewWorkers(max(minWorkers, runtime.GOMAXPROCS(0)))
	if srv.net, err = network.New(srv.networkOptions()); err != nil {
		return errors.Join(err, srv.ks.Close())
	}
	srv.stats = stats.New(stats.Options{Loops: srv.net.Loops(), Commands: srv.names()})
	srv.hotKeys = hotkeys.New(srv.mode.hasCluster())
	srv.contexts.New = func() any { return srv.newExecContext(srv.stats.Shared()) }
	for i := range srv.net.Loops() {
		srv.loops = append(srv.loops, srv.newExecContext(srv.stats.Shard(i)))
	}
	srv.openReplication()
	srv.openFeeds()
	srv.openDataImport()
	srv.keyStats = srv.newKeyStats()
	srv.recorder = srv.newRecorder()
	srv.openPushes()
	srv.openBatches()
	srv.openClients()
	srv.openClusterAdmin()
	srv.ks.Reservations().SetReclaimer(reclaimer{srv.heap, srv})
	srv.openSentinel()
	srv.newPorts()
	srv.startAdvisor()
	srv.cron = startCron(srv)
	srv.followConfig()
	return nil
}

func (srv *Server) storeOptions() store.Options {
	o := store.Options{
		ReuseRuns: true,
		Clock:     srv.clock.Millis,
		TTLLead:   srv.ttlLead,
		Databases: int(srv.config.Int("databases")),
		MaxMemory: srv.config.Int("maxmemory"),
		Policy:    srv.config.String("maxmemory-policy"),
		Seed:      srv.entropy(),
		Prefixer:  keystats.Prefixer{},
		Removed: func(db int, key []byte, why store.Removal) {
			srv.engine.Removed(db, key, why) // made after the keyspace, before any key
		},
	}
	srv.mode.configureKeyspace(&o)
	return o
}

func (srv *Server) hubOptions() pubsub.Options {
	o := pubsub.Options{Charge: srv.charge}
	srv.mode.configurePubSub(&o)
	return o
}

func (srv *Server) networkOptions() network.Options {
	o := network.Options{
		Limits:    srv.networkLimits(),
		Prefetch:  srv.prefetch,
		Throttled: srv.throttle.Full,
		Charge:    srv.charge,
		Commit:    srv.disk.Commit,
		Committed: srv.disk.Committed,
		Log:       srv.logger,
		Millis:    srv.clock.MillisAt,
		Listen:    srv.o.Listen,
	}
	srv.guardHandshakes(&o)
	srv.mode.configureNetwork(&o)
	return o
}

// Version is the version of this release. It is a constant, so every kind of build reports it.
// deploy/release.sh reads this line to name the archives and packages.
const Version = "0.6.0"

// names are the commands' full names by ID, for the figures.
func (srv *Server) names() []string {
	names := make([]string, srv.table.Len())
	for i, c := range srv.table.All() {
		names[i] = c.FullName()
	}
	return names
}

// Close stops serving: commands that were received are finished and replied to
// until ctx ends, then everything is given back, in the reverse order of New.
// Once is enough; again gives the same answer.
func (srv *Server) Close(ctx context.Context) error {
	return srv.shutdown.CloseOnce(func() error { return cmp.Or(srv.dataImport.Stop(), srv.close(ctx)) })
}

func (srv *Server) close(ctx context.Context) error {
	ctx, cancel := srv.shutdown.UntilHurried(ctx)
	defer cancel()
	srv.mode.drain(ctx)
	srv.shutdown.BeginClosing()
	srv.sentinel.Close()
	srv.disk.StopLoading()
	srv.backups.Close()
	srv.master.Close()
	srv.pauses.End()
	srv.net.StopListening()
	srv.interruptWaits()
	srv.awaitClaims()
	srv.stale.Close()
	err := srv.closeClients(ctx) // clients add jobs for the workers until it returns
	srv.awaitPutBacks(ctx)
	srv.mode.abandonRequests()
	srv.scripts.Close()
	srv.readers.Wait()
	srv.workers.Wait()
	srv.blocked.logClosed.Store(true)
	err = errors.Join(err, srv.mode.closeLog())
	srv.awaitPutBacks(context.WithoutCancel(ctx)) // they use the keyspace
	srv.cron.stop()
	srv.recorder.Close()
	srv.advisor.Close()
	srv.replicas.Close()
	srv.keyStats.Close()
	return errors.Join(err, srv.disk.Close(srv.savesAtEnd(), !srv.shutdown.Forced()), srv.ks.Close())
}

// exitTorn is the exit code after a handler panicked in the middle of a write.
const exitTorn = 70

// broken hears of a handler that panicked. On a keyspace that may be half
// changed the process must not go on.
func (srv *Server) broken(b engine.HandlerPanic) {
	srv.logger.Error("internal error: a command panicked", "command", b.Command, "cause", b.Cause, "stack", string(b.Stack))
	if b.Torn {
		srv.halt()
	}
}

// warnOnce logs a warning the first time it is given.
func (srv *Server) warnOnce(text string, args ...any) {
	if _, before := srv.warned.LoadOrStore(text, true); !before {
		srv.logger.Warn(text, args...)
	}
}

// entropy returns 64 bits that nobody can guess.
func (srv *Server) entropy() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails, by its contract
	return binary.LittleEndian.Uint64(b[:])
}

func runID() string {
	var b [20]byte
	rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// Stats are the node's figures.
func (srv *Server) Stats() *stats.Stats { return srv.stats }
