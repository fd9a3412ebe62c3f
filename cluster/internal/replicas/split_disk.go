package replicas

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/internal/layout"
)

// A child's log on disk continues the parent's until the child has written a snapshot. A node that restarts before
// then replays the parent, splits it and writes the missing snapshots, before it opens any replica.

// sealedKey is set in the store of a replica that may have become a parent.
var sealedKey = []byte("sealed")

func logKey(p int, generation uint64) wal.Key {
	return wal.Key{Group: uint64(p) + 1, Generation: generation}
}

// checkRoomForChildren reports whether the disk can hold the children's snapshots beside the parent's.
func (h *Host) checkRoomForChildren() error {
	if h.wal == nil || h.options.Size == nil {
		return nil
	}
	if err := h.wal.Fault(); err != nil {
		return fmt.Errorf("cannot write the WAL: %w", err)
	}
	needed, _ := h.options.Size(0)
	if free, known := diskspace.Free(h.me.Dir()); known && free < needed {
		return fmt.Errorf("the split needs %d MiB of disk space, but only %d MiB are free", needed>>20+1, free>>20)
	}
	return nil
}

// syncParent makes the whole log of a sealed replica durable, whatever appendfsync says.
func (h *Host) syncParent(generation uint64) error {
	if h.wal == nil || generation == 0 {
		return nil
	}
	return h.wal.Store(logKey(0, generation)).SetUint64(sealedKey, 1)
}

// followsSealedLog reports whether a log has no snapshot, and may be the child of another log in the WAL.
func followsSealedLog(w *wal.WAL, k wal.Key) bool {
	hasParent := slices.ContainsFunc(w.Keys(), func(other wal.Key) bool {
		_, err := w.Store(other).Get(sealedKey)
		return err == nil && other.Generation < k.Generation && !w.Store(other).Dropped()
	})
	return hasParent && !recoverableLog(w, k).HasSnapshot()
}

func holdsParent(w *wal.WAL, s *meta.State, id meta.NodeID) bool {
	return slices.Contains(w.Keys(), logKey(0, s.Split.Parent(id)))
}

// needsParent reports whether the replica was created by a split, and has no snapshot on disk.
func (r *replica) needsParent() bool {
	h, s := r.host, r.host.metadata.Meta()
	return r.generation == s.SplitOf(s.Layout().KindOf(r.p)).Child(r.p, h.me.Node) && (!h.logs(r.p) || !h.disk(r.p, r.generation).HasSnapshot())
}

// childrenNeedParent reports whether a restart would need the parent's log.
func (h *Host) childrenNeedParent(s *meta.State) bool {
	if h.wal == nil {
		return false
	}
	keys := h.wal.Keys()
	for p := range layout.SplitCount {
		k := logKey(p, s.Split.Child(p, h.me.Node))
		if h.places(s)[p].inherited != nil || slices.Contains(keys, k) && !recoverableLog(h.wal, k).HasSnapshot() {
			return true
		}
	}
	return false
}

// deleteParent deletes the parent's files, if there are any. It returns false if it must be called again.
func (h *Host) deleteParent(s *meta.State) bool {
	if h.wal == nil || !holdsParent(h.wal, s, h.me.Node) {
		return true
	}
	for p := range layout.SplitCount { // a snapshot is visible before its name is durable
		if err := h.wal.Snapshots(logKey(p, s.Split.Child(p, h.me.Node))).Sync(); err != nil {
			h.log.Warn("cannot delete the WAL entries of a removed replica", "partition", 0, "error", err)
			return false
		}
	}
	h.forget(0, s.Split.Parent(h.me.Node))
	return !holdsParent(h.wal, s, h.me.Node)
}

// finishOnDisk closes a child that has no snapshot, and writes one so that its partition can recover from its disk.
// It retries after a disk error, because the Machine may hold the best copy. It returns false if the node stops first.
func (r *replica) finishOnDisk() bool {
	h := r.host
	end, broken := r.group.Finish()
	for err := broken; h.proc.Context().Err() == nil; h.proc.SleepOrStop(saveRetry) {
		if broken == nil && r.needsParent() {
			err = h.disk(r.p, r.generation).WriteSeed(r, end, wire.ServerIDs(h.metadata.Meta().Split.Founders(r.p)))
		}
		if err != nil {
			h.log.Error("cannot recover a partition from this node's replica", "partition", r.p, "epoch", r.epoch, "error", err)
		}
		if broken != nil || !r.needsParent() {
			return true
		}
	}
	return false
}

// recoverChildren finishes a split that a restart has interrupted. It returns false if it must be called again.
// It must be called with split.mu held.
func (h *Host) recoverChildren(s *meta.State) bool {
	if s.Split.Parent(h.me.Node) == 0 {
		return true
	}
	if !h.split.failedAt.IsZero() && time.Since(h.split.failedAt) < seedRetryDelay {
		return false
	}
	err := errors.Join(h.recoverFromSaved(s), h.recoverFromWAL(s, h.wal), h.recoverFromOldWALs(s))
	if err == nil {
		h.loadFault.Store(nil)
		return true
	}
	h.dropChildren(s.Split)
	fault := "cannot finish the partition split: " + err.Error()
	h.loadFault.Store(&fault)
	h.split.failedAt = time.Now()
	h.log.Error("cannot finish the partition split; will retry", "error", err, "remedy", "free up disk space or fix the disk")
	return false
}

