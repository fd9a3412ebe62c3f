package shard

import (
	"errors"
	"slices"

	"github.com/cachedserver/cached/server/shard/host"
)

// A leader that has lost its majority may take longer to step down than a request may wait. It therefore returns
// unconfirmed reads to their nodes, which retry them until their own deadlines.

// checkStalledReads returns the reads that wait for a commit, unless a majority confirms the leader.
func (pt *partition) checkStalledReads(now int64) {
	if !pt.hasReadDueBy(now + (pt.log.host.Timeout() - host.TickInterval).Milliseconds()) {
		return
	}
	pt.log.host.Barrier(pt.p, func(err error) {
		if errors.Is(err, host.ErrNotLogged) {
			for _, b := range append(pt.takeHeldReads(), pt.drain((*batch).mayOnlyRead)...) {
				b.done(b, host.ErrNotLogged)
			}
		}
	})
}

// mayOnlyRead reports whether a queued batch may be on behalf of a read.
func (b *batch) mayOnlyRead() bool {
	return b.commitsTime || b.exclusive != nil && !b.exclusive.Batch.HasWrites
}

// hasReadDueBy reports whether a read waits whose deadline is no later than the given time.
func (pt *partition) hasReadDueBy(at int64) bool {
	due := func(b *batch) bool { return b.deadline <= at }
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return len(pt.inflight) > 0 && (slices.ContainsFunc(pt.waitingReads, due) ||
		slices.ContainsFunc(pt.queued, func(b *batch) bool { return due(b) && b.mayOnlyRead() }) ||
		slices.ContainsFunc(pt.inflight, func(pr *proposal) bool {
			return !pr.applying && (slices.ContainsFunc(pr.unchanged, due) ||
				slices.ContainsFunc(pr.batches, func(b *batch) bool { return b.commitsTime && due(b) }))
		}))
}

// takeHeldReads detaches the reads that wait at the gate or for an entry in flight. A batch of commitTime
// also stays in its proposal, and ignores its second completion.
func (pt *partition) takeHeldReads() (list []*batch) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	list, pt.waitingReads = pt.waitingReads, nil
	for _, pr := range pt.inflight {
		if pr.applying {
			continue
		}
		list, pr.unchanged = append(list, pr.unchanged...), nil
		for _, b := range pr.batches {
			if b.commitsTime {
				list = append(list, b)
			}
		}
	}
	return list
}
