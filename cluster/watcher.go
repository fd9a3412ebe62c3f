package cluster

import (
	"log/slog"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/wal"
)

// watcherHooks is what the checks need from the node's replicas.
type watcherHooks interface {
	// WAL returns the log of the partitions, or nil in memory-only mode.
	WAL() *wal.WAL
	// DiskWait returns how long the slowest running Raft write of a replica has taken so far.
	DiskWait() time.Duration
	// SetCandidacy passes candidacy and metaCandidacy to the groups.
	SetCandidacy()
	// IsolateReplicas stops the replicas on a failed disk that their groups can do without, or resumes all.
	IsolateReplicas(diskFailed bool)
}

// watcher checks this node's health, clock and disk, and knows the health that its peers report.
type watcher struct {
	proc     *process
	options  *Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metadata
	peers    *directory
	hooks    watcherHooks

	monitor   health.Monitor
	exchange  healthExchange
	overloads peerOverloads

	diskWatch diskWatch
	noted     datadir.Progress // what noteWritten wrote last; watchDiskLoop's own

	clockNews   chan struct{} // a reading has arrived
	clockUpdate sync.Mutex    // serializes updateClock
}

// newWatcher returns a watcher that checks nothing until its three loops run.
func newWatcher(p *process, metadata *metadata, peers *directory, hooks watcherHooks) *watcher {
	return &watcher{
		proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, hooks: hooks,
		diskWatch: diskWatch{wake: make(chan struct{}, 1)}, clockNews: make(chan struct{}, 1),
	}
}

// serve registers the bus handlers.
func (w *watcher) serve() {
	w.proc.Bus().Handle(kindClock, w.serveClock)
	w.proc.Bus().Handle(kindHealth, w.serveHealth)
}
