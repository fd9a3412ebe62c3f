package replicas

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/dirlist"
)

// A node that cannot continue its WAL, because the machine rebooted with unsynced writes or because a
// part is missing, moves the WAL aside and returns with new, empty replicas. A partition that has no
// better copy recovers from such an old WAL under a new epoch. Every power cut adds an old WAL, so a node
// may have several. It deletes each one when healthy partitions have replaced all of its logs.

const (
	recoverableDir = datadir.WALDir + datadir.AsideSuffix

	// keptFile marks an old WAL that the node has left to the operator.
	keptFile = "kept"

	// seedRetryDelay is how long a log is withheld after the system has refused a recovery from it,
	// for example because the disk is full.
	seedRetryDelay = 30 * time.Second

	// manyOldWALs is the number of old WALs from which a majority of replicas counts as healthy. A node that
	// keeps losing power before its resync ends would otherwise run out of names for them, and fail to start.
	manyOldWALs = 3
)

// seededKey is set in a recovered replica's store. The WAL lists only stores that have a record, and
// the replica begins with nothing but a snapshot.
var seededKey = []byte("seeded")

var errNoRecoverableLog = errors.New("this node does not have the data needed to recover the partition")

// oldWAL is a WAL that was moved aside. Only a split changes it, before any replica is opened.
type oldWAL struct {
	dir     string
	lineage uint64   // 0 if unknown
	wal     *wal.WAL // nil if it cannot be read
	logs    []wire.RecoverableReport
}

// oldWALs are the old WALs that a node may still need.
type oldWALs struct {
	mu     sync.Mutex
	list   []*oldWAL
	failed map[uint64]seedFailure // by generation
}

// seedFailure is the last failure to recover a partition from a log.
type seedFailure struct {
	at      time.Time
	damaged bool // a retry would fail too
}

func (o *oldWALs) all() []*oldWAL {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.list)
}

func (o *oldWALs) add(old *oldWAL) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = append(o.list, old)
}

// close closes an old WAL and removes it from the list.
func (o *oldWALs) close(old *oldWAL) {
	o.mu.Lock()
	o.list = slices.DeleteFunc(o.list, func(x *oldWAL) bool { return x == old })
	o.mu.Unlock()
	if old.wal != nil {
		old.wal.Close() //nolint:errcheck // nothing was written
	}
}

func (o *oldWALs) noteFailure(generation uint64, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.failed == nil {
		o.failed = map[uint64]seedFailure{}
	}
	o.failed[generation] = seedFailure{time.Now(), datadir.Damaged(err)}
}

// logs returns the logs of all old WALs. Those from which a recovery has failed are reported as unreadable.
func (o *oldWALs) logs() (list []wire.RecoverableReport) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, old := range o.list {
		for _, k := range old.logs {
			if f, failed := o.failed[k.Generation]; failed && (f.damaged || time.Since(f.at) < seedRetryDelay) {
				k.Term, k.Index, k.Withheld = 0, 0, !f.damaged
			}
			list = append(list, k)
		}
	}
	return list
}

// openRecoverableLogs opens the WALs that this start and earlier ones have moved aside. It fails if the system
// refuses to read one, because a WAL that counts as unreadable is eventually deleted.
func (h *Host) openRecoverableLogs() error {
	dirs, err := dirlist.Match(h.me.Dir(), recoverableDir, "")
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		if _, err := os.Stat(filepath.Join(dir, keptFile)); err == nil {
			continue
		}
		old, err := h.openOldWAL(dir)
		if datadir.Refused(err) {
			return err
		}
		h.oldWALs.add(old)
		if old.wal != nil && len(old.logs) == 0 && old.lineage != 0 && old.lineage != h.me.Aside {
			h.oldWALs.close(old)
			os.RemoveAll(dir) //nolint:errcheck // it holds no data, and the next start retries
		}
	}
	if len(h.oldWALs.all()) == 0 {
		h.me.Aside = 0 // an operator has deleted the damaged WAL, so there is nothing to wait for
	}
	return nil
}

