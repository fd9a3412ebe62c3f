package watch

import (
	"errors"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/meta"
)

// WatchDiskLoop does the node's periodic disk writes, and may block with the disk. HealthLoop only
// checks how long those writes and Raft's have been running.

const (
	watchDiskEvery = time.Second
	probeDiskEvery = 3 * time.Second

	// A disk is suspect well before it counts as failed, so that nodes whose disks fail together learn
	// of each other before any of them acts. An error makes it suspect immediately.
	diskErrorAfter   = 1200 * time.Millisecond
	diskSuspectAfter = 500 * time.Millisecond
	diskHungAfter    = 2 * time.Second
	// probeHungAfter is longer, because no client waits for a probe, and an fsync may follow a large snapshot.
	probeHungAfter = 4 * time.Second
)

type diskWatch struct {
	busySince atomic.Int64           // on the clock local.Process.Now; 0 while WatchDiskLoop is idle
	err       atomic.Pointer[error]  // of the last probe
	fault     atomic.Pointer[string] // see DiskFault
	probeDue  atomic.Bool
	wake      chan struct{}
	workedAt  time.Duration // when HealthLoop, which owns it, last saw no error
	probedAt  time.Duration // owned by WatchDiskLoop

	refusesWrites atomic.Bool // see DisksFull
}

// probeSoon makes WatchDiskLoop probe the disk, if it has not been asked to within its current period.
func (w *diskWatch) probeSoon() {
	if !w.probeDue.Swap(true) {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

// WatchDiskLoop does the node's periodic disk writes until the node closes.
func (w *Watcher) WatchDiskLoop() {
	if w.me.Dir() == "" {
		return
	}
	disk := &w.diskWatch
	for tick := time.NewTimer(0); ; {
		select {
		case <-w.proc.Context().Done():
			return
		case <-disk.wake:
			w.watchDisk(true)
		case <-tick.C:
			w.watchDisk(disk.probeDue.Swap(false) || disk.probedAt == 0 || w.proc.Now()-disk.probedAt >= probeDiskEvery-alarm.Tick)
			tick.Reset(alarm.UntilNext(watchDiskEvery))
		}
	}
}

func (w *Watcher) watchDisk(probe bool) {
	disk := &w.diskWatch
	disk.busySince.Store(max(1, int64(w.proc.Now())))
	defer disk.busySince.Store(0)
	if failed := w.DiskError() != nil; failed || probe {
		disk.probedAt = w.proc.Now()
		err := w.probeDisk(failed)
		disk.err.Store(&err)
	}
	w.NoteWritten()
	w.peers.Book().Save()
}

// probeDisk tries a write. After a failure, it lets the WAL resume once a whole reserve fits again.
func (w *Watcher) probeDisk(failed bool) error {
	if log := w.hooks.WAL(); !failed && (log == nil || !log.Extended()) {
		if err := w.proc.ProbeReserve(); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	err := w.proc.KeepReserve()
	if err == nil && w.hooks.WAL() != nil {
		w.hooks.WAL().Mend()
	}
	return err
}

// DiskError returns the error of the latest write to the WAL or of the latest probe, or nil.
func (w *Watcher) DiskError() error {
	if w.hooks.WAL() != nil && w.hooks.WAL().Fault() != nil {
		return w.hooks.WAL().Fault()
	}
	if err := w.diskWatch.err.Load(); err != nil {
		return *err
	}
	return nil
}

// DiskFault returns why the disk cannot be written, or "".
func (w *Watcher) DiskFault() string {
	if fault := w.diskWatch.fault.Load(); fault != nil {
		return *fault
	}
	return ""
}

// observeDisk returns the state of the disk, and records slow writes. It is called once per interval.
func (w *Watcher) observeDisk(now, interval time.Duration) health.Disk {
	raftWait, probeWait := w.hooks.DiskWait(), time.Duration(0)
	w.monitor.DiskBusy(now, raftWait, interval)
	if g := w.metadata.Group(); g != nil {
		raftWait = max(raftWait, g.DiskWait())
	}
	if since := w.diskWatch.busySince.Load(); since != 0 {
		probeWait = now - time.Duration(since)
	}
	// A write that was interrupted by a pause of the whole process says nothing about the disk.
	running := w.monitor.Running(now)
	raftWait, probeWait = min(raftWait, running), min(probeWait, running)

	err, wait := w.DiskError(), max(raftWait, probeWait)
	if err == nil {
		w.diskWatch.workedAt = now
	}
	disk, fault := health.Disk{Suspect: err != nil || wait >= diskSuspectAfter, HoldsData: w.hooks.WAL() != nil}, ""
	switch stillHung := w.monitor.State().Cause == health.DiskHung && disk.Suspect; {
	case err != nil && now-w.diskWatch.workedAt >= diskErrorAfter:
		disk.Fault, fault = health.DiskError, err.Error()
	case raftWait >= diskHungAfter || probeWait >= probeHungAfter || stillHung:
		disk.Fault, fault = health.DiskHung, "a disk write does not return"
	}
	w.diskWatch.fault.Store(&fault)
	w.diskWatch.refusesWrites.Store(w.hooks.WAL() != nil && disk.Fault == health.DiskError && !w.anyPartitionWritable())
	return disk
}

// DisksFull reports whether this node's disk and so many others have write errors that no durable partition
// can commit a write. Reads continue in that state.
func (w *Watcher) DisksFull() bool { return w.diskWatch.refusesWrites.Load() }

func (w *Watcher) anyPartitionWritable() bool {
	s := w.metadata.Meta()
	works := func(id meta.NodeID) bool { return id != w.me.Node && w.Health(id).Cause != health.DiskError }
	electorate := w.metadata.Electorate()
	return slices.ContainsFunc(s.DurablePartitions(), func(part *meta.Partition) bool { return quorum.IsWritable(s, part, electorate, works) })
}
