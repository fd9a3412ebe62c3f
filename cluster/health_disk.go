package cluster

import (
	"errors"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/meta"
)

// watchDiskLoop does the node's periodic disk writes, and may block with the disk. healthLoop only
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
	busySince atomic.Int64           // on the clock Node.Now; 0 while watchDiskLoop is idle
	err       atomic.Pointer[error]  // of the last probe
	fault     atomic.Pointer[string] // see diskFault
	probeDue  atomic.Bool
	wake      chan struct{}
	workedAt  time.Duration // when healthLoop, which owns it, last saw no error
	probedAt  time.Duration // owned by watchDiskLoop

	refusesWrites atomic.Bool // see Node.DisksFull
}

// probeSoon makes watchDiskLoop probe the disk, if it has not been asked to within its current period.
func (w *diskWatch) probeSoon() {
	if !w.probeDue.Swap(true) {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

func (w *watcher) watchDiskLoop() {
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

func (w *watcher) watchDisk(probe bool) {
	disk := &w.diskWatch
	disk.busySince.Store(max(1, int64(w.proc.Now())))
	defer disk.busySince.Store(0)
	if failed := w.diskError() != nil; failed || probe {
		disk.probedAt = w.proc.Now()
		err := w.probeDisk(failed)
		disk.err.Store(&err)
	}
	w.noteWritten()
	w.peers.Book().save()
}

// probeDisk tries a write. After a failure, it lets the WAL resume once a whole reserve fits again.
func (w *watcher) probeDisk(failed bool) error {
	if !failed {
		if err := w.proc.probeReserve(); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	err := w.proc.keepReserve()
	if err == nil && w.hooks.WAL() != nil {
		w.hooks.WAL().Mend()
	}
	return err
}

// diskError returns the error of the latest write to the WAL or of the latest probe, or nil.
func (w *watcher) diskError() error {
	if w.hooks.WAL() != nil && w.hooks.WAL().Fault() != nil {
		return w.hooks.WAL().Fault()
	}
	if err := w.diskWatch.err.Load(); err != nil {
		return *err
	}
	return nil
}

// diskFault returns why the disk cannot be written, or "".
func (w *watcher) diskFault() string {
	if fault := w.diskWatch.fault.Load(); fault != nil {
		return *fault
	}
	return ""
}

// observeDisk returns the state of the disk, and records slow writes. It is called once per interval.
func (w *watcher) observeDisk(now, interval time.Duration) health.Disk {
	raftWait, probeWait := w.hooks.DiskWait(), time.Duration(0)
	w.monitor.DiskBusy(now, raftWait, interval)
	if g := w.metadata.raftGroup(); g != nil {
		raftWait = max(raftWait, g.DiskWait())
	}
	if since := w.diskWatch.busySince.Load(); since != 0 {
		probeWait = now - time.Duration(since)
	}
	// A write that was interrupted by a pause of the whole process says nothing about the disk.
	running := w.monitor.Running(now)
	raftWait, probeWait = min(raftWait, running), min(probeWait, running)

	err, wait := w.diskError(), max(raftWait, probeWait)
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

// diskWait returns how long the slowest running Raft write of a replica has taken so far.
func (h *replicaHost) diskWait() (longest time.Duration) {
	h.each(func(r *replica) { longest = max(longest, r.group.DiskWait()) })
	return longest
}

// DisksFull reports whether this node's disk and so many others have write errors that no partition
// can commit a write. Reads continue in that state.
func (w *watcher) DisksFull() bool { return w.diskWatch.refusesWrites.Load() }

// WALFailed reports whether the cluster keeps a WAL and a member's disk has write errors.
func (h *replicaHost) WALFailed(id NodeID) bool {
	return h.wal != nil && h.watch.Health(id).Cause == health.DiskError
}

// Unwritable reports whether this node leads a partition that cannot commit entries because of disk
// errors, and that no other node can take over. Writes keep waiting for a disk that only hangs.
func (h *replicaHost) Unwritable(p int) bool {
	r := h.replicaOf(p)
	if r == nil || h.wal == nil || r.group.Leads() == 0 {
		return false
	}
	works := func(id NodeID) bool { return h.watch.Health(id).Cause != health.DiskError }
	voters := votersOf(r.group)
	canFence := !isMajority(voters, works) && h.metadata.Meta().Arbitrates() && isMajority(h.metadata.electorate(), works)
	return !works(h.me.Node) || !canCommit(voters, canFence, works)
}

// disksAllowTransfer reports whether the disks would let a new leader on the given node commit its opener.
// Until then it cannot serve reads, whereas the current leader needs no disk for them.
func (r *replica) disksAllowTransfer(to NodeID) bool {
	h := r.host
	works := func(id NodeID) bool {
		if id == h.me.Node {
			return h.watch.diskError() == nil // a leader whose disk is only slow should hand over
		}
		return !h.watch.Health(id).DiskSuspect
	}
	canFence := h.metadata.Meta().Arbitrates() && isMajority(h.metadata.electorate(), works)
	return h.wal == nil || works(to) && canCommit(votersOf(r.group), canFence, works)
}

func (w *watcher) anyPartitionWritable() bool {
	s := w.metadata.Meta()
	works := func(id NodeID) bool { return id != w.me.Node && w.Health(id).Cause != health.DiskError }
	electorate := w.metadata.electorate()
	return slices.ContainsFunc(s.Partitions, func(part *meta.Partition) bool { return isWritable(s, part, electorate, works) })
}

// isWritable reports whether a partition can commit entries with only the nodes that work, after
// fencing if necessary.
func isWritable(s *meta.State, part *meta.Partition, electorate []NodeID, works func(NodeID) bool) bool {
	var voters []NodeID
	for i := range part.Replicas {
		if r := &part.Replicas[i]; isVoter(s, r) {
			voters = append(voters, r.Node)
		}
	}
	return canCommit(voters, s.Arbitrates() && isMajority(electorate, works), works)
}

// canCommit reports whether the working voters suffice. One of two does if the other can be fenced.
func canCommit(voters []NodeID, canFence bool, works func(NodeID) bool) bool {
	return isMajority(voters, works) || canFence && len(voters) == 2 && slices.ContainsFunc(voters, works)
}
