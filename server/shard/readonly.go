package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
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
	if was := pt.readOnly.Swap(on); !on {
		if was {
			pt.advanceLater()
		}
		return
	}
	if s := pt.speculated.Load(); s != nil && pt.hasRunsInFlight(s) {
		pt.log.background.begin(func() { pt.rollBack(s, errHeld) })
	}
	if x := pt.prepared.Load(); x != nil && pt.leads.Load() && pt.viewIsOutdated(x) {
		pt.log.background.begin(func() { pt.updateView(x) })
	}
	pt.openGate(unapplied) // the transaction still locks the partitions that it has read; see twophase_unlock.go
	writers, readers := pt.abandonInFlight()
	for _, b := range append(writers, pt.drain(pt.isInFlight)...) {
		b.done(b, cluster.ErrUnknown)
	}
	for _, b := range readers {
		b.done(b, errNotLogged)
	}
	for _, b := range pt.drain(func(b *batch) bool { return b.exclusive == nil }) {
		b.done(b, errHeld)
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
	if len(pt.queued) == 0 || !pt.leads.Load() || pt.retiming() {
		return stepNone
	}
	if pt.shutFor != 0 && pt.preparedWith(viewBefore) == nil && pt.preparedWith(viewOutcome) == nil {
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

// blameDisks returns the client's error for a request that has failed with err in partition p. It names the disks
// as the cause if so many have failed that the partition cannot commit, or cannot elect a leader.
func (l *Log) blameDisks(p int, err protocol.Error) protocol.Error {
	parts := l.cluster.Topology().Partitions
	if l.o.DiskFailed == nil || p >= len(parts) {
		return err
	}
	voters, failed, working := 0, 0, 0
	for _, r := range parts[p].Replicas {
		if r.Role != meta.Voter && r.Role != meta.Leaving {
			continue
		}
		if voters++; l.o.DiskFailed(r.Node) {
			failed++
		} else if r.Node == l.cluster.ID() || l.cluster.Responds(r.Node) {
			working++
		}
	}
	switch {
	case err != errUnknown && failed > 0 && 2*working <= voters && !l.hasLeader(p):
		return errDownDisks
	case 2*failed <= voters:
		return err
	case err == errUnknown:
		return errUnknownDisks
	}
	return ErrDisksFull
}
