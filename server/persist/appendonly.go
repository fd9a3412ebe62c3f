package persist

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/server/config"
)

// The append-only file may be switched on and off while the node runs, by CONFIG SET
// appendonly, and stops while a master's snapshot replaces all that it tells of.

// Errors of Rewrite and of SetAppendOnly.
var (
	ErrNoAOF       = errors.New("the append-only file is not enabled")
	errSwitchedOff = errors.New("appendonly was turned off before the rewrite finished")
	errClosing     = errors.New("the previous append-only log is still being closed; retry shortly")
	errRecovering  = errors.New("the node is loading its data; retry shortly")
)

// keepsAOF tells whether the configuration asks for an append-only file. Partitions of a
// cluster have logs of their own.
func (d *Disk) keepsAOF() bool { return d.o.Cluster == nil && d.o.Config.Bool("appendonly") }

// AppendOnly tells whether there is an append-only file.
func (d *Disk) AppendOnly() bool { return d.aof.Load() != nil }

// Commit is the barrier before replies: what changed is as lasting then as appendfsync
// promises.
func (d *Disk) Commit() {
	if f := d.aof.Load(); f != nil {
		f.Commit()
	}
}

// Committed reports whether Commit has nothing to do. It takes no lock.
func (d *Disk) Committed() bool {
	f := d.aof.Load()
	return f == nil || f.committed()
}

// Flush syncs all changes, whatever appendfsync says, and reports whether a restart would load them. It returns
// false if there is no append-only file, if the file cannot be written, or if its first snapshot is incomplete.
func (d *Disk) Flush() bool {
	f := d.aof.Load()
	return f != nil && !f.IsStale() && f.Flush()
}

// snapshotPoll is how often AwaitFlush checks for the log's first snapshot.
const snapshotPoll = 10 * time.Millisecond

// AwaitFlush is like Flush, but waits for the log's first snapshot until ctx ends or abandoned returns true.
func (d *Disk) AwaitFlush(ctx context.Context, abandoned func() bool) bool {
	for f := d.aof.Load(); f != nil && f.IsStale() && !abandoned(); f = d.aof.Load() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(snapshotPoll):
		}
	}
	return d.Flush()
}

func (d *Disk) aofOptions() AOFOptions {
	o := aofFiles(d.o.Config, d.o.Keys)
	o.Fault = d.aofFault
	return o
}

// aofFiles returns the options that locate and decrypt the log's files.
func aofFiles(cfg *config.Config, keys *atrest.Ring) AOFOptions {
	return AOFOptions{
		Folder: filepath.Join(cfg.String("dir"), cfg.String("appenddirname")),
		Name:   cfg.String("appendfilename"),
		Keys:   keys,
	}
}

// aofFault is told by the file's writer.
func (d *Disk) aofFault(err error, fatal bool) {
	if err == nil {
		d.o.Logger.Warn("writes to the append-only log are succeeding again")
		d.failing.Store(false)
		return
	}
	d.o.Logger.Error("cannot write the append-only log; check the disk's free space and permissions", "err", err)
	d.failing.Store(true)
	if fatal {
		d.o.Logger.Error("exiting because a write or fsync failed on the append-only log. Recent writes might not be on disk. Check the disk before you restart the node")
		d.o.Halt()
	}
}

// put makes a file the node's append-only file. It keeps nothing yet.
func (d *Disk) put(f *AOF) {
	d.aof.Store(f)
	d.SetSync()
}

// SetSync puts appendfsync in force.
func (d *Disk) SetSync() {
	f := d.aof.Load()
	if f == nil {
		return
	}
	switch d.o.Config.String("appendfsync") {
	case "always":
		f.SetSync(SyncAlways)
	case "no":
		f.SetSync(SyncNever)
	default:
		f.SetSync(SyncEverySecond)
	}
}

// SetAppendOnly switches the append-only file on or off.
func (d *Disk) SetAppendOnly(on bool) error {
	switch f := d.aof.Load(); {
	case on == (f != nil):
		return nil
	case on:
		return d.beginAOF()
	default:
		d.endAOF(f)
		return nil
	}
}

// beginAOF begins a file. It counts from the moment at which its base, the snapshot that is
// begun here, is whole.
func (d *Disk) beginAOF() error {
	switch {
	case d.Loading() && !d.loading.fromMaster.Load():
		return errRecovering
	case d.closing.Load():
		return errClosing
	}
	f, err := BeginAOF(d.aofOptions())
	if err != nil {
		return err
	}
	d.put(f)
	d.enabled.Store(!d.Loading())
	d.o.Logger.Info("enabling the append-only log; writes are not durable until the log's initial snapshot is complete")
	d.rewriteInBackground()
	return nil
}

// endAOF ends the file. What is there stays, and tells of the state at this moment.
func (d *Disk) endAOF(f *AOF) {
	d.closing.Store(true)
	d.o.Engine.Exclusive(func() {
		d.aof.Store(nil)
		d.o.Engine.RemoveJournal(f)
	})
	d.failing.Store(false)
	d.work.Go(func() {
		d.awaitRewrite()
		if err := f.Close(); err != nil {
			d.o.Logger.Error("cannot close the append-only log cleanly", "err", err)
		}
		d.closing.Store(false)
		d.o.Logger.Info("disabled the append-only log; its files are kept")
	})
}

// suspendAOF has the file keep nothing, for all that it tells of is about to go. A crash
// before resumeAOF is done brings back what was there before.
func (d *Disk) suspendAOF() {
	f := d.aof.Load()
	if f == nil {
		return
	}
	d.awaitRewrite()
	d.o.Engine.Exclusive(func() { d.o.Engine.RemoveJournal(f) })
	f.Stale()
	d.enabled.Store(false)
}

// resumeAOF begins the file again with what there is now.
func (d *Disk) resumeAOF() {
	if d.AppendOnly() {
		d.rewriteInBackground()
	}
}

// completeAOF writes the base snapshot of a log that was enabled just before shutdown.
// Without it, a restart would load an older log or no data.
func (d *Disk) completeAOF() error {
	if f := d.aof.Load(); f == nil || !f.IsStale() || !d.enabled.Load() || d.o.Torn != nil && d.o.Torn() {
		return nil
	}
	sn := d.beginRewrite()
	if sn == nil {
		return ErrSaving
	}
	return d.rewrite(d.final(sn))
}

// closeAOF writes what is left.
func (d *Disk) closeAOF() error {
	f := d.aof.Load()
	if f == nil {
		return nil
	}
	return f.Close()
}
