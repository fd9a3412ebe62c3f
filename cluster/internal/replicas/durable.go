package replicas

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/wal"
)

// Durable nodes keep the logs and snapshots of their partitions in dir/wal. The
// lineage says since when that is so without a gap: it is written into the
// directory and into the node's identity, and both must agree. In the directory
// "synced" stands behind it while all that the log was told is on the disk: it goes
// before the first write that need not be, and comes back once all has been synced.

// Inherit finds out whether the partitions' data outlived the last process:
// all of it is there after a crash of the process; after one of the machine only
// what was synced, however this one is going to sync. Else a new lineage begins, empty.
func (h *Host) Inherit() error {
	me, path := h.me, filepath.Join(h.me.Dir(), datadir.WALDir)
	if err := h.findSaved(); err != nil {
		return err
	}
	h.proc.SetLineage(h.lineageWithoutWAL())
	if since, _, err := datadir.ReadLineage(path); h.saved != nil && err == nil && since == h.proc.Lineage() {
		// The last start created this WAL for the saved replicas, but stopped before loading them.
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("cannot delete an unused WAL that an interrupted startup left behind: %w", err)
		}
	}
	if !h.options.Durable || me.Dir() == "" {
		if me.Lineage != 0 {
			h.log.Warn("running in memory-only mode; the existing WAL is ignored, and will not be loaded even if you enable appendonly again",
				"dir", path, "remedy", "if this is a mistake, start the other nodes with appendonly yes. If no other node has the keys, restore a backup")
		}
		me.Lineage = 0
		return me.Save()
	}
	boot, was := h.proc.Boot(), cmp.Or(me.Boot, h.proc.Before().Boot) // node.json may have been made again
	me.Boot = boot
	h.logWrittenAt = lastWritten(path)
	why, damaged, err := h.unfit(path, boot != "" && boot == was)
	if err != nil {
		return fmt.Errorf("cannot read the WAL: %w", err)
	}
	if why == "" {
		h.proc.SetLineage(me.Lineage)
		return me.Save()
	}
	return h.startOver(why, damaged)
}

// unfit says why the log on disk cannot be continued, "": it can. Damaged means that
// something is missing which was there, so that what is left does not tell what there was.
// It returns an error if the system refuses to read the log.
func (h *Host) unfit(path string, sameBoot bool) (why string, damaged bool, err error) {
	me, noted := h.me, h.proc.Before()
	switch {
	case me.Lost():
		return "cannot determine which node wrote the WAL", false, nil
	case me.Lineage == 0:
		return "the WAL is outdated, because this node later ran with appendonly disabled", false, nil
	}

	since, synced, err := datadir.ReadLineage(path)
	segment, bytes, endErr := wal.FindEnd(h.options.LogFS, filepath.Join(path, "log"))
	switch {
	case datadir.Refused(err):
		return "", false, err
	case datadir.Refused(endErr):
		return "", false, endErr
	case err != nil:
		return "part of the WAL is missing", true, nil
	case since != me.Lineage:
		return "the WAL belongs to another node, or does not match the identity file of this node", true, nil
	case !synced && !sameBoot:
		return "the machine rebooted before all writes were fsynced", false, nil
	case segment == 0 || segment < noted.Segment || segment == noted.Segment && bytes < noted.Bytes && noted.Boot == h.proc.Boot():
		return "part of the WAL is missing", true, nil
	}
	return "", false, nil
}

