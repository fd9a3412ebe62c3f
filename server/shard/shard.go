package shard

import (
	"cmp"
	"log/slog"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/localread"
	"github.com/cachedserver/cached/server/shard/machine"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/route"
	"github.com/cachedserver/cached/server/shard/txn"
	"github.com/cachedserver/cached/server/shard/verify"
	"github.com/cachedserver/cached/server/transfer"
)

// Options holds the dependencies and settings of a Log.
type Options struct {
	// Slow is called for each command that takes a replica a millisecond or more to execute. It may be nil.
	Slow func(cmd *command.Command, args [][]byte, took time.Duration)

	Engine   *engine.Engine // over a keyspace with Partitions
	Table    *command.Table
	Settings func() *command.Settings // returns this node's current settings
	Entropy  func() uint64
	Logger   *slog.Logger
	Clock    *clock.Clock // the node's time; defaults to a new clock
	// Run executes a transaction that another node has encoded with Batch.Encode. origin and seq identify it, and home is
	// its partition if it names no keys.
	Run func(what []byte, home int, epoch, origin, seq uint64) (reply []byte, err error)

	// Steps, if set, runs a cross-partition call as a series of single-partition calls. It returns false, having run
	// nothing, if the call cannot be split. makeRoom, if not nil, reserves memory for copying large values. transfers, if
	// not nil, moves large values in pieces.
	Steps func(c *engine.Call, step engine.Step, makeRoom func(valueBytes int64), transfers *transfer.Set) (done bool)
	// Publish sends a keyspace event to subscribers. Only callers of Log.Publish need to set it.
	Publish func(*command.Event)
	// EventsInDoubt, if set, is called when writes may commit whose keyspace events no node will publish.
	EventsInDoubt func()
	// BeforeCommit, if set, is called without locks before the effects of scripts and transactions are proposed. It may wait.
	BeforeCommit func()
	// StepCommand looks up an internal command of Steps. It returns nil for the commands in Table.
	StepCommand func(name []byte) *command.Command

	// Led, if set, is called before this node runs anything as a partition's leader, and after it has stopped.
	Led func(p int, term uint64, leads bool)

	// Moved, if set, is called when this node has adopted new colocation rules, before its clients resume.
	Moved func()

	// Mirrors, if set, observes the changes to mirrored keys in the partitions that this node leads.
	Mirrors fsm.Observer

	// Unknown, if set, receives the prefix rules that partitions store but SetRules did not list.
	Unknown func([]replica.Rule)

	CompareEvery time.Duration // interval between verifications of a partition that has writes; defaults to an hour

	// Busy returns how long a transaction may run before other requests are refused, or 0 for no limit.
	Busy func() time.Duration
	// Joining, if set, reports whether the node has yet to apply the cluster's settings.
	Joining func() bool
	// Durable reports that the cluster keeps a WAL, so that its partitions can become unwritable.
	Durable bool
	// Unwritable, if set, reports that failed disks keep a partition from committing entries.
	Unwritable func(p int) bool
	// AnnounceRecords, if set, is cluster.Node.AnnounceRecords.
	AnnounceRecords func(p int, databases []int, committed func()) (known bool)
	// DiskFailed, if set, reports whether a member cannot write its WAL.
	DiskFailed func(cluster.NodeID) bool

	Timeout    time.Duration // request timeout; defaults to 10 s
	Strict     bool          // reads use leases only if the client asks for it
	Contention int           // number of concurrent cross-partition transactions from which they share a home; defaults to 4
	Exact      bool          // use the operating system's timers; must be false in virtual time
	Synced     bool          // entries are synced to disk before they are acknowledged
}

// Log combines the components of a cluster node. It is the node's engine.Log and its cluster.Machine.
type Log struct {
	*host.Host
	*host.Demand
	*machine.Machine
	*localread.Reader
	*route.Router
	*verify.Verifier
	*txn.Cuts

	txns     *txn.Manager
	rounds   *host.Rounds
	replicas []*replica.Replica
	o        Options
	work     sync.WaitGroup
}

var (
	_ engine.Log          = (*Log)(nil)
	_ cluster.Machine     = (*Log)(nil)
	_ cluster.LogObserver = (*Log)(nil)
)

