package replica

import (
	"bytes"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/wire"
)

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
		if b.turn != nil || b.commitsTime {
			b.Done(protocol.ErrBusy)
			continue
		}
		b.Answer = wire.Refuse(b.Count, protocol.ErrBusy)
		b.Done(nil)
	}
}

// takeWaiting removes the waiting requests of clients. It leaves the reads that can run at the transaction's next
// pause, unless it has not paused for threshold ms.
func (r *Replica) takeWaiting(threshold int64) []*Request {
	r.mu.Lock()
	s, now := r.speculated.Load(), clock.Steady()
	readers := extractRequests(&r.waitingReads, func(b *Request) bool {
		return b.awaitsTx || !s.spares(b.keys) || s.running && now-s.resumed >= threshold
	})
	r.mu.Unlock()
	return append(readers, r.drain(func(b *Request) bool { return b.Seq != 0 || b.turn != nil || b.commitsTime })...)
}

// RefusedBusy reports whether refuseWhileBusy has answered a batch of one command.
func (b *Request) RefusedBusy() bool { return bytes.Equal(b.Answer, wire.Refuse(1, protocol.ErrBusy)) }
