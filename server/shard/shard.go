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
	Mirrors replica.Observer

	// Unknown is shown rules of partitions that SetRules did not name. nil: nobody is.
	Unknown func([]replica.Rule)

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

// New makes a log for the partitions of the engine's keyspace. Join must follow
// before it is used.
func New(o Options) *Log {
	if o.Clock == nil {
		o.Clock = clock.New(nil)
	}
	h := host.New(host.Config{
		Engine: o.Engine, Table: o.Table, Settings: o.Settings, Logger: cmp.Or(o.Logger, slog.Default()), Clock: o.Clock, DiskFailed: o.DiskFailed,
		RequestTimeout: cmp.Or(o.Timeout, 10*time.Second), Forming: o.Forming, Waits: o.Waits, Strict: o.Strict, Durable: o.Durable,
	}, o.Entropy)
	replicas := make([]*replica.Replica, h.Layout().Count())
	l := &Log{Host: h, Demand: host.NewDemand(h), rounds: new(host.Rounds), replicas: replicas, o: o}
	l.rounds.Open(o.Synced)
	leaders := host.NewLeaders(h, func(p int) bool { return replicas[p].Leads() })
	l.txns = txn.New(h, leaders, l.Demand, replicas, txn.Commands{Steps: o.Steps, StepCommand: o.StepCommand}, o.Contention)
	shared := replica.NewShared(h, l.rounds, l.txns.Outcomes, replica.Hooks{Publish: o.Publish, Led: o.Led, Busy: o.Busy, Unwritable: o.Unwritable})
	for p, m := range marks.NewStates(h) {
		if replicas[p] = replica.New(h, shared, p, m); o.Mirrors != nil {
			replicas[p].Observers.Add(replica.Marked, o.Mirrors)
		}
	}
	l.Machine = machine.New(h, l.rounds, shared, replicas, machine.Config{Unknown: o.Unknown, Joining: o.Joining})
	l.Reader, l.Verifier, l.Cuts = localread.New(h, leaders, l.Demand, replicas), verify.New(h, leaders, replicas), l.txns.Cuts()
	l.Router = route.New(h, route.Services{
		Leaders: leaders, Demand: l.Demand, Rounds: l.rounds, Replicas: replicas, Reads: l.Reader, Transactions: l.txns, Memory: l.Memory(), Run: o.Run,
	})
	return l
}

// Join has the log work with a cluster's node, which has not started yet.
func (l *Log) Join(c host.Cluster) {
	l.Host.Join(c)
	l.Machine.Join(c)
	l.Reader.Join(c)
	l.Verifier.Join(c)
	l.txns.Join(c)
	l.Router.Join(c)
}

// Start begins the work in the background. The node has started.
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

// Close ends the work in the background; calls in flight are answered with an error
// when the cluster's node ends.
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
