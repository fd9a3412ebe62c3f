package route

import (
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// sequencer numbers the batches from this node to one partition. Numbers in flight are distinct modulo ReplyCacheSize,
// so that the reply cache can answer every retry.
type sequencer struct {
	mu      sync.Mutex
	last    uint64                              // guarded by mu
	busy    [replica.ReplyCacheSize / 64]uint64 // guarded by mu; numbers in flight, modulo ReplyCacheSize
	waiting []*batch                            // guarded by mu
}

// next numbers a batch, or queues it for release and returns false.
func (n *sequencer) next(b *batch) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.waiting) > 0 || !n.number(b) {
		n.waiting = append(n.waiting, b)
		return false
	}
	return true
}

func (n *sequencer) number(b *batch) bool {
	i := (n.last + 1) % replica.ReplyCacheSize
	if n.busy[i/64]>>(i%64)&1 != 0 {
		return false
	}
	n.last++
	n.busy[i/64] |= 1 << (i % 64)
	b.Seq = n.last
	return true
}

// release frees a number, and returns the queued batches that were numbered as a result.
func (n *sequencer) release(seq uint64) (next []*batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := seq % replica.ReplyCacheSize
	n.busy[i/64] &^= 1 << (i % 64)
	for len(n.waiting) > 0 && n.number(n.waiting[0]) {
		next = append(next, n.waiting[0])
		n.waiting[0], n.waiting = nil, n.waiting[1:]
	}
	return next
}

// takeOverdue removes the batches that have waited for a number past their deadlines, which are in order.
func (n *sequencer) takeOverdue(now int64) (list []*batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.waiting) > 0 && n.waiting[0].Deadline <= now {
		list = append(list, n.waiting[0])
		n.waiting[0], n.waiting = nil, n.waiting[1:]
	}
	return list
}

// transactionBits returns the marks of a new transaction's number. The numbers must never decrease, so
// LargeReplySeq stays once it has been used.
func (rt *Router) transactionBits() uint64 {
	if !rt.largeReplies.Load() {
		if !rt.host.Supports(meta.FeatureRelease8) {
			return replica.TransactionSeq
		}
		rt.largeReplies.Store(true)
	}
	return replica.TransactionSeq | replica.LargeReplySeq
}

func (rt *Router) nextBlockingSeq() uint64 { return replica.BlockingSeq | rt.lastBlocking.Add(1) }

// number gives a write the sequence number that identifies its retries. It returns false if the batch must wait for one.
func (rt *Router) number(b *batch) bool {
	if !b.Has(wire.FlagWrites) {
		return true
	}
	b.Origin = rt.host.Origin()
	if b.Has(wire.FlagBlocks) {
		b.Seq = rt.nextBlockingSeq()
		return true
	}
	return rt.sequencerOf(b).next(b)
}

func (rt *Router) sequencerOf(b *batch) *sequencer {
	if b.tx != nil {
		return &rt.targets[b.Partition].transactions
	}
	return &rt.targets[b.Partition].sequencer
}
