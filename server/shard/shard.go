package shard

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/dedup"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/transfer"
)

// Cluster is what is needed of a cluster.Node.
type Cluster interface {
	ID() cluster.NodeID
	Propose(p int, entry []byte, done func(error))
	Readable(p int) bool
	LeaseHolds(p int) bool
	Term(p int) uint64
	Barrier(p int, done func(error))
	Broken(p int, why error)
	Topology() *cluster.Topology
	OnTopology(func(*cluster.Topology))
	CallAsync(node cluster.NodeID, kind uint8, body []byte, done func([]byte, error))
	Responds(node cluster.NodeID) bool
	Cast(node cluster.NodeID, kind uint8, body []byte)
	Handle(kind uint8, f func(from cluster.NodeID, body []byte, reply func([]byte)))
	Await(kind uint8)
	Now() time.Duration
	Applied(p int) uint64
	Epoch(p int) uint64
	Feature() uint32
	Recovering() bool
	GrantReadLease(p int, to cluster.NodeID, epoch, term uint64, fresh func() bool) (cluster.ReadLease, bool)
	HasReadLeases(p int) bool
	WithoutReadLeases(f func())
}

// Options are what a Log stands on.
type Options struct {
	Engine   *engine.Engine // over a keyspace with Partitions
	Table    *command.Table
	Settings func() *command.Settings // in force on this node
	Entropy  func() uint64
	Logger   *slog.Logger
	Clock    *clock.Clock // the node's time; nil: a new one
	// Run runs what a batch's Encode described on another node, by its number there, in the partition that it was
	// sent to if it names no keys.
	Run func(what []byte, home int, origin, seq uint64) (reply []byte, err error)

	// Steps runs a call of a transaction whose keys lie in several partitions by calls that
	// have theirs in one each, and replies in its writer. False: there is no such way, and nothing
	// was run. nil: there is none for any call. makeRoom, if not nil, reserves memory for copying large values.
	// transfers, if not nil, moves large values in pieces.
	Steps func(c *engine.Call, step engine.Step, makeRoom func(valueBytes int64), transfers *transfer.Set) (done bool)
	// Publish sends a keyspace event to subscribers. Only callers of Log.Publish need to set it.
	Publish func(*command.Event)
	// StepCommand is a command that only Steps calls, by its name; nil: it is one of Table.
	StepCommand func(name []byte) *command.Command

	// Led is told of our leadership of partitions: before anything is run in it, and when
	// nothing is any more. nil: nobody is.
	Led func(p int, term uint64, leads bool)

	// Marked is told of keys that were changed in partitions which this node leads, and of which other
	// clusters have a copy. Its stripe is locked. nil: nobody is.
	Marked func(p, db int, key []byte, m store.Mark)

	// Unknown is shown rules of partitions that SetRules did not name. nil: nobody is.
	Unknown func([]Rule)

	CompareEvery time.Duration // how often a partition's replicas are compared, if it is written to; 0: an hour

	// Busy is how long a transaction may take before others are refused; 0: for ever.
	Busy func() time.Duration
	// Joining, if set, reports whether the node has yet to apply the cluster's settings.
	Joining func() bool
	// Durable reports that the cluster keeps a WAL, so that its partitions can become unwritable.
	Durable bool
	// Unwritable, if set, reports that failed disks keep a partition from committing entries.
	Unwritable func(p int) bool
	// DiskFailed, if set, reports whether a member cannot write its WAL.
	DiskFailed func(cluster.NodeID) bool

	Timeout    time.Duration // how long a call may take; 0: 10 s
	Waits      bool          // they take it also where no leader can come soon
	Forming    time.Duration // calls may take until so long after the start while the cluster is forming
	Strict     bool          // reads trust no lease, unless the call says so
	Contention int           // from how many transactions over several partitions on, under way for clients of this node, these share a home; 0: 4
	Exact      bool          // the system's timers may be used: time is not virtual
	Synced     bool          // entries are on disk before they are answered for
}