// openOldWAL opens the WAL in dir. After an error, the result describes an unreadable WAL.
func (h *Host) openOldWAL(dir string) (*oldWAL, error) {
	lineage, synced, err := datadir.ReadLineage(dir) // if the file is missing, Identity.Aside has the lineage
	old := &oldWAL{dir: dir, lineage: lineage}
	if datadir.Refused(err) {
		return old, err
	}
	if _, err := os.Stat(filepath.Join(dir, "log")); err != nil {
		return old, err
	}
	w, err := wal.Open(wal.Options{
		Dir: filepath.Join(dir, "log"), Sync: wal.Never, Logger: h.log, Keys: h.options.Keys, AfterPowerLoss: !synced && lineage != h.me.Aside,
	})
	if err != nil {
		h.log.Warn("cannot read this node's old WAL, so it cannot be used to recover partitions", "dir", dir, "error", err)
		return old, err
	}
	old.wal, old.logs = w, h.listLogs(w, dir)
	return old, nil
}

// listLogs describes the logs in an old WAL.
func (h *Host) listLogs(w *wal.WAL, dir string) (logs []wire.RecoverableReport) {
	for _, k := range w.Keys() {
		if k.Group == sealGroup || w.Store(k).Dropped() {
			continue
		}
		term, index, err := recoverableLog(w, k).End()
		if err != nil {
			h.log.Warn("cannot read a partition from the old WAL", "dir", dir, "partition", k.Group-1, "error", err)
		}
		if err != nil || index > 0 {
			logs = append(logs, wire.RecoverableReport{Partition: int(k.Group) - 1, Generation: k.Generation, Term: term, Index: index})
		}
	}
	return logs
}

func recoverableLog(w *wal.WAL, k wal.Key) group.Disk {
	return group.Disk{Log: w.Store(k), Stable: w.Store(k), Snapshots: w.Snapshots(k)}
}

// reportRecoverable returns the logs in the old WALs, and an entry for each log that is missing from them.
// The result is complete only if s includes this incarnation's join.
func (h *Host) reportRecoverable(s *meta.State) []wire.RecoverableReport {
	all := h.oldWALs.all()
	if len(all) == 0 {
		return nil
	}
	damaged := []uint64{h.me.Aside}
	for _, old := range all {
		if old.wal == nil {
			damaged = append(damaged, old.lineage)
		}
	}
	list := h.oldWALs.logs()
	for p, part := range s.Partitions {
		for _, r := range h.formerReplicas(s, part) {
			listed := slices.ContainsFunc(list, func(k wire.RecoverableReport) bool { return k.Generation == r.Generation })
			if !listed && r.Role != meta.Learner && r.Lineage != 0 && slices.Contains(damaged, r.Lineage) {
				list = append(list, wire.RecoverableReport{Partition: p, Generation: r.Generation})
			}
		}
	}
	return list
}

// formerReplicas returns this node's replicas from whose logs a partition may still recover.
func (h *Host) formerReplicas(s *meta.State, part *meta.Partition) []meta.Replica {
	return slices.DeleteFunc(s.FormerReplicas(part), func(r meta.Replica) bool { return r.Node != h.me.Node })
}

