package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/shard/host"
)

// While a partition's disks are full, its entries in flight cannot be committed, but its leader
// stays. In this read-only mode no client waits for those entries. Their writers get an unknown outcome,
// and transactions and scripts run on the committed state. That is linearizable, because none of the
// entries has been acknowledged. A run that changes anything is rolled back, because the entries may still
// be applied before it.

// batchID identifies a batch across its retries.
type batchID struct{ origin, seq uint64 }

// setReadOnly is called on every tick.
func (pt *partition) setReadOnly(on bool) {
	if !on {
		if pt.transition(onDisksRecovered).log == logReadOnly {
			pt.advanceLater()
		}
		return
	}
	pt.transition(onDisksFailed)
	if s := pt.speculated.Load(); s != nil && pt.hasRunsInFlight(s) {
		pt.log.host.Go(func() { pt.rollBack(s, host.ErrLogFull) })
	}
	if x := pt.prepared.Load(); x != nil && pt.Leads() && pt.viewIsOutdated(x) {
		pt.log.host.Go(func() { pt.updateView(x) })
	}
	pt.openGate(unapplied) // the transaction still locks the partitions that it has read; see twophase_unlock.go
	writers, readers := pt.abandonInFlight()
	for _, b := range append(writers, pt.drain(pt.isInFlight)...) {
		b.done(b, cluster.ErrUnknown)
	}
	for _, b := range readers {
		b.done(b, host.ErrNotLogged)
	}
	for _, b := range pt.drain(func(b *batch) bool { return b.exclusive == nil }) {
		b.done(b, host.ErrLogFull)
	}
	pt.advanceLater()
}

func (pt *partition) hasRunsInFlight(s *speculation) bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return !s.ended && slices.ContainsFunc(pt.inflight, func(pr *proposal) bool { return pr.speculation == s })
}

// abandonInFlight detaches the batches from the proposals in flight. The proposals stay, so that no later
// run is based on a state without them. readers have seen the effects of a run, and changed nothing.
func (pt *partition) abandonInFlight() (writers, readers []*batch) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if pt.working { // a proposal may still be being encoded
		return nil, nil
	}
	for _, pr := range pt.inflight {
		if pr.applying || pr.speculation != nil && !pr.speculation.ended {
			continue
		}
		if pr.renews == nil && (pr.plain || pr.effects) {
			pr.renews = pt.renewedBy(pr.entry)
		}
		for _, b := range pr.batches {
			pr.abandoned = append(pr.abandoned, batchID{b.Origin, b.Seq})
		}
		writers, readers = append(writers, pr.batches...), append(readers, pr.unchanged...)
		pr.batches, pr.unchanged = nil, nil
	}
	return writers, readers
}

// nextReadOnly is next in read-only mode. It must be called with mu held.
func (pt *partition) nextReadOnly() step {
	if len(pt.queued) == 0 || !pt.Leads() || pt.state.get().phase == phaseRetiming {
		return stepNone
	}
	if pt.state.get().hidden != 0 && pt.preparedWith(viewBefore) == nil && pt.preparedWith(viewOutcome) == nil {
		return stepNone
	}
	if b := pt.queued[0]; b.exclusive == nil || pt.isInFlight(b) {
		return stepNone
	}
	return stepRead
}

// isInFlight reports whether b is the retry of a batch that is in flight. It must not run in read-only mode,
// because it might report that nothing was changed. It must be called with mu held.
func (pt *partition) isInFlight(b *batch) bool {
	return b.Seq != 0 && slices.ContainsFunc(pt.inflight, func(pr *proposal) bool {
		return slices.ContainsFunc(pr.batches, b.same) || slices.Contains(pr.abandoned, batchID{b.Origin, b.Seq})
	})
}
