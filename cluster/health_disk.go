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

func (n *Node) watchDiskLoop() {
	if n.me.Dir() == "" {
		return
	}
	w := &n.diskWatch
	for tick := time.NewTimer(0); ; {
		select {
		case <-n.ctx.Done():
			return
		case <-w.wake:
			n.watchDisk(true)
		case <-tick.C:
			n.watchDisk(w.probeDue.Swap(false) || w.probedAt == 0 || n.Now()-w.probedAt >= probeDiskEvery-alarm.Tick)
			tick.Reset(alarm.UntilNext(watchDiskEvery))
		}
	}
}

func (n *Node) watchDisk(probe bool) {
	w := &n.diskWatch
	w.busySince.Store(max(1, int64(n.Now())))
	defer w.busySince.Store(0)
	if failed := n.diskError() != nil; failed || probe {
		w.probedAt = n.Now()
		err := n.probeDisk(failed)
		w.err.Store(&err)
	}
	n.noteWritten()
	n.book.save()
}

// probeDisk tries a write. After a failure, it lets the WAL resume once a whole reserve fits again.
func (n *Node) probeDisk(failed bool) error {
	if !failed {
		if err := n.probeReserve(); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	err := n.keepReserve()
	if err == nil && n.wal != nil {
		n.wal.Mend()
	}
	return err
}

// diskError returns the error of the latest write to the WAL or of the latest probe, or nil.
func (n *Node) diskError() error {
	if n.wal != nil && n.wal.Fault() != nil {
		return n.wal.Fault()
	}
	if err := n.diskWatch.err.Load(); err != nil {
		return *err
	}
	return nil
}

// diskFault returns why the disk cannot be written, or "".
func (n *Node) diskFault() string {
	if fault := n.diskWatch.fault.Load(); fault != nil {
		return *fault
	}
	return ""
}

// observeDisk returns the state of the disk, and records slow writes. It is called once per interval.
func (n *Node) observeDisk(now, interval time.Duration) health.Disk {
	var raftWait, probeWait time.Duration
	n.each(func(r *replica) { raftWait = max(raftWait, r.group.DiskWait()) })
	n.monitor.DiskBusy(now, raftWait, interval)
	if g := n.metadata.group.Load(); g != nil {
		raftWait = max(raftWait, g.DiskWait())
	}
	if since := n.diskWatch.busySince.Load(); since != 0 {
		probeWait = now - time.Duration(since)
	}
	// A write that was interrupted by a pause of the whole process says nothing about the disk.
	running := n.monitor.Running(now)
	raftWait, probeWait = min(raftWait, running), min(probeWait, running)

	err, wait := n.diskError(), max(raftWait, probeWait)
	if err == nil {
		n.diskWatch.workedAt = now
	}
	disk, fault := health.Disk{Suspect: err != nil || wait >= diskSuspectAfter, HoldsData: n.wal != nil}, ""
	switch stillHung := n.monitor.State().Cause == health.DiskHung && disk.Suspect; {
	case err != nil && now-n.diskWatch.workedAt >= diskErrorAfter:
		disk.Fault, fault = health.DiskError, err.Error()
	case raftWait >= diskHungAfter || probeWait >= probeHungAfter || stillHung:
		disk.Fault, fault = health.DiskHung, "a disk write does not return"
	}
	n.diskWatch.fault.Store(&fault)
	n.diskWatch.refusesWrites.Store(n.wal != nil && disk.Fault == health.DiskError && !n.anyPartitionWritable())
	return disk
}

// DisksFull reports whether this node's disk and so many others have write errors that no partition
// can commit a write. Reads continue in that state.
func (n *Node) DisksFull() bool { return n.diskWatch.refusesWrites.Load() }

// WALFailed reports whether the cluster keeps a WAL and a member's disk has write errors.
func (n *Node) WALFailed(id NodeID) bool {
	return n.wal != nil && n.Health(id).Cause == health.DiskError
}

// Unwritable reports whether this node leads a partition that cannot commit entries because of disk
// errors, and that no other node can take over. Writes keep waiting for a disk that only hangs.
func (n *Node) Unwritable(p int) bool {
	r := n.replicaOf(p)
	if r == nil || n.wal == nil || r.group.Leads() == 0 {
		return false
	}
	works := func(id NodeID) bool { return n.Health(id).Cause != health.DiskError }
	voters := votersOf(r.group)
	canFence := !isMajority(voters, works) && n.Meta().Arbitrates() && isMajority(n.metadata.electorate(), works)
	return !works(n.me.Node) || !canCommit(voters, canFence, works)
}

// disksAllowTransfer reports whether the disks would let a new leader on the given node commit its opener.
// Until then it cannot serve reads, whereas the current leader needs no disk for them.
func (r *replica) disksAllowTransfer(to NodeID) bool {
	n := r.node
	works := func(id NodeID) bool {
		if id == n.me.Node {
			return n.diskError() == nil // a leader whose disk is only slow should hand over
		}
		return !n.Health(id).DiskSuspect
	}
	canFence := n.Meta().Arbitrates() && isMajority(n.metadata.electorate(), works)
	return n.wal == nil || works(to) && canCommit(votersOf(r.group), canFence, works)
}

func (n *Node) anyPartitionWritable() bool {
	s := n.Meta()
	works := func(id NodeID) bool { return id != n.me.Node && n.Health(id).Cause != health.DiskError }
	electorate := n.metadata.electorate()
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