// Log is the engine.Log of a node in a cluster and its cluster.Machine.
type Log struct {
	recentAnswers dedup.Recent // see shareAnswer
	deferredReads deferredReads

	o       Options
	engine  *engine.Engine
	ks      *store.Keyspace
	parts   []partition
	cluster Cluster
	origin  uint64 // incarnation of this Log: it numbers batches and runs

	inflights sync.Pool // *inflight
	readers   sync.Pool // *reader
	blocked   blocked
	long      atomic.Uint64 // number of the last blocking call or transaction

	participants  participants
	cuts          localCuts
	peerMemory    *reserve.Leases
	reloading     sync.Mutex   // held by partition.reload
	spanning      atomic.Int32 // transactions over several partitions that clients of this node have under way
	contendedTill atomic.Int64 // ms; see homeOf

	remote      remoteCalls
	retries     retries
	expirer     expirer
	groupCommit groupCommit
	traffic     traffic
	demand      demandCounter
	activity    clientActivity

	questions questions
	leases    leaseSwitch
	digests   digests

	messageOrder messageOrder
	speculations SpeculationObserver

	lifecycle

	largest      atomic.Int64 // see SetLargestWrite
	fenced       atomic.Bool  // see SetFenced
	largeReplies atomic.Bool  // see transactionBits

	tapsMu sync.Mutex // serializes the opening and closing of taps

	memory *memory.Controller
	rules  atomic.Pointer[[]Rule] // of prefixes; nil: not told yet

	mirrors atomic.Pointer[[]Mirror] // see SetMirrors; nil: not told yet

	seed  atomic.Uint64 // see newSeed
	lives atomic.Uint64 // see beginLeaseEpoch

	senders       senders
	invalidations invalidationSet
}

// lifecycle is how far the start or the end of a Log has come, and what runs in the background.
type lifecycle struct {
	up         atomic.Bool // the node has started
	formed     atomic.Bool // every partition was seen to have a leader
	started    time.Time
	closed     atomic.Bool
	seeded     atomic.Bool
	seeding    sync.Mutex
	quit       chan struct{}
	work       sync.WaitGroup
	background tasks // closed by Wait
}

