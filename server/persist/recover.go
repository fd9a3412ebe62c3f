package persist

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/rdb"
)

// loading is the reading of files, or of a master's snapshot. While it is on, clients get
// LOADING as the answer to all that needs keys.
type loading struct {
	Progress
	on         atomic.Bool
	fromMaster atomic.Bool // what is read replaces what there was

	functions Functions       // receives the libraries that are read
	evict     func(now int64) // keeps a snapshot within maxmemory

	ctx  context.Context
	stop context.CancelFunc
}

// begin is false if something is being read already.
func (l *loading) begin() bool {
	if !l.on.CompareAndSwap(false, true) {
		return false
	}
	l.restart()
	return true
}

func (l *loading) restart() {
	l.Began.Store(time.Now().UnixMilli())
	for _, n := range []*atomic.Int64{&l.Total, &l.Done, &l.Keys, &l.Expired, &l.Empty, &l.LeftOut} {
		n.Store(0)
	}
}

func (l *loading) end() { l.on.Store(false) }

// took is how long the reading has lasted.
func (l *loading) took() time.Duration { return time.Since(time.UnixMilli(l.Began.Load())) }

// ErrLoading refuses to read files while others are being read.
var ErrLoading = errors.New("a snapshot is already being loaded")

// Loading tells whether the node is reading, or about to read, what it is to hold.
func (d *Disk) Loading() bool { return d.loading.on.Load() }

// Progress tells how far the reading is, or what the last one came to.
func (d *Disk) Progress() *Progress { return &d.loading.Progress }

// StopLoading ends a reading that is under way, with a fault.
func (d *Disk) StopLoading() { d.loading.stop() }

// expectFiles has clients wait for Recover, if there is something to recover.
func (d *Disk) expectFiles() {
	if d.o.Cluster != nil { // what a cluster keeps, its groups keep
		return
	}
	if unused := FindFiles(d.o.Config, d.o.Keys).Log; unused != "" && !d.keepsAOF() {
		d.o.Logger.Warn("ignoring an append-only log because appendonly is no. To load the log, restart with appendonly yes", "path", unused)
	}
	d.loading.on.Store(d.keepsAOF() || hasSnapshot(d.o.Config))
}

// Recover reads what the node left: its append-only file if it keeps one, or else its
// snapshot. Of a node that is about to follow a master
// it returns the place in the master's history, if the snapshot has one; what seems to have
// expired stays there, for the master may have prolonged it.
func (d *Disk) Recover(follows bool) (Origin, error) {
	if !d.Loading() || d.o.Cluster != nil {
		return Origin{}, nil
	}
	d.loading.restart()
	if d.keepsAOF() {
		return Origin{}, d.recoverAOF()
	}
	at, err := d.recoverSnapshot(follows)
	if err == nil {
		d.loading.end()
	}
	return at, err
}

func (d *Disk) recoverSnapshot(follows bool) (at Origin, err error) {
	l, r := &d.loading, d.reading()
	if follows {
		r.Now = 0
	}
	if err := r.File(l.ctx, d.SnapshotPath()); err != nil {
		return at, withSnapshotAdvice(err)
	}
	if follows {
		at = r.Origin
	}
	d.warnLeftOut(r, d.SnapshotPath())
	if r.Part != "" {
		d.o.Logger.Warn("some keys may be missing: the loaded snapshot contains only the partitions of one cluster node", "file", d.SnapshotPath(), "part", r.Part)
	}
	d.o.Logger.Info("snapshot loaded", "file", d.SnapshotPath(), "keys", l.Keys.Load(), "expired", l.Expired.Load(),
		"empty", l.Empty.Load(), "took", l.took().Round(time.Millisecond).String())
	if evicted := d.ks.Stats().Evicted; evicted > 0 {
		d.o.Logger.Warn("maxmemory is too small for the snapshot: keys were evicted during loading and will be missing from the next snapshot",
			"evicted", evicted, "maxmemory", d.o.Config.String("maxmemory"))
	}
	return at, nil
}

// warnLeftOut tells which keys of a file or a master are not here.
func (d *Disk) warnLeftOut(r *Reading, from string) {
	if left := r.LeftOut; left.Keys > 0 {
		d.o.Logger.Warn("skipped keys with unsupported data types", "from", from, "keys", left.Keys, "which", left.String())
	}
}

// reading is how files are read into this node.
func (d *Disk) reading() *Reading {
	s, now := d.o.Settings().ForStoredData(), time.Now().UnixMilli()
	return &Reading{
		Keyspace: d.ks,
		Keys:     d.o.Keys,
		Packing:  s.Packing(),
		Limits:   rdb.Limits{String: int(s.MaxString)},
		Now:      now,
		Progress: &d.loading.Progress,
		Library:  d.loading.functions.Load,
		Room: func() error {
			d.loading.evict(now) // a full node that may not evict reads on, as Redis does
			return nil
		},
	}
}
