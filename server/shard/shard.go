package shard

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/transfer"
)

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

	// Mirrors, if set, observes the changes to mirrored keys in the partitions that this node leads.
	Mirrors Observer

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
	txns  *Manager
	homes Homes
	*localCuts
	*host.Host
	*host.Demand
	host          *host.Host
	leaders       *host.Leaders
	demand        *host.Demand
	work          sync.WaitGroup
	moved         chan struct{} // a partition may have another leader
	deferredReads deferredReads

	o     Options
	parts []*partition

	inflights sync.Pool // *inflight
	readers   sync.Pool // *reader
	blocked   blocked
	long      atomic.Uint64 // number of the last blocking call or transaction

	reloading sync.Mutex // held by partition.reload

	retries     retries
	expirer     expirer
	groupCommit groupCommit
	traffic     traffic

	questions questions
	leases    leaseSwitch
	digests   digests

	speculations SpeculationObserver

	largeReplies atomic.Bool // see transactionBits

	recordingMu sync.Mutex // serializes updateRecording

	memory *memory.Controller
	rules  atomic.Pointer[[]Rule] // of prefixes; nil: not told yet

	mirrors atomic.Pointer[[]Mirror] // see SetMirrors; nil: not told yet

}

// New makes a log for the partitions of the engine's keyspace. Join must follow
// before it is used.
func New(o Options) *Log {
	if o.Timeout == 0 {
		o.Timeout = 10 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Clock == nil {
		o.Clock = clock.New(nil)
	}
	h := host.New(host.Config{Engine: o.Engine, Table: o.Table, Settings: o.Settings, Logger: o.Logger, Clock: o.Clock, DiskFailed: o.DiskFailed,
		RequestTimeout: o.Timeout, Forming: o.Forming, Waits: o.Waits, Strict: o.Strict, Durable: o.Durable}, o.Entropy)
	l := &Log{o: o, host: h, demand: host.NewDemand(h), speculations: noObserver{}}
	l.Host, l.Demand = h, l.demand
	l.leaders = host.NewLeaders(h, l.Leads)
	l.inflights.New = func() any { return newInflight(l) }
	l.readers.New = func() any { return newReader(l.host.Keyspace) }
	l.groupCommit.open(o.Synced)
	l.moved = make(chan struct{}, 1)
	l.expirer.wake = make(chan struct{}, 1)
	l.parts = make([]*partition, h.Layout().Count())
	for p := range l.parts {
		l.parts[p] = new(partition)
	}
	l.txns = NewManager(h, l.leaders, l.demand, l.parts, Commands{Steps: o.Steps, StepCommand: o.StepCommand}, o.Contention)
	l.homes, l.localCuts = l.txns.Outcomes, l.txns.Cuts()
	l.memory = l.newMemoryController()
	for p := range l.parts {
		l.parts[p].open(l, p)
	}
	o.Clock.OnStep(l.clockSteps)
	return l
}

// Join has the log work with a cluster's node, which has not started yet.
func (l *Log) Join(c host.Cluster) {
	l.host.Join(c)
	l.memory.Join(c)
	c.Handle(host.CallBatches, l.serveBatches)
	c.Handle(host.CallTransact, l.serveTransact)
	c.Await(host.CallTransact) // see remoteCalls for what ends it
	c.Handle(host.CallWatch, l.serveWatch)
	c.Handle(host.CastCancel, l.serveCancel)
	c.Handle(host.CastMemory, l.memory.ServeLegacyReport)
	c.Handle(host.CastUsage, l.memory.ServeReport)
	c.Handle(host.CastAccessSamples, l.serveAccessSamples)
	c.Handle(host.CallApplied, l.serveApplied)
	c.Handle(host.CastDigest, l.serveDigest)
	c.Handle(host.CastDiffers, l.serveDiffers)
	c.Handle(host.CallVerify, l.serveVerify)
	c.Handle(host.CallCount, l.serveCount)
	l.txns.Join(c)
}

// Start begins the work in the background. The node has started.
func (l *Log) Start() {
	l.retries.open(l)
	l.memory.Start()
	l.host.Start(func() {
		l.retries.hurry()
		host.Signal(l.moved)
	})
	l.work.Go(l.watchLeaders)
	l.work.Go(l.tick)
	l.work.Go(l.expireAll)
	l.work.Go(func() { l.groupCommit.run(l.host, l.o.Exact) })
	l.work.Go(l.memory.Run)
	l.work.Go(l.compareAll)
}

// Close ends the work in the background; calls in flight are answered with an error
// when the cluster's node ends.
func (l *Log) Close() {
	if !l.host.Close() {
		return
	}
	l.memory.Close()
	l.digests.tasks.Close()
	if !l.host.Up() {
		return
	}
	l.retries.close()
	l.work.Wait()
}

// Cut takes a snapshot of all partitions.
func (l *Log) Cut(id uint64) ([]cluster.NodeID, error) { return l.txns.Cut(id) }
