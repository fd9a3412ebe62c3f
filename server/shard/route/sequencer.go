package route

import (
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// sequencer numbers the batches from this node to one partition. The numbers in flight in a lane are distinct modulo
// ReplyCacheSize, so that the reply cache can answer every retry.
type sequencer struct {
	mu       sync.Mutex // guards the fields below
	lanes    []lane
	window   window
	inFlight int
	first    int // the lane that is tried first
	waiting  []*batch
}

// window limits the batches in flight.
type window struct {
	lanes   int // that take new batches
	batches int // in all lanes together
}

// transactionBytes estimates the goroutine and the session that a transaction in flight takes on the leader.
const transactionBytes = 16 << 10

// lane is one sequence of numbers.
type lane struct {
	last uint64
	busy [replica.ReplyCacheSize / 64]uint64 // numbers in flight, modulo ReplyCacheSize
}

// next numbers a batch, or queues it for release and returns false.
func (n *sequencer) next(b *batch, w window) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for n.window = w; len(n.lanes) < w.lanes; {
		n.lanes = append(n.lanes, lane{last: uint64(len(n.lanes)) << replica.LaneShift})
	}
	if len(n.waiting) > 0 || !n.number(b) {
		n.waiting = append(n.waiting, b)
		return false
	}
	return true
}

// number gives a plain batch the lowest free lane, which keeps the reply cache small. Transactions rotate through
// the lanes, because the cache limits the bytes of their long replies per lane.
func (n *sequencer) number(b *batch) bool {
	if n.inFlight >= n.window.batches {
		return false
	}
	if b.tx != nil {
		n.first = (n.first + 1) % n.window.lanes
	}
	for k := range n.window.lanes {
		l := &n.lanes[(n.first+k)%n.window.lanes]
		if i := (l.last + 1) % replica.ReplyCacheSize; l.busy[i/64]>>(i%64)&1 == 0 {
			l.last++
			n.inFlight++
			l.busy[i/64] |= 1 << (i % 64)
			b.Seq = l.last
			return true
		}
	}
	return false
}

// release frees a number, and returns the queued batches that were numbered as a result.
func (n *sequencer) release(seq uint64) (next []*batch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.inFlight--
	i := seq % replica.ReplyCacheSize
	n.lanes[seq>>replica.LaneShift].busy[i/64] &^= 1 << (i % 64)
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

// lanes returns the number of lanes for new batches.
func (rt *Router) lanes() int {
	if h := rt.host; h.Layout().Single() && h.Supports(meta.FeatureRelease8) && len(h.Cluster.Topology().Nodes) <= replica.MaxLaneNodes {
		return replica.Lanes
	}
	return 1
}

func (rt *Router) nextBlockingSeq() uint64 {
	n := rt.lastBlocking.Add(1)
	return replica.BlockingSeq | (n%uint64(rt.lanes()))<<replica.LaneShift | n
}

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
	w := window{lanes: rt.lanes(), batches: replica.Lanes * replica.ReplyCacheSize}
	if memory := rt.host.Keyspace.MaxMemory(); b.tx != nil && memory > 0 {
		w.batches = max(replica.ReplyCacheSize, int(reserve.ForwardedTransactions.Of(memory)/transactionBytes))
	}
	return rt.sequencerOf(b).next(b, w)
}

func (rt *Router) sequencerOf(b *batch) *sequencer {
	if b.tx != nil {
		return &rt.targets[b.Partition].transactions
	}
	return &rt.targets[b.Partition].sequencer
}
