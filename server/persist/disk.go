package persist

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

// Options say whose keyspace a Disk keeps.
type Options struct {
	Config *config.Config // read where it is used, for settings change
	Engine *engine.Engine
	Table  *command.Table // knows the commands of the append-only file
	Logger *slog.Logger
	Keys   *atrest.Ring // that files are encrypted with; nil: they are in the clear

	Settings func() *command.Settings
	Changes  func() int64    // how often the keyspace changed since the start
	Evict    func(now int64) // evicts until the node is within maxmemory, if it may
	Halt     func()          // ends the process: what is on disk cannot be known
	Torn     func() bool     // reports whether an aborted script left partial writes; may be nil
	Version  string          // of Redis, noted in snapshots

	Functions Functions
	Master    Master
	Cluster   Cluster // nil: the node is alone
}

// Functions are the libraries of functions, which are kept with the keys.
type Functions interface {
	Codes() [][]byte
	Load(code []byte) error
	Flush() error
}

// Master is the one that the node follows, if it follows any.
type Master interface {
	// Origin returns how a snapshot learns its place in the master's history; nil: it
	// has none.
	Origin() func(mark func()) Origin

	// Replay runs commands in the form in which a master sends them, and Redis logs them.
	// It returns how many bytes were whole commands.
	Replay(in io.Reader) (whole int64, err error)
}

// Cluster is the cluster of a node that is in one.
type Cluster interface {
	// CatchUp waits for the writes that were acknowledged and are not in this node's
	// keyspace yet. False: some may be missing still.
	CatchUp() bool

	// Part says which part of the cluster's data this node has; "": all.
	Part() string
}

// Disk keeps a node's keyspace in the files that the configuration asks for: snapshots,
// and the append-only file. Safe for any number of goroutines.
type Disk struct {
	o  Options
	ks *store.Keyspace

	loading loading

	aof     atomic.Pointer[AOF] // nil: none is kept
	closing atomic.Bool         // one that was switched off is being closed
	enabled atomic.Bool         // it was enabled at run time, and no resync has emptied the keyspace since
	failing atomic.Bool         // it cannot be written now
	unsaved atomic.Bool         // the last snapshot failed while save points were set

	progress atomic.Int64 // see SaveProgress
	startDir string       // the dir setting at startup

	ctx  context.Context // of what is written; ends with the node
	stop context.CancelFunc
	work sync.WaitGroup // writes in the background

	// mu guards what follows. It is held for moments, in which Master and Cluster are
	// asked; nothing that holds their locks calls a Disk.
	mu       sync.Mutex
	current  *Snapshot // the one that is being written, for there is one at a time; nil: none
	saves    saves
	rewrites runs
	renewal  renewal
}

// Open returns the Disk of a node. Loading says whether there is anything to Recover.
func Open(o Options) *Disk {
	d := &Disk{o: o, ks: o.Engine.Keyspace(), startDir: o.Config.String("dir")}
	d.ctx, d.stop = context.WithCancel(context.Background())
	d.loading.ctx, d.loading.stop = context.WithCancel(context.Background())
	d.saves.last, d.saves.took, d.rewrites.took = time.Now(), never, never
	d.loading.functions, d.loading.evict = o.Functions, o.Evict
	d.expectFiles()
	return d
}

// SnapshotPath is where snapshots are written and read.
func (d *Disk) SnapshotPath() string { return snapshotPath(d.o.Config) }

// CheckDir returns an error if a restart with the current dir setting would not find the
// node's data. Changing dir redirects snapshots, but moves neither an open append-only log
// nor a cluster node's data directory.
func (d *Disk) CheckDir() error {
	dir := d.o.Config.String("dir")
	inUse := dir
	if d.o.Cluster != nil {
		inUse = d.startDir
	} else if f := d.aof.Load(); f != nil && f.o.Folder != d.aofOptions().Folder {
		inUse = filepath.Dir(f.o.Folder)
	}
	if inUse != dir {
		return fmt.Errorf("a restart would not find the data files in the new dir %q. Set dir back to %q first", dir, inUse)
	}
	return nil
}

// Tick begins what is due: a snapshot, a rewrite of the append-only file.
func (d *Disk) Tick(now time.Time) {
	d.saveIfDue(now)
	d.rewriteIfDue(now)
	d.renewIfDue(now)
}

// FinalSave selects whether Close writes a snapshot, and what a failure means.
type FinalSave int

// The values of FinalSave.
const (
	NoSave    FinalSave = iota
	TrySave             // a failure is only logged
	SaveOnce            // Close returns the failure
	RetrySave           // Close retries until it succeeds, unless an append-only file or a cluster has the data
)

// Close makes the files whole, when nobody changes the keyspace any more and nobody has a
// snapshot lent: what is being written in the background is given up, then comes a last
// snapshot if save says so, and what the append-only file lacks.
func (d *Disk) Close(save FinalSave) error {
	d.loading.stop()
	d.CancelBackground()
	d.ctx = context.Background()
	var err error
	if save != NoSave && !d.Loading() {
		if err = d.saveLast(); save == TrySave {
			err = nil
		}
		for err != nil && save == RetrySave && !d.AppendOnly() && d.o.Cluster == nil {
			d.o.Logger.Error("shutdown is blocked until the snapshot is written: check that its directory exists, is writable and has free space. "+
				"To exit now, send another signal; changes since the last snapshot will be lost",
				"file", d.SnapshotPath(), "again_in", retryAfter.String(), "err", err)
			time.Sleep(retryAfter)
			err = d.saveLast()
		}
	}
	return errors.Join(err, d.completeAOF(), d.closeAOF())
}

// CancelBackground cancels background snapshots and waits for them. Only Close may follow it.
func (d *Disk) CancelBackground() {
	d.stop()
	d.work.Wait()
}

// What keeps a node from taking writes.
var (
	ErrUnsaved = errors.New("the last attempt to save a snapshot failed")
	ErrFailing = errors.New("the append-only file cannot be written")
)

// Fault is why writes are to be refused now; nil: they may be taken.
func (d *Disk) Fault() error {
	switch {
	case d.unsaved.Load() && d.SavePoints() && d.stopsWrites():
		return ErrUnsaved
	case d.failing.Load():
		return ErrFailing
	}
	return nil
}

// stopsWrites reports whether a failed snapshot makes the node refuse writes.
func (d *Disk) stopsWrites() bool {
	const setting = "stop-writes-on-bgsave-error"
	return d.o.Config.Bool(setting) && (d.o.Config.SnapshotsRequested() || d.o.Config.Given(setting))
}
