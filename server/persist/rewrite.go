package persist

import "time"

// A rewrite of the append-only file is a snapshot behind whose mark the file goes on.

// Rewrite begins a rewrite of the append-only file; scheduled: as soon as the snapshot that
// is being written is done.
func (d *Disk) Rewrite() (scheduled bool, err error) {
	if !d.AppendOnly() {
		return false, ErrNoAOF
	}
	return !d.rewriteInBackground(), nil
}

// beginRewrite makes a rewrite the present snapshot; nil: another is being written, and
// this one is scheduled.
func (d *Disk) beginRewrite() *Snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.rewrites.scheduled = d.current != nil; d.rewrites.scheduled {
		return nil
	}
	sn := d.take(&d.rewrites)
	sn.Origin = nil // the file goes on behind it
	sn.Steadily = d.o.Config.Bool("aof-rewrite-incremental-fsync")
	sn.AtMark = func() {
		if f := d.aof.Load(); f != nil {
			d.o.Engine.AddJournal(f)
		}
	}
	return sn
}

func (d *Disk) rewrite(sn *Snapshot) error {
	var done Written
	err := errSwitchedOff
	if f := d.aof.Load(); f != nil {
		done, err = f.Rewrite(d.ctx, d.ks, sn)
	}
	d.logSaved(sn, done, err)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.current = nil
	d.rewrites.end(done, err)
	d.rewrites.took = time.Since(d.rewrites.began)
	return err
}

// rewriteNow rewrites the file and waits until that is done.
func (d *Disk) rewriteNow() error {
	sn := d.beginRewrite()
	if sn == nil {
		return ErrSaving
	}
	return d.rewrite(sn)
}

// rewriteInBackground begins a rewrite; false: it is scheduled.
func (d *Disk) rewriteInBackground() bool {
	sn := d.beginRewrite()
	if sn != nil {
		d.work.Go(func() { d.rewrite(sn) })
	}
	return sn != nil
}

// awaitRewrite returns when no rewrite is under way.
func (d *Disk) awaitRewrite() {
	for {
		d.mu.Lock()
		busy := d.rewrites.running
		d.mu.Unlock()
		if !busy {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// rewriteIfDue begins a rewrite that was scheduled, or that the file's growth asks for.
func (d *Disk) rewriteIfDue(now time.Time) {
	f := d.aof.Load()
	if f == nil || d.Loading() {
		return
	}
	d.mu.Lock()
	free := d.current == nil && d.rewrites.mayRetry(now, retryAfter)
	scheduled := d.rewrites.scheduled || f.IsStale() || !f.hasFirstKey()
	d.mu.Unlock()
	if !free {
		return
	}
	base, grown := f.Bytes()
	percent := d.o.Config.Int("auto-aof-rewrite-percentage")
	if scheduled || percent > 0 && base+grown >= d.o.Config.Int("auto-aof-rewrite-min-size") && grown*100/max(base, 1) >= percent {
		d.o.Logger.Info("rewriting the append-only log", "base_bytes", base, "grown_bytes", grown)
		d.rewriteInBackground()
	}
}