// startOver moves the log aside, if there is any, and begins a new lineage.
func (h *Host) startOver(why string, damaged bool) error {
	me, path := h.me, filepath.Join(h.me.Dir(), datadir.WALDir)
	h.proc.SetLineage(h.lineageWithoutWAL())
	if damaged {
		me.Aside = me.Lineage
	}
	had := me.Lineage != 0
	me.Lineage = 0
	if err := me.Save(); err != nil {
		return err
	}
	if !had {
		_ = os.Remove(path) // an empty directory, left by a start on a full disk, must not use up a name for old WALs
	}
	to, err := datadir.MoveAside(path)
	missing := errors.Is(err, os.ErrNotExist)
	if missing {
		to, err = path+datadir.AsideSuffix, nil
		if had { // so that it is known that there was one
			err = errors.Join(datadir.FreeName(to), os.Mkdir(to, 0o700))
		}
	}
	if err != nil {
		return err
	}
	const remedy = "no action is needed unless cached status keeps reporting partitions with no leader; in that case, see Log messages in docs/recover/troubleshooting.md"
	switch {
	case !missing:
		h.log.Warn("WAL is unusable and was moved aside; resyncing from peers", "why", why, "moved_to", to, "remedy", remedy)
	case had:
		h.log.Warn("WAL is missing; resyncing from peers", "dir", path, "remedy", remedy)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return fmt.Errorf("cannot create the WAL directory: %w", err)
	}
	if err := h.mark(false); err != nil {
		return err
	}
	me.Lineage = h.proc.Lineage()
	return me.Save()
}

// mark writes the lineage into the directory.
func (h *Host) mark(synced bool) error {
	return datadir.WriteLineage(filepath.Join(h.me.Dir(), datadir.WALDir), h.proc.Lineage(), synced)
}

// WAL returns the log of all partitions, or nil in memory-only mode. It is set by OpenWAL.
func (h *Host) WAL() *wal.WAL { return h.wal }

// OpenWAL opens the log of a durable node, and the old logs that it may still need. It moves a damaged log aside.
func (h *Host) OpenWAL() error {
	if !h.options.Durable || h.me.Dir() == "" {
		return nil
	}
	w, err := h.openLog()
	if datadir.Damaged(err) {
		if err := h.startOver(err.Error(), true); err != nil {
			return err
		}
		w, err = h.openLog()
	}
	if err != nil {
		return fmt.Errorf("cannot open the WAL: %w", err)
	}
	h.wal = w
	if err := h.openRecoverableLogs(); err != nil {
		return fmt.Errorf("cannot read an old WAL, which may hold the only copy of some keys: %w", err)
	}
	return h.SetSync(h.options.Sync)
}

// sealGroup is no partition's: its part of the log says which start had it last.
const sealGroup = meta.MaxPartitions + 1

// openedKey holds that incarnation.
var openedKey = []byte("opened")

var errForeign = errors.New("the WAL is an outdated copy or belongs to another node")

