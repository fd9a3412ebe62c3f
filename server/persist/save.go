package persist

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// saves is the history of the snapshots that are saved. Guarded by Disk.mu.
type saves struct {
	runs
	marked  int64     // changes of the keyspace at the mark of the present one
	changes int64     // the same of the last good one
	last    time.Time // when that was written, or the node started
	partial bool      // that has a part of the cluster's data only
}

// Errors of Save, BGSave and Reload.
var (
	ErrNotSaved  = errors.New("the snapshot was not written")
	ErrSaving    = errors.New("a snapshot is already in progress")
	ErrRewriting = errors.New("cannot save a snapshot while the append-only file is being rewritten")
)

// SavePoints tells whether the configuration asks for snapshots.
func (d *Disk) SavePoints() bool { return d.o.Cluster == nil && len(d.o.Config.SaveRules()) > 0 }

// Save writes a snapshot, and returns which part of the cluster's data it has; "": all.
func (d *Disk) Save() (part string, err error) {
	sn, err := d.beginSave()
	if err != nil {
		return "", err
	}
	d.catchUp()
	sn.progress = &d.progress
	err = d.save(sn, false)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrNotSaved, err)
	}
	return sn.Part, err
}

// BGSave begins a snapshot. While the append-only file is rewritten it can be scheduled:
// then it begins after that.
func (d *Disk) BGSave(schedule bool) (scheduled bool, err error) {
	sn, err := d.beginSave()
	if err == ErrRewriting && schedule {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.saves.scheduled = true
		return true, nil
	}
	if err != nil {
		return false, err
	}
	d.work.Go(func() {
		d.catchUp()
		d.save(sn, true)
	})
	return false, nil
}

// LastSave is when the last good snapshot was written, or the node started.
func (d *Disk) LastSave() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.saves.last
}

// beginSave makes a snapshot the present one.
func (d *Disk) beginSave() (*Snapshot, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.rewrites.running:
		return nil, ErrRewriting
	case d.current != nil:
		return nil, ErrSaving
	}
	d.saves.scheduled, d.saves.marked = false, d.o.Changes()
	sn := d.take(&d.saves.runs)
	sn.Port = d.o.Config.BasePort()
	return sn, nil
}

// take makes a snapshot of a kind the present one. Called with mu held, when there is none.
func (d *Disk) take(r *runs) *Snapshot {
	r.running, r.began = true, time.Now()
	d.current = d.snapshot()
	if d.o.Cluster == nil { // in a cluster, the partitions' leaders evict
		d.current.pace = d.o.Engine.PaceEvictions
	}
	return d.current
}

// snapshot is how snapshots of this node are written.
func (d *Disk) snapshot() *Snapshot {
	cfg := d.o.Config
	return &Snapshot{
		Origin:   d.o.Master.Origin(),
		Path:     d.SnapshotPath(),
		Keys:     d.o.Keys,
		Compress: cfg.Bool("rdbcompression"),
		Checksum: cfg.Bool("rdbchecksum"),
		Steadily: cfg.Bool("rdb-save-incremental-fsync"),
		Version:  d.o.Version,
		Memory:   d.ks.Memory().Used,
		Part:     d.part(),
		Cluster:  d.o.Cluster != nil,
		Library:  d.o.Functions.Codes,
	}
}

func (d *Disk) part() string {
	if d.o.Cluster == nil {
		return ""
	}
	return d.o.Cluster.Part()
}

// SnapshotOfPart is how a part of a cluster's keys is written for others.
func (d *Disk) SnapshotOfPart(part string) *Snapshot {
	s := d.snapshot()
	s.Part = part
	return s
}

// catchUp has a node of a cluster wait, before it saves, for the writes that were
// acknowledged and have not come to its replicas.
func (d *Disk) catchUp() {
	if d.o.Cluster != nil && !d.o.Cluster.CatchUp() {
		d.o.Logger.Warn("the snapshot might lack recent writes: this node could not confirm that it has caught up with the cluster")
	}
}

