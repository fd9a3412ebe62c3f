package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster"
)

// While the disks are full, the entries in flight cannot be committed. A transaction or script normally
// waits for them, even if it only reads. In read-only mode it runs on the committed state instead. That
// is linearizable, because none of those entries has been acknowledged. A run that changes anything is
// rolled back, because the entries in flight may still be applied before it.

// setReadOnly is called on every tick.
func (pt *partition) setReadOnly(on bool) {
	if was := pt.readOnly.Swap(on); !on {
		if was {
			pt.advanceLater()
		}
		return
	}
	for _, b := range pt.drain(pt.isInFlight) {
		b.done(b, cluster.ErrUnknown)
	}
	for _, b := range pt.drain(func(b *batch) bool { return b.exclusive == nil }) {
		b.done(b, errHeld)
	}
	if s := pt.speculated.Load(); s != nil && pt.hasRunsInFlight(s) {
		pt.log.background.begin(func() { pt.rollBack(s, errHeld) })
	}
	pt.advanceLater()
}

func (pt *partition) hasRunsInFlight(s *speculation) bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return !s.ended && slices.ContainsFunc(pt.inflight, func(pr *proposal) bool { return pr.speculation == s })
}

// nextReadOnly is next in read-only mode. It must be called with mu held.
func (pt *partition) nextReadOnly() step {
	if len(pt.queued) == 0 || !pt.runsReadOnly(pt.queued[0]) || !pt.leads.Load() || pt.shutFor != 0 || pt.preparing() || pt.retiming() {
		return stepNone
	}
	return stepRead
}

// runsReadOnly reports whether a batch may run in read-only mode. It must be called with mu held.
func (pt *partition) runsReadOnly(b *batch) bool { return b.exclusive != nil && !pt.isInFlight(b) }

// isInFlight reports whether b is the retry of a batch that is in flight. It must not run in read-only mode,
// because it might report that nothing was changed. It must be called with mu held.
func (pt *partition) isInFlight(b *batch) bool {
	return slices.ContainsFunc(pt.inflight, func(pr *proposal) bool { return slices.ContainsFunc(pr.batches, b.same) })
}