// openLog opens the log if it has all that it had, and notes that this start has it.
func (h *Host) openLog() (*wal.WAL, error) {
	w, err := wal.Open(wal.Options{Dir: filepath.Join(h.me.Dir(), datadir.WALDir, "log"), FS: h.options.LogFS, Logger: h.log, Keys: h.options.Keys, Spare: h.proc.SpendReserve})
	if err != nil {
		return nil, err
	}
	if h.options.ExtendWAL != "" {
		h.extend(w, h.options.ExtendWAL)
	}
	if err := h.checkLog(w); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

func (h *Host) checkLog(w *wal.WAL) error {
	me, seal := h.me, w.Store(wal.Key{Group: sealGroup})
	if h.proc.Lineage() != h.lineageWithoutWAL() {
		opened, _ := seal.GetUint64(openedKey) //nolint:errcheck // 0: not noted
		if me.Opened != 0 && (opened < me.Opened || opened > me.PreviousIncarnation()) {
			return errForeign
		}
		for _, k := range w.Keys() {
			if k.Group == sealGroup || w.Store(k).Dropped() || followsSealedLog(w, k) {
				continue
			}
			if _, err := recoverableLog(w, k).Whole(); err != nil {
				return fmt.Errorf("partition %d: %w", k.Group-1, err)
			}
		}
	}
	return seal.SetUint64(openedKey, me.Incarnation)
}

// SetSync changes Options.Sync, for the logs of all partitions. After "always" all that
// was acknowledged before is on the disk, too.
func (h *Host) SetSync(mode string) error {
	if h.wal == nil {
		return nil
	}
	h.syncing.Lock()
	defer h.syncing.Unlock()
	if local.SyncMode(mode) != wal.Always {
		if err := h.mark(false); err != nil {
			return err
		}
		return h.wal.SetSync(local.SyncMode(mode))
	}
	if err := h.wal.SetSync(wal.Always); err != nil {
		return fmt.Errorf("cannot apply appendfsync always: %w", err)
	}
	return h.mark(true)
}

// logs reports whether the replicas of partition p use the WAL.
func (h *Host) logs(p int) bool { return h.wal != nil && !h.metadata.Meta().Partition(p).Cache }

// disk is where a replica keeps itself; nil in memory.
func (h *Host) disk(p int, generation uint64) *group.Disk {
	if !h.logs(p) {
		return nil
	}
	k := logKey(p, generation)
	return &group.Disk{Log: h.wal.Store(k), Stable: h.wal.Store(k), Snapshots: h.wal.Snapshots(k)}
}

// forget deletes the log of a replica that has left, or moves it aside if its partition was reset.
func (h *Host) forget(p int, generation uint64) {
	if !h.logs(p) {
		return
	}
	k := logKey(p, generation)
	if h.metadata.Meta().WasReset(generation) {
		dir := filepath.Join(h.me.Dir(), datadir.WALDir+".reset", fmt.Sprintf("partition-%d.%d", p, generation))
		if err := h.wal.MoveAside(k, dir); err != nil {
			h.log.Warn("cannot archive the old WAL of a partition that was reset; will retry at the next start", "partition", p, "error", err)
		} else {
			h.log.Warn("a partition was reset and its keys were lost. The node keeps the partition's old files, which may be the only copy, but does not load them. "+restoreAdvice, "partition", p, "dir", dir)
		}
		return
	}
	if err := h.wal.Drop(k); err != nil {
		h.log.Warn("cannot delete the WAL entries of a removed replica", "partition", p, "error", err)
	}
}

// sweep drops what is kept of replicas that left while the node was down.
func (h *Host) sweep(s *meta.State) {
	if h.wal == nil {
		return
	}
	for _, k := range h.wal.Keys() {
		p := int(k.Group) - 1
		if p < 0 || p >= len(s.Partitions) || k.Generation == s.Split.Parent(h.me.Node) { // SettleSplit deletes the parent
			continue
		}
		r := s.Partitions[p].Find(h.me.Node)
		if r != nil && (r.Generation == k.Generation || h.begins(p, r, k.Generation)) {
			continue
		}
		h.forget(p, k.Generation)
	}
}

// begins says that a replica is still to begin from what an earlier one left here.
func (h *Host) begins(p int, r *meta.Replica, earlier uint64) bool {
	if h.metadata.Meta().Partitions[p].SeedGeneration != earlier {
		return false
	}
	metas, err := h.disk(p, r.Generation).Snapshots.List()
	return err != nil || len(metas) == 0
}

// CloseWAL closes all logs. Call it after CloseReplicas.
func (h *Host) CloseWAL() error {
	if h.wal == nil {
		return nil
	}
	for _, old := range h.oldWALs.all() {
		h.oldWALs.close(old)
	}
	var err error
	if h.proc.Draining() && h.wal.Fault() == nil {
		err = h.SetSync("always") // marks the WAL as synced, so that the replicas survive a reboot
	}
	return errors.Join(err, h.wal.Close())
}

const restoreAdvice = "To restore the lost keys from the output of cached backup, run cached restore PATH --missing --keys-only"

// DiscardData moves the saved replicas and the WAL aside, and begins a new lineage. Call it before OpenWAL.
func (h *Host) DiscardData(why string) error {
	if h.saved != nil {
		if err := h.rejectSaved(why); err != nil {
			return err
		}
	}
	if !h.options.Durable || h.proc.Lineage() == h.me.Incarnation {
		h.proc.SetLineage(h.me.Incarnation)
		return h.me.Save()
	}
	return h.startOver(why, false)
}
