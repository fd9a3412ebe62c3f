package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/backupsource"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/dataimport"
	"github.com/cachedserver/cached/server/internal/outlook"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/persist"
)

// openDisk makes the part that keeps the keyspace in files.
func (srv *Server) openDisk() {
	srv.disk = persist.Open(persist.Options{
		Config: srv.config, Engine: srv.engine, Table: srv.table, Logger: srv.logger, Keys: srv.encryption.Ring(),
		Settings: func() *command.Settings { return srv.settings.Load() },
		Changes:  srv.sessions.Changes, Evict: func(now int64) { srv.sessions.EvictToLimit(now) }, Halt: func() { srv.halt() }, Version: persist.RedisVersion,
		Functions: srv.libraries(), Master: diskMaster{srv}, Torn: srv.scripts.Torn, Cluster: srv.cluster.snapshots,
	})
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

// claimSnapshot keeps other nodes in the same dir from using this node's snapshot file.
func (srv *Server) claimSnapshot() (err error) {
	if !srv.o.AnyPort { // the configured port does not identify such a node
		srv.snapshotClaim, err = persist.ClaimSnapshot(srv.config, srv.encryption.Ring(), srv.logger, clustersetup.Enabled(srv.config))
	}
	return err
}

// snapshotIsRequired reports whether the user has asked for the final snapshot.
func (srv *Server) snapshotIsRequired() bool {
	return srv.shutdown.Saves(srv.config.SnapshotsRequested())
}

// closeDisk writes the final snapshot. If the user has not asked for one, a failure is only logged.
func (srv *Server) closeDisk() error {
	defer srv.snapshotClaim.Release()
	mode := persist.NoSave
	switch {
	case !srv.savesAtEnd():
	case !srv.snapshotIsRequired():
		mode = persist.TrySave
	case srv.shutdown.Forced():
		mode = persist.SaveOnce
	default:
		mode = persist.RetrySave
	}
	return srv.disk.Close(mode)
}

// savesAtEnd tells whether the node's last act is a snapshot.
func (srv *Server) savesAtEnd() bool {
	if !srv.shutdown.Saves(srv.disk.SavePoints()) || !srv.snapshotIsRequired() && srv.disk.Unused() {
		return false
	}
	if srv.scripts.Torn() {
		srv.logger.Error("skipping the final snapshot because a script was aborted and left partial writes. Changes since the last snapshot are not saved", "file", srv.disk.SnapshotPath())
		return false
	}
	return true
}

func (srv *Server) openBackups() {
	srv.backups = backupsource.New(backupsource.Options{
		Config: srv.config, Keyspace: srv.ks, Disk: srv.disk, Scripts: srv.scripts.Interpreter, Users: srv.auth.Users(),
		Release: Version, Now: srv.Now, Member: &srv.member, Shards: srv.cluster.shards,
	})
}

// libraries returns the function libraries of this node, for snapshots and journals.
func (srv *Server) libraries() scripting.LibraryStore {
	return scripting.LibraryStore{Interpreter: srv.scripts.Interpreter}
}

func (srv *Server) openDataImport() {
	srv.dataImport = dataimport.New(dataimport.Options{
		Config: srv.config, Engine: srv.engine, Disk: srv.disk, Shutdown: srv.shutdown, Logger: srv.logger, Now: srv.Now,
		Functions: scripting.SharedLibraryStore{LibraryStore: srv.libraries(), Catalog: srv.shared}, Log: srv.cluster.seed,
		Heap: srv.heap, ReleaseBinaryPages: srv.o.ReleaseBinaryPages,
	})
}

// fileLayout implements encryption.Layout.
type fileLayout struct {
	cfg     *config.Config
	options *Options
}

func (l fileLayout) ACLFile() string { return auth.File(l.cfg) }

func (l fileLayout) ClusterDir() string {
	if l.options.AnyPort {
		return l.options.ClusterDir
	}
	return clustersetup.Dir(l.cfg)
}

// CheckData adds notes and warnings to cfg about what a start does with the data on disk.
// It returns an error if that start would fail.
func CheckData(cfg *config.Config) error { return outlook.Check(cfg, persist.RedisVersion) }

// UnusedData describes the data in dir that a node with these settings does not load.
// It returns nothing if the encryption keys cannot be read.
func UnusedData(cfg *config.Config, clustered bool) []string { return outlook.Unused(cfg, clustered) }

// Durability describes which restarts the keys survive with these settings.
func Durability(cfg *config.Config, clustered bool) string { return outlook.Durability(cfg, clustered) }
