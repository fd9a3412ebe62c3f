package replica

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A leader that has lost its majority may take longer to step down than a request may wait. It therefore returns
// unconfirmed reads to their nodes, which retry them until their own deadlines.

// checkStalledReads returns the reads that wait for a commit, unless a majority confirms the leader.
func (r *Replica) checkStalledReads(now int64) {
	if !r.queue.hasReadDueBy(now + (r.host.Timeout() - host.TickInterval).Milliseconds()) {
		return
	}
	r.host.Barrier(r.p, func(err error) {
		if errors.Is(err, host.ErrNotLogged) {
			completeAll(append(r.queue.takeHeldReads(), r.queue.drain((*Request).mayOnlyRead)...), host.ErrNotLogged)
		}
	})
}

// mayOnlyRead reports whether a queued batch may be on behalf of a read.
func (b *Request) mayOnlyRead() bool {
	return b.commitsTime || b.turn != nil && !b.turn.Batch.HasWrites
}

// hasReadDueBy reports whether a read waits whose deadline is no later than the given time.
func (q *writeQueue) hasReadDueBy(at int64) bool {
	due := func(b *Request) bool { return b.Deadline <= at }
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.inflight) > 0 && (slices.ContainsFunc(q.waitingReads, due) ||
		slices.ContainsFunc(q.queued, func(b *Request) bool { return due(b) && b.mayOnlyRead() }) ||
		slices.ContainsFunc(q.inflight, func(pr *proposal) bool {
			return !pr.applying && (slices.ContainsFunc(pr.unchanged, due) ||
				slices.ContainsFunc(pr.requests, func(b *Request) bool { return b.commitsTime && due(b) }))
		}))
}

// takeHeldReads detaches the reads that wait at the gate or for an entry in flight. A batch of commitTime
// also stays in its proposal, and ignores its second completion.
func (q *writeQueue) takeHeldReads() (list []*Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	list, q.waitingReads = q.waitingReads, nil
	for _, pr := range q.inflight {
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

// refuseWhileBusy replies BUSY to the waiting requests, as a standalone node does, once a script or transaction has run
// for busy-reply-threshold. None of them has run. Later requests are refused on the next tick.
func (r *Replica) refuseWhileBusy() {
	since := r.runningSince.Load()
	if since == 0 || r.shared.Busy == nil {
		return
	}
	threshold := r.shared.Busy().Milliseconds()
	if threshold == 0 || clock.Steady()-since < threshold {
		return
	}
	for _, b := range r.takeWaiting(threshold) {
		if b.turn != nil || b.needsPlainEntry() {
			b.Done(protocol.ErrBusy)
			continue
		}
		b.SetAnswer(wire.Refuse(b.Count, protocol.ErrBusy))
		b.Done(nil)
	}
}

// takeWaiting removes the waiting requests of clients. It leaves the reads that can run at the transaction's next
// pause, unless it has not paused for threshold ms.
func (r *Replica) takeWaiting(threshold int64) []*Request {
	r.mu.Lock()
	s, now := r.speculated.Load(), clock.Steady()
	readers := extractRequests(&r.queue.waitingReads, func(b *Request) bool {
		return b.awaitsTx || !s.spares(b.keys) || s.running && now-s.resumed >= threshold
	})
	r.mu.Unlock()
	return append(readers, r.queue.drain(func(b *Request) bool { return b.Seq != 0 || b.turn != nil || b.needsPlainEntry() })...)
}

// RefusedBusy reports whether refuseWhileBusy has answered a batch of one command.
func (b *Request) RefusedBusy() bool {
	return bytes.Equal(b.Answer, wire.Refuse(b.Count, protocol.ErrBusy))
}