// save writes the present snapshot. In the background it is timed as such.
func (d *Disk) save(sn *Snapshot, background bool) error {
	done, err := sn.Write(d.ctx, d.ks)
	if err == nil && sn.Part == "" {
		sn.Part = d.part() // a replica has left meanwhile
	}
	d.logSaved(sn, done, err)
	d.mu.Lock()
	defer d.mu.Unlock()
	v := &d.saves
	d.current = nil
	v.end(done, err)
	if background {
		v.took = time.Since(v.began)
	}
	if err == nil {
		v.changes, v.last, v.partial = v.marked, time.Now(), sn.Part != ""
	}
	if sn.Original != "" {
		d.renewal = renewal{} // it may have another key
	}
	if !errors.Is(err, store.ErrOutrun) { // a snapshot that gave way to writes must not stop them
		d.unsaved.Store(v.failed() && d.SavePoints())
	}
	return err
}

func (d *Disk) logSaved(sn *Snapshot, done Written, err error) {
	log := d.o.Logger
	switch {
	case errors.Is(err, context.Canceled):
		log.Info("aborted the snapshot in progress because the node is shutting down", "file", sn.Path)
		return
	case errors.Is(err, errSwitchedOff), err != nil && sn.Logged:
		log.Error("cannot rewrite the append-only log", "file", d.aofOptions().Folder, "err", err)
		return
	case err != nil:
		log.Error("the snapshot was not written", "file", sn.Path, "err", err)
		return
	}
	if sn.Original != "" {
		log.Info("kept a copy of the previous snapshot before overwriting it", "file", sn.Path, "kept", sn.Original)
	}
	if sn.Part != "" {
		log.Warn("the snapshot contains only the partitions stored on this node. To capture all keys, use cached backup or run BGSAVE on every node", "file", sn.Path, "part", sn.Part)
	}
	log.Info("snapshot written", "file", sn.Path, "keys", done.Keys, "bytes", done.Bytes,
		"kept_at_most", done.Kept, "took", done.Took.Round(time.Millisecond).String())
}

// saveIfDue begins a snapshot that was scheduled, or that a save point asks for.
func (d *Disk) saveIfDue(now time.Time) {
	rules, changes, delay := d.o.Config.SaveRules(), d.o.Changes(), retryAfter
	if d.unsaved.Load() && !d.stopsWrites() && !d.o.Config.SnapshotsRequested() {
		delay = unrequestedRetryAfter
	}
	d.mu.Lock()
	scheduled := d.saves.scheduled && d.current == nil
	ready := d.current == nil && d.saves.mayRetry(now, delay)
	changes -= d.saves.changes
	age := now.Sub(d.saves.last)
	d.mu.Unlock()
	if scheduled {
		d.BGSave(false)
		return
	}
	if !ready || changes <= 0 || d.Loading() || d.o.Cluster != nil {
		return
	}
	for _, r := range rules {
		if changes >= r.Changes && age > time.Duration(r.Seconds)*time.Second {
			d.o.Logger.Info("saving a snapshot because a save rule is due", "changes", changes, "within_seconds", r.Seconds)
			d.BGSave(false)
			return
		}
	}
}

// saveLast writes the snapshot that the node leaves.
func (d *Disk) saveLast() error {
	sn, err := d.beginSave()
	if err != nil {
		return err
	}
	return d.save(d.final(sn), false)
}

// final prepares a snapshot that Close writes. It is fsynced incrementally because one long
// fsync at the end would look like a hang.
func (d *Disk) final(sn *Snapshot) *Snapshot {
	d.progress.Add(1)
	sn.progress, sn.Steadily = &d.progress, true
	return sn
}

// SaveProgress returns a counter that grows while Save or Close writes a snapshot, and each
// time that Close retries one.
func (d *Disk) SaveProgress() int64 { return d.progress.Load() }

// Lend makes a snapshot for others the present one, when no other is being written: that a
// replica gets. Whoever asked writes it, and gives it back then.
func (d *Disk) Lend(ctx context.Context) (sn *Snapshot, giveBack func(), err error) {
	for {
		if sn := d.lend(); sn != nil {
			return sn, d.giveBack, nil
		}
		select {
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (d *Disk) lend() *Snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		return nil
	}
	return d.take(&d.saves.runs)
}

func (d *Disk) giveBack() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.current, d.saves.running = nil, false
}

// Unused reports whether a final snapshot would only leave an empty file in the directory.
func (d *Disk) Unused() bool {
	return d.o.Changes() == 0 && d.ks.Memory().Keys == 0 && len(d.o.Functions.Codes()) == 0 && !hasSnapshot(d.o.Config)
}
