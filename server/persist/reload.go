package persist

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Replace has the node hold what a master's snapshot holds, and nothing else. clear empties
// the node, now and after a fault; room bounds what it takes.
func (d *Disk) Replace(ctx context.Context, in io.Reader, clear func(), room func() error) (Origin, error) {
	if !d.loading.begin() {
		return Origin{}, ErrLoading
	}
	defer d.loading.end()
	defer d.o.Engine.BreakGuards()
	d.loading.fromMaster.Store(true)
	defer d.loading.fromMaster.Store(false)
	d.suspendAOF()
	clear()
	r := d.reading()
	r.Now = 0 // what has expired stays until the master says so
	r.Room = room
	if err := r.From(ctx, in); err != nil {
		clear()
		return Origin{}, err
	}
	d.resumeAOF()
	d.warnLeftOut(r, "the master")
	d.o.Logger.Info("loaded the master's snapshot", "keys", d.loading.Keys.Load(), "took", d.loading.took().Round(time.Millisecond).String())
	return r.Origin, nil
}

// Reload reads the snapshot back, as tests do to see that what is written is what is read.
// It is written before if save says so, and the node emptied if flush does.
func (d *Disk) Reload(save, flush bool) error {
	if !d.loading.on.CompareAndSwap(false, true) {
		return ErrLoading
	}
	defer d.loading.end()
	defer d.o.Engine.BreakGuards()
	if save {
		sn, err := d.beginSave()
		if err == nil {
			err = d.save(sn, false)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNotSaved, err)
		}
	}
	if flush {
		d.flush()
	}
	if err := d.reading().File(d.loading.ctx, d.SnapshotPath()); err != nil {
		d.o.Logger.Warn("DEBUG RELOAD failed", "err", err)
		return err
	}
	return nil
}

// ReloadAOF closes the append-only file, forgets all, and goes on as a start would.
func (d *Disk) ReloadAOF() error {
	f := d.aof.Load()
	if f == nil {
		return ErrNoAOF
	}
	if !d.loading.on.CompareAndSwap(false, true) {
		return ErrLoading
	}
	defer d.loading.end()
	defer d.o.Engine.BreakGuards()
	d.o.Engine.Exclusive(func() { d.o.Engine.RemoveJournal(f) })
	err := f.Close()
	d.aof.Store(nil)
	if err == nil {
		d.flush()
		err = d.openAOF()
	}
	if err != nil {
		d.o.Logger.Warn("DEBUG LOADAOF failed", "err", err)
	}
	return err
}

func (d *Disk) flush() {
	db := d.ks.View()
	db.Begin(0, true)
	db.FlushAll(false)
}
