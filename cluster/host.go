package cluster

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/wal"
)

// replicaHooks is what the replicas need from this node's controller.
type replicaHooks interface {
	// ExtendLease extends the lease of an incarnation while this node leads the metadata group.
	ExtendLease(id NodeID, incarnation uint64, done func(extension, error))
}

// replicaHost runs this node's replicas of partitions, and keeps their files.
type replicaHost struct {
	proc     *process
	options  *Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metadata
	peers    *directory
	watch    *watcher
	mix      *mixAverage
	hooks    replicaHooks

	slots     atomic.Pointer[[]replicaPlace] // by partition; nil before the cluster's size is known
	lease     nodeLease
	elections elections
	split     splitState

	wal              *wal.WAL   // of all partitions; nil in memory
	syncing          sync.Mutex // one SetSync at a time
	seeding          sync.Mutex // imported partitions are written one at a time, to limit buffer memory
	logWrittenAt     time.Time  // when the log on disk was written to last before this start; zero: there was none
	swept            bool       // the reconcile loop's own
	openedGeneration uint64     // replicas up to this generation had their chance to begin a group: one without a log lost it
	oldWALs          oldWALs    // WALs that were moved aside and may be needed

	// These track the replicas that the previous run saved (save.go).
	saved         *savedManifest         // nil if there is nothing left to load; owned by the reconcile loop after Start
	loadFault     atomic.Pointer[string] // why the saved replicas cannot be loaded
	saveProgress  atomic.Int64
	warnedOfSaved bool // owned by the report loop
}

// newReplicaHost returns a host without replicas. Call inherit and openWAL before the reconcile loop starts.
func newReplicaHost(p *process, metadata *metadata, peers *directory, watch *watcher, mix *mixAverage, hooks replicaHooks) *replicaHost {
	return &replicaHost{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, watch: watch, mix: mix, hooks: hooks}
}

// serve registers the bus handlers.
func (h *replicaHost) serve() {
	h.proc.Bus().Handle(kindOrder, h.serveOrder)
	h.proc.Bus().Handle(kindSplit, h.serveSplit)
}
