package replica

import (
	"errors"
	"slices"

	"github.com/cachedserver/cached/server/shard/host"
)

// A leader that has lost its majority may take longer to step down than a request may wait. It therefore returns
// unconfirmed reads to their nodes, which retry them until their own deadlines.

// checkStalledReads returns the reads that wait for a commit, unless a majority confirms the leader.
func (r *Replica) checkStalledReads(now int64) {
	if !r.hasReadDueBy(now + (r.host.Timeout() - host.TickInterval).Milliseconds()) {
		return
	}
	r.host.Barrier(r.p, func(err error) {
		if errors.Is(err, host.ErrNotLogged) {
			completeAll(append(r.takeHeldReads(), r.drain((*Request).mayOnlyRead)...), host.ErrNotLogged)
		}
	})
}

// mayOnlyRead reports whether a queued batch may be on behalf of a read.
func (b *Request) mayOnlyRead() bool {
	return b.commitsTime || b.turn != nil && !b.turn.Batch.HasWrites
}

// hasReadDueBy reports whether a read waits whose deadline is no later than the given time.
func (r *Replica) hasReadDueBy(at int64) bool {
	due := func(b *Request) bool { return b.Deadline <= at }
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.inflight) > 0 && (slices.ContainsFunc(r.waitingReads, due) ||
		slices.ContainsFunc(r.queued, func(b *Request) bool { return due(b) && b.mayOnlyRead() }) ||
		slices.ContainsFunc(r.inflight, func(pr *proposal) bool {
			return !pr.applying && (slices.ContainsFunc(pr.unchanged, due) ||
				slices.ContainsFunc(pr.requests, func(b *Request) bool { return b.commitsTime && due(b) }))
		}))
}

// takeHeldReads detaches the reads that wait at the gate or for an entry in flight. A batch of commitTime
// also stays in its proposal, and ignores its second completion.
func (r *Replica) takeHeldReads() (list []*Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	list, r.waitingReads = r.waitingReads, nil
	for _, pr := range r.inflight {
		if pr.applying {
			continue
		}
		list, pr.unchanged = append(list, pr.unchanged...), nil
		for _, b := range pr.requests {
			if b.commitsTime {
				list = append(list, b)
			}
		}
	}
	return list
}
