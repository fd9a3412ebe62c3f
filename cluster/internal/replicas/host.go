package replicas

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/watch"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/internal/workload"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal"
)

// Hooks is what the replicas need from this node's controller.
type Hooks interface {
	// ExtendLease extends the node lease or the cache lease of an incarnation while this node leads the metadata group.
	ExtendLease(id meta.NodeID, incarnation uint64, cache bool, done func(wire.Extension, error))
}

// Host runs this node's replicas of partitions, and keeps their files.
type Host struct {
	proc     *local.Process
	options  *local.Options
	log      *slog.Logger
	me       *datadir.Identity
	metadata *metagroup.Replica
	peers    *peers.Directory
	watch    *watch.Watcher
	mix      *workload.MixAverage
	space    atomic.Pointer[health.Space] // see SetSpace
	hooks    Hooks

	slots      atomic.Pointer[[]replicaPlace] // by partition; nil before the cluster's size is known
	lease      nodeLease
	cacheLease cacheLease
	elections  elections
	split      splitState

	wal              *wal.WAL   // of all partitions; nil in memory
	syncing          sync.Mutex // one SetSync at a time
	seeding          sync.Mutex // imported partitions are written one at a time, to limit buffer memory
	logWrittenAt     time.Time  // when the log on disk was written to last before this start; zero: there was none
	swept            bool       // the reconcile loop's own
	openedGeneration uint64     // replicas up to this generation had their chance to begin a group: one without a log lost it
	oldWALs          oldWALs    // WALs that were moved aside and may be needed

	// These track the replicas that the previous run saved (save.go).
	outlived      map[int][]uint64       // from the manifest that this start accepted; constant after Start
	saved         *savedManifest         // nil if there is nothing left to load; owned by the reconcile loop after Start
	loadFault     atomic.Pointer[string] // why the saved replicas cannot be loaded
	saveProgress  atomic.Int64
	warnedOfSaved bool // owned by the report loop
}

// New returns a host without replicas. Call Inherit and OpenWAL before the reconcile loop starts.
func New(p *local.Process, metadata *metagroup.Replica, peers *peers.Directory, watch *watch.Watcher, mix *workload.MixAverage, hooks Hooks) *Host {
	return &Host{proc: p, options: p.Options(), log: p.Log(), me: p.Identity(), metadata: metadata, peers: peers, watch: watch, mix: mix, hooks: hooks}
}

// Serve registers the bus handlers.
func (h *Host) Serve() {
	h.proc.Bus().Handle(wire.KindOrder, h.serveOrder)
	h.proc.Bus().Handle(wire.KindSplit, h.serveSplit)
	h.proc.Bus().Handle(wire.KindFsync, h.serveFsync)
}