func (h *Host) recoverFromSaved(s *meta.State) error {
	if h.saved == nil || len(h.saved.Generations) == 0 || h.saved.Generations[0] != s.Split.Parent(h.me.Node) {
		return nil
	}
	name := h.saved.fileName(0)
	if err := h.readSaved(name, group.VerifySuspended); datadir.Damaged(err) {
		h.log.Warn("cannot load a partition from disk; resyncing it from peers", "partition", 0, "error", err)
		return nil
	}
	err := h.loadAndSplit(s, func(parent group.Machine) error {
		return h.readSaved(name, func(r io.Reader) error {
			_, err := group.ReadSuspended(r, parent) // a sealed replica has applied all its commands
			return err
		})
	})
	switch {
	case err != nil:
		return err
	case h.wal != nil:
		return h.writeChildren(s, h.wal)
	}
	h.bequeath(s, s.Split, true)
	return nil
}

func (h *Host) recoverFromWAL(s *meta.State, w *wal.WAL) error {
	k := logKey(0, s.Split.Parent(h.me.Node))
	if w == nil || !holdsParent(w, s, h.me.Node) || w.Store(k).Dropped() || len(h.unwrittenChildren(s, w)) == 0 {
		return nil
	}
	parent := recoverableLog(w, k)
	if _, last, err := parent.End(); err != nil || last < s.Split.Index {
		return cmp.Or(err, group.ErrIncomplete)
	}
	if err := h.loadAndSplit(s, parent.Replay); err != nil {
		return err
	}
	return h.writeChildren(s, w)
}

// recoverFromOldWALs completes the children in a WAL that was moved aside. If the parent is damaged, it reports them
// as unreadable, so that their partitions do not restart empty.
func (h *Host) recoverFromOldWALs(s *meta.State) error {
	for _, old := range h.oldWALs.all() {
		if old.wal == nil || !holdsParent(old.wal, s, h.me.Node) {
			continue
		}
		var unreadable []wire.RecoverableReport
		if err := h.recoverFromWAL(s, old.wal); datadir.Damaged(err) {
			h.log.Warn("cannot read a partition from the old WAL", "dir", old.dir, "partition", 0, "error", err)
			h.dropChildren(s.Split)
			for _, p := range h.unwrittenChildren(s, old.wal) {
				unreadable = append(unreadable, wire.RecoverableReport{Partition: p, Generation: s.Split.Child(p, h.me.Node)})
			}
		} else if err != nil {
			return err
		}
		logs := append(h.listLogs(old.wal, old.dir), unreadable...)
		h.oldWALs.mu.Lock()
		old.logs = logs
		h.oldWALs.mu.Unlock()
	}
	return nil
}

// loadAndSplit loads the parent into the Machine and splits it. Loading needs the cluster's settings and hash seed.
// Publishing them admits clients, which therefore stay paused until the children are open.
func (h *Host) loadAndSplit(s *meta.State, load func(parent group.Machine) error) error {
	h.log.Info("finishing a partition split that a restart has interrupted")
	if h.split.paused.number == 0 {
		h.split.paused, h.split.pausedAt = attemptID{number: s.Split.Attempt}, time.Now()
		if err := h.options.Splitter.Pause(h.proc.Context()); err != nil {
			return err
		}
	}
	if err := h.setUnsplit(true); err != nil {
		return err
	}
	before := *s
	before.Split, before.Partitions = &meta.Split{}, append([]*meta.Partition{{}}, s.Partitions[1:]...)
	if s.Cache.First == 0 {
		before.Partitions = before.Partitions[:1]
	}
	h.metadata.PublishMetadata(s)
	h.peers.Publish(&before)
	if err := load(&replica{host: h}); err != nil {
		return err
	}
	return h.setUnsplit(false)
}

// unwrittenChildren returns the partitions whose first replica on this node has no snapshot in w, but could use one.
func (h *Host) unwrittenChildren(s *meta.State, w *wal.WAL) (list []int) {
	for p := range layout.SplitCount {
		disk := recoverableLog(w, logKey(p, s.Split.Child(p, h.me.Node)))
		if first, err := disk.Log.FirstIndex(); err == nil && first <= s.Split.Index+1 {
			if metas, err := disk.Snapshots.List(); err == nil && len(metas) == 0 {
				list = append(list, p)
			}
		}
	}
	return list
}

// writeChildren moves the children's initial state from the Machine to w.
func (h *Host) writeChildren(s *meta.State, w *wal.WAL) error {
	defer h.dropChildren(s.Split)
	for _, p := range h.unwrittenChildren(s, w) {
		disk := recoverableLog(w, logKey(p, s.Split.Child(p, h.me.Node)))
		if err := disk.WriteSeed(&replica{host: h, p: p}, seedOf(s.Split), wire.ServerIDs(s.Split.Founders(p))); err != nil {
			return fmt.Errorf("partition %d: %w", p, err)
		}
	}
	return nil
}
