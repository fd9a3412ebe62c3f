package replica

import (
	"bytes"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A transaction or script may take long, and nothing else is done in its partition
// meanwhile. When it has taken as long as busy-reply-threshold, those who wait are answered
// BUSY, as a single node answers them: none of them was run. Who comes later is answered at
// the next tick.

// refuseWhileBusy answers those who wait for a transaction that takes too long.
func (r *Replica) refuseWhileBusy() {
	since := r.runningSince.Load()
	if since == 0 || r.shared.Busy == nil {
		return
	}
	patience := r.shared.Busy().Milliseconds()
	if patience == 0 || clock.Steady()-since < patience {
		return
	}
	for _, b := range r.takeWaiting(patience) {
		if b.turn != nil || b.commitsTime {
			b.Done(protocol.ErrBusy)
			continue
		}
		b.Answer = wire.Refuse(b.Count, protocol.ErrBusy)
		b.Done(nil)
	}
}

// takeWaiting takes what clients wait for out of the queue, and those who read. What the
// node does of its own accord stays. So do reads that can run at the transaction's next pause, unless it has
// not paused for patience ms.
func (r *Replica) takeWaiting(patience int64) []*Request {
	r.mu.Lock()
	s, now := r.speculated.Load(), clock.Steady()
	readers := extractRequests(&r.waitingReads, func(b *Request) bool {
		return b.awaitsTx || !s.spares(b.keys) || s.running && now-s.resumed >= patience
	})
	r.mu.Unlock()
	return append(readers, r.drain(func(b *Request) bool { return b.Seq != 0 || b.turn != nil || b.commitsTime })...)
}

// RefusedBusy tells whether refuseWhileBusy has answered a batch of one command.
func (b *Request) RefusedBusy() bool { return bytes.Equal(b.Answer, wire.Refuse(1, protocol.ErrBusy)) }
