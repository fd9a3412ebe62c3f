package server

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/outlook"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/script"
)

var errImporting = errors.New("the cluster is loading its data")

// dataImport is the background task that brings a node's standalone data into a new cluster.
type dataImport struct {
	cancel context.CancelFunc // nil until the task starts
	task   sync.WaitGroup
	report sync.Once
	err    error // why the import failed; valid after the task ends

	// delaysStartup is set while a first node imports. A node that needs peers must finish
	// its startup first, because a supervisor may not start the peers until then.
	delaysStartup atomic.Bool
}

// startImport imports the node's standalone data if the cluster is waiting for it, and otherwise
// logs how to import it. A failed import shuts the node down, as a failed load does in standalone mode.
func (srv *Server) startImport(node *cluster.Node, files persist.Files) {
	ctx, cancel := context.WithCancel(context.Background())
	srv.dataImport.cancel = cancel
	srv.dataImport.delaysStartup.Store(node.ImportPending() && srv.config.String("join") == "")
	srv.dataImport.task.Go(func() {
		imported, err := node.Import(ctx, func() error { return srv.loadStandalone(ctx, files) })
		switch {
		case ctx.Err() != nil:
		case err != nil:
			srv.dataImport.err = fmt.Errorf("cannot import the standalone data; the files are unchanged, and the next start retries: %w", err)
			srv.shutdown.RequestNow()
		case imported && files.Source != "":
			srv.logger.Info("the cluster has imported this node's standalone data; the original files are kept but will not be loaded again", "path", files.Source)
		case !imported && files.Standalone() != "":
			srv.logger.Warn("this node's standalone data is not loaded into the cluster; the files are kept",
				"path", files.Standalone(), "remedy", outlook.ImportAdvice(srv.config, files.Standalone()))
		}
	})
}

// await waits for an import that is part of the startup.
func (i *dataImport) await() error {
	if !i.delaysStartup.Load() {
		return nil
	}
	defer i.delaysStartup.Store(false)
	return i.result()
}

// result waits for the task. Only the first call returns its error, so that it is reported once.
func (i *dataImport) result() (err error) {
	i.task.Wait()
	i.report.Do(func() { err = i.err })
	return err
}

// stop interrupts the import and returns the error that it had failed with, if any.
func (i *dataImport) stop() error {
	if i.cancel != nil {
		i.cancel()
	}
	return i.result()
}

// loadStandalone fills the keyspace while the node has no open replicas.
func (srv *Server) loadStandalone(ctx context.Context, files persist.Files) error {
	if err := srv.shards.PrepareImport(); err != nil {
		return err
	}
	functions := clusterFunctions{srv.libraries(), srv}
	if err := functions.Flush(); err != nil { // an interrupted import may have left some
		return err
	}
	if err := outlook.CheckImportSource(files); err != nil {
		return err
	}
	if files.Source == "" {
		srv.logger.Warn("cannot resume the interrupted import because its source files no longer exist; the cluster starts empty")
		return nil
	}
	srv.logger.Info("importing standalone data into the new cluster", "path", files.Source)
	if err := srv.disk.LoadReadOnly(ctx, files, functions, srv.evictUnreplicated); err != nil {
		return err
	}
	srv.makeRoomForReplication()
	return nil
}

// evictUnreplicated evicts down to maxmemory without a leader. No replica may be open.
func (srv *Server) evictUnreplicated(now int64) {
	for status := engine.EvictRunning; status == engine.EvictRunning; {
		status = srv.engine.PerformEvictions(now)
	}
}

// replicationBuffers estimates the memory that Raft groups and resyncs use besides their logs.
const replicationBuffers = 4 << 20

// makeRoomForReplication evicts the coldest keys of a full node across all partitions.
// Otherwise, the first partition to elect a leader would free all of that memory alone.
func (srv *Server) makeRoomForReplication() {
	room, before := min(clustersetup.LogBytes(srv.config)+replicationBuffers, srv.ks.MaxMemory()/8), srv.ks.Stats().Evicted
	srv.ks.Charge(room)
	defer srv.ks.Charge(-room)
	srv.evictUnreplicated(srv.now().UnixMilli())
	if evicted := srv.ks.Stats().Evicted - before; evicted > 0 {
		srv.logger.Warn("some imported keys were evicted, because a cluster reserves part of maxmemory for replication; the original files still contain these keys",
			"evicted", evicted, "maxmemory", srv.config.String("maxmemory"))
	}
}

// clusterFunctions stores function libraries in the cluster metadata.
type clusterFunctions struct {
	scripting.LibraryStore
	srv *Server
}

// Load adds or replaces a library on all nodes.
func (f clusterFunctions) Load(code []byte) error {
	_, err := f.srv.shared.LoadLibrary(string(code), script.Replace)
	return err
}

// Flush deletes all libraries on all nodes.
func (f clusterFunctions) Flush() error {
	return f.srv.shared.RestoreLibraries(nil, script.Replace, true)
}
