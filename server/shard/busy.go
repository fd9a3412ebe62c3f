package shard

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A transaction or script may take long, and nothing else is done in its partition
// meanwhile. When it has taken as long as busy-reply-threshold, those who wait are answered
// BUSY, as a single node answers them: none of them was run. Who comes later is answered at
// the next tick.

// refuseBusy answers those who wait for a transaction that takes too long.
func (pt *partition) refuseBusy() {
	since := pt.since.Load()
	if since == 0 || pt.log.o.Busy == nil {
		return
	}
	patience := pt.log.o.Busy().Milliseconds()
	if patience == 0 || clock.Steady()-since < patience {
		return
	}
	for _, b := range pt.takeWaiting(patience) {
		if b.exclusive != nil || b.commitsTime {
			b.done(b, protocol.ErrBusy)
			continue
		}
		b.answer = wire.Refuse(b.Count, protocol.ErrBusy)
		b.done(b, nil)
	}
}

// takeWaiting takes what clients wait for out of the queue, and those who read. What the
// node does of its own accord stays. So do reads that can run at the transaction's next pause, unless it has
// not paused for patience ms.
func (pt *partition) takeWaiting(patience int64) []*batch {
	pt.mu.Lock()
	var readers []*batch
	s, now := pt.speculated.Load(), clock.Steady()
	pt.waitingReads = slices.DeleteFunc(pt.waitingReads, func(b *batch) bool {
		if !b.awaitsTx && s.spares(b.keys) && (!s.running || now-s.resumed < patience) {
			return false
		}
		readers = append(readers, b)
		return true
	})
	pt.mu.Unlock()
	return append(readers, pt.drain(func(b *batch) bool { return b.Seq != 0 || b.exclusive != nil || b.commitsTime })...)
}

// refusedBusy tells whether refuseBusy has answered a batch of one command.
func (b *batch) refusedBusy() bool { return bytes.Equal(b.answer, wire.Refuse(1, protocol.ErrBusy)) }