// New returns a Log for the partitions of the engine's keyspace. Call Join and Start before using it.
func New(o Options) *Log {
	if o.Clock == nil {
		o.Clock = clock.New(nil)
	}
	h := host.New(host.Config{
		Engine: o.Engine, Table: o.Table, Settings: o.Settings, Logger: cmp.Or(o.Logger, slog.Default()), Clock: o.Clock, DiskFailed: o.DiskFailed, Slow: o.Slow,
		RequestTimeout: cmp.Or(o.Timeout, 10*time.Second), Strict: o.Strict, Durable: o.Durable,
	}, o.Entropy)
	replicas := make([]*replica.Replica, h.Layout().Limit())
	l := &Log{Host: h, Demand: host.NewDemand(h), rounds: new(host.Rounds), replicas: replicas, o: o}
	l.rounds.Open(o.Synced)
	leaders := host.NewLeaders(h, func(p int) bool { return replicas[p].Leads() })
	l.txns = txn.New(h, leaders, l.Demand, replicas, txn.Commands{Steps: o.Steps, StepCommand: o.StepCommand}, o.Contention)
	shared := replica.NewShared(h, l.rounds, l.txns.Outcomes, replica.Hooks{Publish: o.Publish, EventsInDoubt: o.EventsInDoubt, BeforeCommit: o.BeforeCommit, Led: o.Led, Busy: o.Busy, Unwritable: o.Unwritable, AnnounceRecords: o.AnnounceRecords})
	for p, m := range marks.NewStates(h.Engine, h.Table, h) {
		if replicas[p] = replica.New(h, shared, p, m); o.Mirrors != nil {
			replicas[p].Observers.Add(fsm.Marked|fsm.Conflicted, o.Mirrors)
		}
	}
	l.Machine = machine.New(h, l.rounds, shared, replicas, machine.Config{Unknown: o.Unknown, Joining: o.Joining})
	l.Reader, l.Verifier, l.Cuts = localread.New(h, leaders, l.Demand, replicas), verify.New(h, leaders, replicas), l.txns.Cuts()
	l.Router = route.New(h, route.Services{
		Leaders: leaders, Demand: l.Demand, Rounds: l.rounds, Replicas: replicas, Reads: l.Reader, Transactions: l.txns, Memory: l.Memory(), Run: o.Run,
	})
	return l
}

// Join attaches a cluster node that has not started yet.
func (l *Log) Join(c host.Cluster) {
	l.Host.Join(c)
	l.Machine.Join()
	l.Reader.Join()
	l.Verifier.Join()
	l.txns.Join()
	l.Router.Join()
	l.Handle(host.CallImport, l.serveImport)
	l.Handle(host.CallRelease, l.serveRelease)
}

// Start starts the background goroutines. The cluster node must have started.
func (l *Log) Start() {
	l.Memory().Start()
	l.Host.Start(l.LeadersChanged)
	l.work.Go(l.RunRetries)
	l.work.Go(l.WatchLeaders)
	l.work.Go(l.ExpireAll)
	l.work.Go(l.Memory().Run)
	l.work.Go(func() { l.rounds.Run(l.Host, l.o.Exact) })
	l.work.Go(func() { l.VerifyPeriodically(l.o.CompareEvery) })
	l.work.Go(func() {
		l.EveryTick(func(n int) {
			l.Machine.Tick(n)
			l.Router.Tick()
			l.RenewReadLeases()
		})
	})
}

// Close stops the background goroutines. Requests in flight fail when the cluster node stops.
func (l *Log) Close() {
	if l.Host.Close() {
		l.Memory().Close()
		l.Verifier.Close()
		l.work.Wait()
	}
}

// Lead implements cluster.Machine. Requests that wait for a leader are retried as soon as this node is elected.
func (l *Log) Lead(p int, term uint64, leads bool) {
	l.Machine.Lead(p, term, leads)
	if leads {
		l.Hurry()
	}
}

// Cut takes a snapshot of all partitions.
func (l *Log) Cut(id uint64) ([]cluster.NodeID, error) { return l.txns.Cut(id) }
