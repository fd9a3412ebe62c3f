package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal"
)

// A node whose log cannot be continued, since its machine was restarted before all was
// synced or since a part is missing, comes back as a new replica, empty. What is on its disk
// counts for nothing as long as others have the data. If nobody has, the most complete of
// these logs is what a partition goes on from, under a new epoch, which is told loudly.

const recoverableDir = datadir.WALDir + datadir.AsideSuffix

var errNoRecoverableLog = errors.New("this node does not have the data needed to recover the partition")

// openRecoverableLogs finds what was put aside, in this start or in one that was cut short.
func (n *Node) openRecoverableLogs() {
	dir := filepath.Join(n.me.Dir(), recoverableDir)
	if _, err := os.Stat(dir); err != nil {
		n.me.Aside = 0 // deleted by a person: there is nothing to wait for
		return
	}
	n.aside.Store(true)
	if _, err := os.Stat(filepath.Join(dir, "log")); err != nil {
		return
	}
	w, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "log"), Sync: wal.Never, Logger: n.log, Keys: n.options.Keys})
	if err != nil {
		n.log.Warn("cannot read this node's old WAL, so it cannot be used to recover partitions", "dir", dir, "error", err)
		return
	}
	for _, k := range w.Keys() {
		if k.Group == sealGroup {
			continue
		}
		term, index, err := recoverableLog(w, k).End()
		if err != nil {
			n.log.Warn("cannot read a partition from the old WAL", "dir", dir, "partition", k.Group-1, "error", err)
			continue
		}
		n.recoverableLogs = append(n.recoverableLogs, recoverableReport{int(k.Group) - 1, k.Generation, term, index})
	}
	n.recoverable.Store(w)
}

func recoverableLog(w *wal.WAL, k wal.Key) group.Disk {
	return group.Disk{Log: w.Store(k), Stable: w.Store(k), Snapshots: w.Snapshots(k)}
}

// recoverableReport is what a node tells of a recoverable log.
type recoverableReport struct {
	Partition  int    `json:"p"`
	Generation uint64 `json:"g"`
	Term       uint64 `json:"t"`
	Index      uint64 `json:"i"` // 0: there was one, and it cannot be read
}

// reportRecoverable are those that a partition may go on from, and those that cannot be read.
func (n *Node) reportRecoverable() []recoverableReport {
	if !n.aside.Load() {
		return nil
	}
	list := slices.Clone(n.recoverableLogs)
	for p, part := range n.Meta().Partitions {
		r := part.Find(n.me.Node)
		if r == nil || r.Role == meta.Learner || n.me.Aside == 0 || r.Lineage != n.me.Aside {
			continue
		}
		if !slices.ContainsFunc(n.recoverableLogs, func(k recoverableReport) bool { return k.Partition == p && k.Generation == r.Generation }) {
			list = append(list, recoverableReport{Partition: p, Generation: r.Generation})
		}
	}
	return list
}

// seedFromLog makes a recoverable log the beginning of this replica, unless that was done before.
func (r *replica) seedFromLog(part *meta.Partition, local group.ServerID) error {
	n := r.node
	fresh, w := n.disk(r.p, r.generation), n.recoverable.Load()
	if fresh == nil {
		return errNoRecoverableLog
	}
	metas, err := fresh.Snapshots.List()
	if err != nil || len(metas) > 0 {
		return err
	}
	k := wal.Key{Group: uint64(r.p) + 1, Generation: part.SeedGeneration}
	old := recoverableLog(n.wal, k) // of a replica that lived until now
	term, index, err := old.End()
	if err == nil && index == 0 && w != nil {
		old = recoverableLog(w, k)
		term, index, err = old.End()
	}
	if err == nil && index == 0 {
		err = errNoRecoverableLog
	}
	if err == nil {
		n.options.Machine.Drop(r.p)
		err = group.SeedFromLog(old, r, *fresh, local)
	}
	if err != nil {
		n.options.Machine.Drop(r.p)
		return err
	}
	n.log.Warn("recovering a partition from this node's disk, because this node has the most complete surviving replica", "partition", r.p, "epoch", r.epoch, "term", term, "index", index)
	return nil
}

// removeRecoverableLogs removes what was moved aside when the cluster has all of it again. What it may
// have nowhere else is kept for a person. The reconcile loop calls it.
func (n *Node) removeRecoverableLogs() {
	s := n.Meta()
	if !s.Born() || !n.isMember() || s.Partitions[0].Epoch == 0 {
		return
	}
	n.tidyMeta()
	if !n.aside.Load() {
		return
	}
	for p, part := range s.Partitions {
		r := part.Find(n.me.Node)
		if r != nil && (s.Dead(r) || part.SeedGeneration != 0 && part.Founders[0].Generation == r.Generation && n.replicaOf(p) == nil) {
			return
		}
	}
	n.aside.Store(false)
	dir := filepath.Join(n.me.Dir(), recoverableDir)
	if w := n.recoverable.Swap(nil); w != nil {
		w.Close() //nolint:errcheck // nothing was written
	}
	if p := n.onlyHere(s); p >= 0 {
		n.log.Warn("a partition lost all its keys in a restart. "+restoreAdvice+". The old WAL is unused and can be deleted at any time", "dir", dir, "partition", p)
		return
	}
	if err := os.RemoveAll(dir); err != nil {
		n.log.Warn("cannot remove the old WAL", "dir", dir, "error", err)
		return
	}
	n.log.Info("removed the old WAL, which is no longer needed: all of its partitions have been recovered", "dir", dir)
}

// onlyHere is a partition of the recoverable logs that was begun empty since, -1: there is none.
func (n *Node) onlyHere(s *meta.State) int {
	for _, k := range n.recoverableLogs {
		if k.Index == 0 || k.Partition >= len(s.Partitions) {
			continue
		}
		part := s.Partitions[k.Partition]
		empty := func(l meta.Loss) bool { return l.Partition == k.Partition && l.From == "" }
		if part.Founders[0].Generation > k.Generation && slices.ContainsFunc(s.Lost, empty) {
			return k.Partition
		}
	}
	return -1
}

// tidyMeta removes metadata that was moved aside: the cluster has filled this node since.
func (n *Node) tidyMeta() {
	for _, path := range n.replaced {
		if err := os.RemoveAll(path); err != nil {
			n.log.Warn("cannot delete an old copy of the cluster metadata that this node no longer needs", "file", path, "error", err)
		}
	}
	n.replaced = nil
}
