// Package dataimport loads a node's standalone data into a new cluster, in the background.
package dataimport

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/outlook"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/reserve"
)

// Node is the cluster node that decides whether an import takes place.
type Node interface {
	ImportPending() bool
	Import(ctx context.Context, load func() error) (imported bool, err error)
}

// Options are the dependencies of an Importer.
type Options struct {
	Config    *config.Config
	Engine    *engine.Engine
	Disk      *persist.Disk
	Functions persist.Functions // stores libraries on all nodes
	Heap      interface{ AddOffHeap(delta int64) }
	Log       interface{ AdoptSeed() error }
	Shutdown  interface{ RequestNow() }
	Logger    *slog.Logger
	Now       func() time.Time

	// ReleaseBinaryPages releases the resident pages of the binary. It may be nil.
	ReleaseBinaryPages func()
}

// Importer runs at most one import. A standalone node never starts it.
type Importer struct {
	o      Options
	cancel context.CancelFunc // nil until the task starts
	task   sync.WaitGroup
	report sync.Once
	err    error // why the import failed; valid after the task ends

	// delaysStartup is set while a first node imports. A node that needs peers must finish
	// its startup first, because a supervisor may not start the peers until then.
	delaysStartup atomic.Bool
}

// New returns an Importer that has not started.
func New(o Options) *Importer { return &Importer{o: o} }

// DelaysStartup reports whether the node's startup is waiting for the import.
func (i *Importer) DelaysStartup() bool { return i.delaysStartup.Load() }

// Start imports the node's standalone data if the cluster is waiting for it, and otherwise
// logs how to import it. A failed import shuts the node down, as a failed load does in standalone mode.
func (i *Importer) Start(node Node, files persist.Files) {
	ctx, cancel := context.WithCancel(context.Background())
	i.cancel = cancel
	i.delaysStartup.Store(node.ImportPending() && i.o.Config.String("join") == "")
	i.task.Go(func() {
		imported, err := node.Import(ctx, func() error { return i.load(ctx, files) })
		switch {
		case ctx.Err() != nil:
		case err != nil:
			i.err = fmt.Errorf("cannot import the standalone data: %w. The original files are unchanged", err)
			i.o.Shutdown.RequestNow()
		case imported && files.Source != "":
			i.o.Logger.Info("the cluster has imported this node's standalone data; the original files are kept but will not be loaded again", "path", files.Source)
		case !imported && files.Standalone() != "":
			i.o.Logger.Warn("this node's standalone data will not be imported into the cluster automatically",
				"path", files.Standalone(), "remedy", outlook.ImportAdvice(i.o.Config, files.Standalone()))
		}
	})
}

// Await waits for an import that is part of the startup.
func (i *Importer) Await() error {
	if !i.delaysStartup.Load() {
		return nil
	}
	defer i.delaysStartup.Store(false)
	return i.result()
}

// result waits for the task. Only the first call returns its error, so that it is reported once.
func (i *Importer) result() (err error) {
	i.task.Wait()
	i.report.Do(func() { err = i.err })
	return err
}

// Stop interrupts the import and returns the error that it had failed with, if any.
func (i *Importer) Stop() error {
	if i.cancel != nil {
		i.cancel()
	}
	return i.result()
}

// load fills the keyspace while the node has no open replicas.
func (i *Importer) load(ctx context.Context, files persist.Files) error {
	if err := i.o.Log.AdoptSeed(); err != nil {
		return err
	}
	if err := i.o.Functions.Flush(); err != nil { // an interrupted import may have left some
		return err
	}
	if err := outlook.CheckImportSource(files); err != nil {
		return err
	}
	if files.Source == "" {
		i.o.Logger.Warn("starting an empty cluster: an earlier import of standalone data was interrupted, and the RDB or AOF files no longer exist")
		return nil
	}
	i.o.Logger.Info("importing standalone data into the new cluster", "path", files.Source)
	// Forming the cluster has just mapped megabytes of the binary, and opening the replicas will map more.
	// The load can fill the memory between two of the periodic checks that would release these pages.
	if release := i.o.ReleaseBinaryPages; release != nil {
		release()
		defer release()
	}
	i.o.Engine.Keyspace().StoreByNodeRules()
	if err := i.o.Disk.LoadReadOnly(ctx, files, i.o.Functions, i.evictUnreplicated); err != nil {
		return err
	}
	i.makeRoomForReplication()
	return nil
}

// evictUnreplicated evicts down to maxmemory without a leader. No replica may be open.
func (i *Importer) evictUnreplicated(now int64) {
	for status := engine.EvictRunning; status == engine.EvictRunning; {
		status = i.o.Engine.PerformEvictions(now)
	}
}

// replicationBuffers estimates the memory that Raft groups and resyncs use besides their logs.
const replicationBuffers = 4 << 20

// makeRoomForReplication evicts the coldest keys of a full node across all partitions.
// Otherwise, the first partition to elect a leader would free all of that memory alone.
func (i *Importer) makeRoomForReplication() {
	ks := i.o.Engine.Keyspace()
	room, before := min(clustersetup.LogBytes(i.o.Config)+replicationBuffers, reserve.LargestMargin.Of(ks.MaxMemory())), ks.Stats().Evicted
	// The room is not allocated yet. A measurement of the heap would otherwise deduct it from the heap's own charge.
	i.o.Heap.AddOffHeap(room)
	defer i.o.Heap.AddOffHeap(-room)
	ks.Charge(reserve.Heap, room)
	defer ks.Charge(reserve.Heap, -room)
	i.evictUnreplicated(i.o.Now().UnixMilli())
	if evicted := ks.Stats().Evicted - before; evicted > 0 {
		i.o.Logger.Warn("some imported keys were evicted to leave memory for replication. The original files still contain all keys",
			"evicted", evicted, "maxmemory", i.o.Config.String("maxmemory"))
	}
}
