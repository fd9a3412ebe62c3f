package persist

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
)

// Files lists the snapshot and the append-only log in a node's dir. The path of a missing file is empty.
type Files struct {
	Snapshot string // written by a standalone server
	Export   string // a snapshot written by a cluster node, which may hold only some partitions
	Log      string // a directory, or the single file that Redis wrote before version 7
	Source   string // the one of Log and Snapshot that a standalone node with these settings loads
}

// FindFiles looks for data files without changing them.
func FindFiles(cfg *config.Config, keys *atrest.Ring) (f Files) {
	dir, name := cfg.String("dir"), cfg.String("appendfilename")
	if path := snapshotPath(cfg); hasSnapshot(cfg) {
		if head, err := HeadOf(path, keys, ""); err == nil && head.Cluster {
			f.Export = path
		} else {
			f.Snapshot = path
		}
	}
	if path := filepath.Join(dir, cfg.String("appenddirname")); mayExist(filepath.Join(path, name+".manifest")) {
		f.Log = path
	} else if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.Mode().IsRegular() {
		f.Log = filepath.Join(dir, name)
	}
	f.Source = f.Snapshot
	if cfg.Bool("appendonly") {
		f.Source = cmp.Or(f.Log, f.Snapshot)
	}
	return f
}

func snapshotPath(cfg *config.Config) string {
	return filepath.Join(cfg.String("dir"), cfg.String("dbfilename"))
}

// hasSnapshot reports whether there is a snapshot to load. An inaccessible dir fails the startup
// only if the user expects snapshots in it.
func hasSnapshot(cfg *config.Config) bool {
	if len(cfg.SaveRules()) > 0 && cfg.SnapshotsRequested() {
		return mayExist(snapshotPath(cfg))
	}
	_, err := os.Stat(snapshotPath(cfg))
	return err == nil
}

// mayExist counts an inaccessible file as present, so that loading it reports the error.
func mayExist(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Standalone returns the path of the data that a standalone server left, or "" if there is none.
func (f Files) Standalone() string {
	return cmp.Or(f.Source, f.Log)
}

// SetImporting makes Loading report true while the node's cluster imports its initial data.
func (d *Disk) SetImporting(importing bool) {
	if importing {
		d.loading.begin()
	} else {
		d.loading.end()
	}
}

// LoadReadOnly loads files.Source into the keyspace and writes to no file. The functions and evict
// arguments replace those in Options.
func (d *Disk) LoadReadOnly(ctx context.Context, files Files, functions Functions, evict func(now int64)) error {
	defer context.AfterFunc(ctx, d.StopLoading)()
	d.loading.functions, d.loading.evict = functions, evict
	defer func() { d.loading.functions, d.loading.evict = d.o.Functions, d.o.Evict }()
	d.loading.restart()
	if files.Source == files.Snapshot {
		_, err := d.recoverSnapshot(false)
		return err
	}
	if err := d.replayReadOnly(); err != nil {
		return err
	}
	d.o.Logger.Info("append-only log loaded", "keys", d.ks.Memory().Keys, "took", d.loading.took().Round(time.Millisecond).String())
	return nil
}

func (d *Disk) replayReadOnly() error {
	redisFiles, err := RedisAOF(d.aofOptions(), d.o.Config.String("dir"))
	if err != nil {
		return err
	}
	if len(redisFiles) > 0 {
		return d.importParts(redisFiles)
	}
	log := &AOF{o: d.aofOptions(), readOnly: true}
	if log.parts, _, err = log.readManifest(); err != nil {
		return err
	}
	recovery := d.recovery()
	return log.recover(d.loading.ctx, &recovery)
}
