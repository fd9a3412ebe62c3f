package watch

import (
	"log/slog"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/wal"
)

// Hooks is what the checks need from the node's replicas.
type Hooks interface {
	// WAL returns the log of the partitions, or nil in memory-only mode.
	WAL() *wal.WAL
	// DiskWait returns how long the slowest running Raft write of a replica has taken so far.
	DiskWait() time.Duration
	// SetCandidacy passes Candidacy and MetaCandidacy to the groups.
	SetCandidacy()
	// IsolateReplicas stops the replicas on a failed disk that their groups can do without, or resumes all.
	IsolateReplicas(diskFailed bool)
}

// Watcher checks this node's health, clock and disk, and knows the health that its peers report.
type Watcher struct {
	proc     *local.Process
	options  *local.Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metagroup.Replica
	peers    *peers.Directory
	hooks    Hooks

	monitor   health.Monitor
	exchange  healthExchange
	overloads peerOverloads
	lapses    lapseWatch

	diskWatch diskWatch
	noted     datadir.Progress // what NoteWritten wrote last; WatchDiskLoop's own

	clockNews   chan struct{} // a reading has arrived
	clockUpdate sync.Mutex    // serializes updateClock
}

// New returns a watcher that checks nothing until its three loops run.
func New(p *local.Process, metadata *metagroup.Replica, peers *peers.Directory, hooks Hooks) *Watcher {
	return &Watcher{
		proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, hooks: hooks,
		diskWatch: diskWatch{wake: make(chan struct{}, 1)}, clockNews: make(chan struct{}, 1),
	}
}

// Serve registers the bus handlers.
func (w *Watcher) Serve() {
	w.proc.Bus().Handle(wire.KindClock, w.serveClock)
	w.proc.Bus().Handle(wire.KindHealth, w.serveHealth)
}
