package shard

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/transfer"
)

// Commands runs the commands whose keys are in several partitions. See shard.Options.
type Commands struct {
	Steps       func(c *engine.Call, step engine.Step, makeRoom func(valueBytes int64), transfers *transfer.Set) (done bool)
	StepCommand func(name []byte) *command.Command
}

// Manager runs the scripts and transactions whose home this node leads, and takes part in those of other nodes.
type Manager struct {
	Outcomes      *Outcomes
	Invalidations invalidationSet
	Senders       senders

	host    *host.Host
	leaders *host.Leaders
	demand  *host.Demand
	parts   []*partition
	calls   *callRunner

	served        sync.Map // participantID to the *localParticipant of a remote coordinator, until it has prepared
	messageOrder  messageOrder
	contention    int          // see defaultContention
	spanning      atomic.Int32 // cross-partition transactions in flight for this node's clients
	contendedTill atomic.Int64 // ms
}

// NewManager returns the manager of a node's replicas. contention is 0 for the default.
func NewManager(h *host.Host, leaders *host.Leaders, demand *host.Demand, parts []*partition, c Commands, contention int) *Manager {
	return &Manager{
		host: h, leaders: leaders, demand: demand, parts: parts, contention: cmp.Or(contention, defaultContention),
		calls:    &callRunner{Commands: c, host: h, cuts: &localCuts{host: h, unclaimed: map[uint64]*LocalCut{}}},
		Outcomes: &Outcomes{host: h, leaders: leaders, parts: parts, homes: make([]undecidedSet, len(parts))},
	}
}

// Join registers the manager's messages.
func (l *Manager) Join(c host.Cluster) {
	c.Handle(host.CallTx, l.serve)
	c.Await(host.CallTx)
	c.Handle(host.CallInvalidating, l.serveInvalidating)
}

// mayLockSeveral tells whether all members know transactions over several partitions. A node that has not
// heard of its cluster yet has such a transaction wait for that, as any.
func (l *Manager) mayLockSeveral() bool {
	return l.host.Supports(meta.FeatureRelease3) || len(l.host.Cluster.Topology().Partitions) == 0
}

// allowsWide reports whether all members can run wide transactions (engine.Batch.Wide).
func (l *Manager) allowsWide() bool { return l.host.Supports(meta.FeatureRelease6) }

// mayFindKeys tells whether a batch may touch keys that it does not name: their partitions are locked when it comes
// to them.
func (l *Manager) mayFindKeys(t *engine.Batch) bool {
	return t.All && !t.OneSlot && !l.host.Layout().Single() && l.mayLockSeveral()
}

// findsKeys tells whether a batch does.
func (l *Manager) findsKeys(t *engine.Batch) bool {
	return (t.Undeclared || t.Wide) && l.mayFindKeys(t)
}

// leadsAll reports whether this node leads all the given partitions, and may run them in-process.
func (l *Manager) leadsAll(list []int) bool {
	return !slices.ContainsFunc(list, func(p int) bool { return !l.leaders.Leads(p) }) && l.host.Supports(meta.FeatureRelease6)
}

// homeOf chooses the home of a transaction. It is the lowest of the partitions or, under contention, a
// shared home where transactions can be grouped. The caller must call leave when the transaction ends.
func (l *Manager) homeOf(t *engine.Batch, list []int) (home int, leave func()) {
	if t.Seq != 0 { // another node has chosen
		return min(t.Home, list[0]), func() {}
	}
	home = list[0]
	if int(l.spanning.Add(1)) >= l.contention {
		l.contendedTill.Store(clock.Steady() + contentionLasts)
	}
	shared := home - home%homeEvery
	contended := l.contendedTill.Load() > clock.Steady()
	if common, ok := l.commonHome(list); ok && (t.Queue == nil || common <= shared) {
		// Groups, and scripts with undeclared keys, lock out of order. A transaction with another home could abort them.
		if (contended || !t.MayRunLong && t.Needs <= maxTogetherBytes) && len(list) > 1 || l.findsKeys(t) {
			home = common
		}
	} else if contended && (t.Queue != nil || t.LockLazily) && len(t.Guards) == 0 && l.leaders.Leader(shared) != "" && l.host.Supports(meta.FeatureRelease4) {
		home = shared
	}
	return home, func() { l.spanning.Add(-1) }
}

// commonHome returns the lowest partition of the node that leads all of list, if there is such a node.
func (l *Manager) commonHome(list []int) (home int, ok bool) {
	node := l.leaders.Leader(list[0])
	if node == "" || !l.host.Supports(meta.FeatureRelease6) || slices.ContainsFunc(list[1:], func(p int) bool { return l.leaders.Leader(p) != node }) {
		return 0, false
	}
	for home < list[0] && (l.leaders.Leader(home) != node || !l.host.SameReplicas(list[0], home)) {
		home++
	}
	return home, true
}
