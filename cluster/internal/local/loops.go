package local

import (
	"context"
	"time"
)

// Loop runs f in a goroutine that StopLoops waits for. f must return when Context ends.
func (p *Process) Loop(f func()) {
	p.loops.Add(1)
	go func() {
		defer p.loops.Done()
		f()
	}()
}

// ReconcileSoon has the reconcile loop look again.
func (p *Process) ReconcileSoon() {
	select {
	case p.reconcileNow <- struct{}{}:
	default:
	}
}

// ReconcileDelay is how long the reconcile loop lets changes gather: they come in
// bursts, one for each partition.
const ReconcileDelay = 2 * time.Millisecond

// SleepOrStop waits, but not past the node's end.
func (p *Process) SleepOrStop(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-p.ctx.Done():
	case <-t.C:
	}
}

// ReportNow has the next report sent at once.
func (p *Process) ReportNow() {
	select {
	case p.reportDue <- struct{}{}:
	default:
	}
}

// PollEvery waits until done returns true, or returns the error of ctx.
func PollEvery(ctx context.Context, interval time.Duration, done func() bool) error {
	for !done() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
	}
	return nil
}
