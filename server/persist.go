package server

import (
	"fmt"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/persist"
)

// openDisk makes the part that keeps the keyspace in files.
func (srv *Server) openDisk() {
	o := persist.Options{
		Config: srv.config, Engine: srv.engine, Table: srv.table, Logger: srv.logger, Keys: srv.encryption.Ring(),
		Settings: func() *command.Settings { return srv.settings.Load() },
		Changes:  srv.changes, Evict: func(now int64) { srv.evictToLimit(now) }, Halt: func() { srv.halt() }, Version: redisVersion,
		Functions: srv.libraries(), Master: diskMaster{srv}, Torn: srv.scripts.Torn,
	}
	srv.mode.configureDisk(&o)
	srv.disk = persist.Open(o)
	srv.openBackups()
}

// Recover reads what the node left in files, if it keeps any. Doors may be open: they
// answer LOADING.
//
// A node that is told to follow a master begins to when this is done.
func (srv *Server) Recover() error {
	if err := srv.dataImport.Await(); err != nil {
		return err
	}
	at, err := srv.disk.Recover(srv.master.Configured())
	if err != nil {
		return err
	}
	return srv.master.Start(at)
}

// loads tells whether the node is reading what it is to hold.
func (srv *Server) loads() bool { return srv.disk.Loading() }

// Loading tells whether the node is reading, or about to read, what it held before.
func (srv *Server) Loading() bool { return srv.loads() || srv.dataImport.DelaysStartup() }

// closeNode closes the cluster node, and saves its replicas if the save setting asks for that.
func (m *clusterMode) closeNode() error {
	srv := m.srv
	if !srv.config.SavesReplicas() || !srv.shutdown.Saves(true) {
		return srv.Node().Close()
	}
	srv.disk.CancelBackground() // a partition allows one snapshot at a time
	return srv.Node().SaveAndClose(!srv.shutdown.Forced())
}

// savesAtEnd tells whether the node's last act is a snapshot.
func (srv *Server) savesAtEnd() bool {
	if !srv.shutdown.Saves(srv.disk.SavePoints()) {
		return false
	}
	if srv.scripts.Torn() {
		srv.logger.Error("skipping the final snapshot because a script was aborted and left partial writes. Changes since the last snapshot are not saved", "file", srv.disk.SnapshotPath())
		return false
	}
	return true
}

// clusterSnapshots is what snapshots need of the node's cluster.
type clusterSnapshots struct{ *clusterMode }

func (m clusterSnapshots) CatchUp() bool {
	return m.srv.Node() == nil || m.shards.CatchUp(catchUpFor)
}

func (m clusterSnapshots) Part() string {
	if m.srv.Node() == nil {
		return ""
	}
	if held, of := m.srv.Node().Held(); held < of {
		return fmt.Sprintf("%d of %d partitions", held, of)
	}
	return ""
}

// catchUpFor limits the wait for replicas on this node to catch up with their leaders.
const catchUpFor = 2 * time.Second