// seedFromLog makes a recoverable log the beginning of this replica, unless that was done before.
func (r *replica) seedFromLog(part *meta.Partition, local group.ServerID) error {
	h := r.host
	fresh := h.disk(r.p, r.generation)
	if fresh == nil {
		return errNoRecoverableLog
	}
	metas, err := fresh.Snapshots.List()
	if err != nil || len(metas) > 0 {
		return err
	}
	source := h.wal // has the log if its replica lived until now
	for _, old := range h.oldWALs.all() {
		if slices.ContainsFunc(old.logs, func(k wire.RecoverableReport) bool { return k.Generation == part.SeedGeneration }) {
			source = old.wal
		}
	}
	log := recoverableLog(source, wal.Key{Group: uint64(r.p) + 1, Generation: part.SeedGeneration})
	term, index, err := log.End()
	if err == nil && index == 0 {
		err = errNoRecoverableLog
	}
	if err == nil {
		h.options.Machine.Drop(r.p)
		err = group.SeedFromLog(log, r, *fresh, local)
	}
	if err == nil {
		err = fresh.Stable.SetUint64(seededKey, part.SeedGeneration)
	}
	if err != nil {
		h.options.Machine.Drop(r.p)
		h.oldWALs.noteFailure(part.SeedGeneration, err)
		return err
	}
	h.log.Warn("recovering a partition from this node's disk, because this node has the most complete surviving replica", "partition", r.p, "epoch", r.epoch, "term", term, "index", index)
	return nil
}

// RemoveRecoverableLogs deletes the old WALs that healthy partitions have replaced. It leaves a WAL to the
// operator if one of its partitions has restarted empty. The reconcile loop calls it.
func (h *Host) RemoveRecoverableLogs() {
	s := h.metadata.Meta()
	if !s.Born() || !h.metadata.IsMember() || !h.hasLayoutOf(s) || s.Partitions[0].Epoch == 0 {
		return
	}
	h.metadata.TidyMeta()
	for _, old := range h.oldWALs.all() {
		if !h.isReplaced(s, old) {
			continue
		}
		h.oldWALs.close(old)
		if p := old.emptiedPartition(s); p >= 0 {
			h.keepOldWAL(old.dir, p)
		} else if err := os.RemoveAll(old.dir); err != nil {
			h.log.Warn("cannot remove the old WAL", "dir", old.dir, "error", err)
		} else {
			h.log.Info("removed the old WAL, which is no longer needed: all of its partitions have been recovered", "dir", old.dir)
		}
	}
}

func (h *Host) keepOldWAL(dir string, p int) {
	h.log.Warn("a partition restarted empty, and the old WAL may hold the only copy of its keys. The node keeps the directory but does not load it. "+restoreAdvice, "dir", dir, "partition", p)
	if err := datadir.WriteFile(filepath.Join(dir, keptFile), nil); err != nil {
		h.log.Warn("cannot mark the old WAL as kept; check the disk", "dir", dir, "error", err)
	}
}

// isReplaced reports whether no partition needs an old WAL any more.
func (h *Host) isReplaced(s *meta.State, old *oldWAL) bool {
	wanted := 0
	for _, m := range s.Nodes {
		if m.State == meta.Active && !m.Silent {
			wanted = min(wanted+1, s.Replicas)
		}
	}
	if len(h.oldWALs.all()) >= manyOldWALs {
		wanted = min(wanted, (s.Replicas+1)/2)
	}
	for p, part := range s.DurablePartitions() {
		if len(h.formerReplicas(s, part)) > 0 {
			return false
		}
		if old.wal != nil && !slices.ContainsFunc(old.logs, func(k wire.RecoverableReport) bool { return k.Partition == p }) {
			continue
		}
		if leader, epoch := h.peers.LeaderOf(p); leader == "" || epoch != part.Epoch || len(part.Fallbacks) > 0 || quorum.LiveVoters(s, part) < wanted {
			return false
		}
	}
	return true
}

// emptiedPartition returns a partition that has a log in old and has restarted empty since, or -1.
func (old *oldWAL) emptiedPartition(s *meta.State) int {
	for _, k := range old.logs {
		if k.Partition >= len(s.Partitions) {
			continue
		}
		if part := s.Partitions[k.Partition]; part.Epoch > 1 && part.Epoch != s.SplitEpoch() && part.SeedGeneration == 0 && part.Founders[0].Generation > k.Generation {
			return k.Partition
		}
	}
	return -1
}