// New makes a log for the partitions of the engine's keyspace. Join must follow
// before it is used.
func New(o Options) *Log {
	if o.Timeout == 0 {
		o.Timeout = 10 * time.Second
	}
	if o.Contention == 0 {
		o.Contention = defaultContention
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Clock == nil {
		o.Clock = clock.New(nil)
	}
	l := &Log{o: o, engine: o.Engine, ks: o.Engine.Keyspace(), origin: o.Entropy() | 1}
	l.speculations = noObserver{}
	l.quit = make(chan struct{})
	l.seed.Store(o.Entropy())
	l.largest.Store(largestDefault)
	l.inflights.New = func() any { return newInflight(l) }
	l.readers.New = func() any { return newReader(l.ks) }
	l.groupCommit.open(o.Synced)
	l.remote.moved = make(chan struct{}, 1)
	l.expirer.wake = make(chan struct{}, 1)
	l.parts = make([]partition, l.ks.Partitions())
	l.demand.loads, l.demand.links = make([]partitionLoad, len(l.parts)), map[[2]int]int64{}
	l.peerMemory = reserve.NewLeases(l.ks.Reservations())
	l.memory = l.newMemoryController()
	for p := range l.parts {
		l.parts[p].open(l, p)
	}
	o.Clock.OnStep(l.clockSteps)
	return l
}

// Join has the log work with a cluster's node, which has not started yet.
func (l *Log) Join(c Cluster) {
	l.cluster = c
	l.memory.Join(c)
	c.Handle(callBatches, l.serveBatches)
	c.Handle(callTransact, l.serveTransact)
	c.Await(callTransact) // see remoteCalls for what ends it
	c.Handle(callWatch, l.serveWatch)
	c.Handle(castCancel, l.serveCancel)
	c.Handle(castMemory, l.memory.ServeLegacyReport)
	c.Handle(castUsage, l.memory.ServeReport)
	c.Handle(castAccessSamples, l.serveAccessSamples)
	c.Handle(callApplied, l.serveApplied)
	c.Handle(castDigest, l.serveDigest)
	c.Handle(castDiffers, l.serveDiffers)
	c.Handle(callVerify, l.serveVerify)
	c.Handle(callCount, l.serveCount)
	c.Handle(callTx, l.serveTx)
	c.Await(callTx)
	c.Handle(callReserve, l.serveReserve)
	c.Handle(callInvalidating, l.serveInvalidating)
}

// Start begins the work in the background. The node has started.
func (l *Log) Start() {
	l.started = time.Now()
	l.retries.open(l)
	l.cluster.OnTopology(func(t *cluster.Topology) {
		leaderless := func(p cluster.Partition) bool { return p.Leader == "" }
		if !l.formed.Load() && len(t.Partitions) > 0 && !slices.ContainsFunc(t.Partitions, leaderless) {
			l.formed.Store(true)
		}
		_ = l.adoptSeed() // no key comes from here
		l.retries.hurry()
		signal(l.remote.moved)
	})
	l.memory.Start()
	l.up.Store(true)
	l.work.Go(l.watchLeaders)
	l.work.Go(l.tick)
	l.work.Go(l.expireAll)
	l.work.Go(func() { l.groupCommit.run(l.quit, &l.background, l.o.Exact) })
	l.work.Go(l.memory.Run)
	l.work.Go(l.compareAll)
}

// timeout is how long a call that begins now may take.
func (l *Log) timeout() time.Duration {
	if l.formed.Load() {
		return l.o.Timeout
	}
	return max(l.o.Timeout, l.o.Forming-time.Since(l.started))
}

// Close ends the work in the background; calls in flight are answered with an error
// when the cluster's node ends.
func (l *Log) Close() {
	if l.closed.Swap(true) {
		return
	}
	close(l.quit)
	l.memory.Close()
	l.digests.tasks.close()
	if !l.up.Load() {
		return
	}
	l.retries.close()
	l.work.Wait()
}

// Wait returns when nothing of the log works on the keyspace any more, and nothing will.
// It follows on Close and the end of the cluster's node, which ends what is in flight.
func (l *Log) Wait() {
	l.background.close()
	l.peerMemory.ReleaseAll()
}

// Begin has a goroutine run that Wait waits for; false: it is too late.
func (l *Log) Begin(f func()) bool { return l.background.begin(f) }

// Origin is this log's incarnation.
func (l *Log) Origin() uint64 { return l.origin }

// Partitions is how many there are.
func (l *Log) Partitions() int { return len(l.parts) }

// Up tells whether the node has started.
func (l *Log) Up() bool { return l.up.Load() }

// Leads tells whether this node may run what is ordered for a partition.
func (l *Log) Leads(p int) bool { return l.leads(p) }

// Leader is the node that leads a partition, "" if nobody is known to, or this node has
// not started: clients are heard a moment earlier.
func (l *Log) Leader(p int) cluster.NodeID {
	if !l.Up() {
		return ""
	}
	return l.leader(p)
}

// leads tells whether this node may run what is ordered for a partition.
func (l *Log) leads(p int) bool { return l.parts[p].leads.Load() }

// leader is the node that leads a partition, "" if nobody is known to.
func (l *Log) leader(p int) cluster.NodeID {
	if l.leads(p) {
		return l.cluster.ID()
	}
	if t := l.cluster.Topology(); p < len(t.Partitions) {
		return t.Partitions[p].Leader
	}
	return ""
}

// epoch is that of a partition, as far as it is known.
func (l *Log) epoch(p int) uint64 {
	if t := l.cluster.Topology(); p < len(t.Partitions) {
		return t.Partitions[p].Epoch
	}
	return 0
}

// adoptSeed has the keyspace hash as all nodes of the cluster do, before it gets its
// first key. An error: how is not known yet, and a key would not be found again by
// those who look for it later.
func (l *Log) adoptSeed() error {
	if l.seeded.Load() {
		return nil
	}
	l.seeding.Lock()
	defer l.seeding.Unlock()
	if l.seeded.Load() {
		return nil
	}
	seed := l.cluster.Topology().HashSeed
	if seed == 0 {
		return errNoSeed
	}
	l.ks.Reseed(seed)
	l.lives.Store(lifeOf(seed))
	l.seeded.Store(true)
	return nil
}

var errNoSeed = errors.New("data arrived before this node had loaded the cluster metadata")

// nowMs is the time of timeouts. Keys expire by partition.now.
func nowMs() int64 { return clock.Steady() }
