package replica

import (
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Request is a batch of commands, or other work, for a partition's leader.
type Request struct {
	wire.Batch
	Partition int
	From      cluster.NodeID // the sender, or "" for this node
	Link      *Link          // nil unless it is a forwarded batch of plain commands
	Epoch     uint64         // of the cache that it may change; 0 for a durable partition, and for the leader's own requests
	Client    uint64         // on the node of origin; 0 if unknown
	Deadline  int64          // ms, by clock.Steady
	Allowance int64          // see command.Attempt.Allowance
	Reread    bool           // its hits and misses are already counted
	Cancelled atomic.Bool    // the client of its blocking command no longer waits
	Lookup    bool           // it retries a cancelled call, so it may return an earlier reply but must not run

	// Done is called once per Enqueue. If its error is nil, Result has the replies, each preceded by its length.
	Done         func(error)
	Answer       []byte
	SharedAnswer []byte // see ShareAnswer

	// At most one of these replaces the commands.
	turn        *Turn
	evict       *memory.Eviction
	move        *moveEntry
	rerun       *blockedCall // to be run again
	commitsTime bool         // see commitTime

	// These belong to a write.
	repeated bool         // it has run before, so the reply cache needs no answer for it
	changed  bool         // its latest run may have had effects
	growth   int64        // estimated size of its results beyond the arguments
	admitted budget.Write // the memory that the planner has set aside for it
	admitter *Replica
	arrived  int64 // ms, by clock.Steady; set only for a blocking call

	// These belong to a read.
	keys          KeySet      // see ReadKeys
	interruptions int         // how many attempts runs have invalidated
	awaitsTx      bool        // it may not pass a cross-partition transaction, for example because it met an expired key
	timeCommitted bool        // the committed time is no earlier than its arrival
	after         *proposal   // the uncommitted entry whose changes it has read, or nil
	before        *preparedTx // the undecided transaction that it has ignored, or nil
	large         *largeRead  // nil unless it has a reservation
	oversize      int64       // size of the replies if they exceed the allowance
}

// MaxKeptBuffer bounds the buffers that a batch keeps for its next use.
const MaxKeptBuffer = 16 << 10

// perCommand is the memory, in bytes, that a command may need in addition to its arguments.
const perCommand = 96

// needs estimates the memory for a write. Allocations are rounded up by at most an eighth, or to whole pages.
func (b *Request) needs() int64 {
	if b.turn != nil {
		return b.turn.Batch.Needs + b.growth
	}
	return int64(len(b.Body)+len(b.Body)/8+perCommand*b.Count) + b.growth
}

// SetAnswer takes over an answer, and releases the previous one.
func (b *Request) SetAnswer(answer []byte) {
	bufpool.Release(b.Answer)
	b.Answer = answer
}

// ShareAnswer moves a long answer of a blocking call to SharedAnswer, where equal answers use the same memory.
func (b *Request) ShareAnswer(h *host.Host) {
	if len(b.Answer) > MaxKeptBuffer && b.Has(wire.FlagBlocks) && (b.Seq == 0 || b.Seq&fsm.BlockingSeq != 0) {
		b.SharedAnswer, b.Answer = h.Share(b.Answer), nil
	}
}

// IsShared reports whether SharedAnswer is the answer. A later attempt overrides it by setting Answer.
func (b *Request) IsShared() bool { return b.SharedAnswer != nil && len(b.Answer) == 0 }

// Result returns the answer, which the caller must not change.
func (b *Request) Result() []byte {
	if b.IsShared() {
		return b.SharedAnswer
	}
	return b.Answer
}

// same reports whether two requests are attempts of the same batch.
func (b *Request) same(other *Request) bool {
	return b.Seq != 0 && other.Seq == b.Seq && other.Origin == b.Origin
}

// long reports whether a batch is a transaction that may take long, or waits for others.
func (b *Request) long() bool { return b.slow() || b.locksPartition() }

// slow reports whether a batch may compute for long.
func (b *Request) slow() bool { return b.turn != nil && b.turn.Slow() }

// mayBlock reports whether a batch must not run on an event loop.
func (b *Request) mayBlock() bool {
	return b.turn != nil || b.growth >= wire.LargeWrite && b.Has(wire.FlagSpeculate)
}

// needsPlainEntry reports whether a batch must be logged although it has no effects.
func (b *Request) needsPlainEntry() bool {
	return b.commitsTime || b.IsReceipt() || b.move != nil || b.settlesTransaction()
}

// settlesTransaction reports whether a batch only takes the number of a transaction, which then cannot run.
func (b *Request) settlesTransaction() bool {
	return b.Count == 0 && b.turn == nil && b.Seq&fsm.TransactionSeq != 0
}

func (b *Request) isTransaction() bool { return b.turn != nil || b.IsAtomic() }

func sizeOf(list []*Request) (bytes int) {
	for _, b := range list {
		bytes += b.Size()
	}
	return bytes
}

func completeAll(list []*Request, err error) {
	for _, b := range list {
		b.Done(err)
	}
}

// extractRequests removes the matching requests from list, and returns them in order.
func extractRequests(list *[]*Request, match func(*Request) bool) (removed []*Request) {
	*list = slices.DeleteFunc(*list, func(b *Request) bool {
		if !match(b) {
			return false
		}
		removed = append(removed, b)
		return true
	})
	return removed
}

// logsAnswer reports whether the entry of a run needs the answer of a request. A request that has changed nothing
// can run again, which is cheaper than holding its answer.
func (b *Request) logsAnswer() bool {
	return b.Seq != 0 && !b.repeated && (b.changed || !fsm.NeedsReceipt(b.Seq, len(b.Result())))
}

// Collect logs a receipt, so that all replicas drop the answers that it covers. done is called once.
func (r *Replica) Collect(origin uint64, receipt wire.Receipt, done func(error)) {
	// A speculation may have committed answers that the cache has not learned yet.
	if r.Leads() && r.speculated.Load() == nil && !r.machine.HoldsReplies(origin) {
		done(nil)
		return
	}
	b := &Request{Batch: wire.Batch{Origin: origin, Flags: wire.FlagWrites}, Deadline: r.host.Deadline(), Done: done}
	b.Add([][]byte{nil, nil, nil, receipt.Append(nil)})
	b.Detach()
	r.push(b, false)
}
