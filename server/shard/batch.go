package shard

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/budget"

	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// batch is a wire.Batch on its way through this node. Its answer is the replies in order, each
// preceded by its length.
type batch struct {
	p int
	wire.Batch

	answer []byte
	shared []byte // see shareAnswer
	rest   []byte // of the answer, behind the replies that were read
	read   int    // replies read

	done      func(*batch, error) // called once; the answer is there if the error is nil
	exclusive *Turn               // instead of commands: a transaction that takes its turn here

	from   cluster.NodeID // who sent it; "" for a batch of ours
	client uint64         // who asked, on the node of origin; 0: nobody knows. Not in entries

	evict    *memory.Eviction // instead of commands
	again    *blockedCall     // instead of commands: it is to be run again
	repeated bool             // it had run before, so the reply cache needs no answer for it
	admitted budget.Write     // the memory that the planner has set aside for it
	admitter *partition       // the partition whose admission it last requested

	keys        keySet // see readKeys
	interrupted bool   // a run has come between its beginning and its end
	awaitsTx    bool   // it may not pass a cross-partition transaction, for example because it met an expired key

	commitsTime   bool // it has no commands, and must be logged nevertheless; see expiry_reads.go
	timeCommitted bool // it is a read, and the committed time is no earlier than its arrival

	after  *proposal   // the uncommitted entry whose changes it has read, or nil
	before *preparedTx // the undecided transaction that its read has ignored, or nil
	check  readCheck   // splitread.go

	growth int64      // estimated size of results beyond the arguments: budget.go
	large  *largeRead // nil unless it is a read that has a reservation

	allowance   int64 // see command.Attempt.Allowance
	deferred    int64 // size of the replies if they exceed the allowance
	returnsData bool  // a reply may be large; set on the node of origin

	sending
	deadline int64 // ms; also of what waits for a log that takes nothing
}

// sending is what the node of origin knows of a batch on its way.
type sending struct {
	inflight    *inflight    // nil for a transaction
	tx          *transaction // nil for plain commands
	err         error        // the result of a transaction
	maybeLogged bool         // an attempt may have been logged
	tries       int
	waits       int64       // ms; since when its one command waits, as far as its timeout does not say so
	unwanted    atomic.Bool // nobody waits any more for its one command, which blocks

	unresolved    []command.StreamArg // see resolveLastIDs
	invalidations []*invalidation     // see twophase_tags.go
}

var batches = sync.Pool{New: func() any { return new(batch) }}

func newBatch() *batch { return batches.Get().(*batch) }

// free gives a batch back that nobody has any more.
func (b *batch) free() {
	b.endInvalidations() // in case it was never sent
	if cap(b.answer) > maxKept {
		bufpool.Put(b.answer)
		b.answer = nil
	}
	if cap(b.Body) > maxKept {
		return
	}
	*b = batch{Batch: wire.Batch{Body: b.Body[:0]}, answer: b.answer[:0]}
	batches.Put(b)
}

// maxKept bounds the buffers that a batch keeps for its next use.
const maxKept = 16 << 10

// speculates tells whether a command's effects depend on how its value lies in
// memory, so that they must be replicated and not the command.
func speculates(cmd *command.Command, args [][]byte) bool {
	if cmd.Flags&(command.Chooses|command.Blocking) == 0 && (cmd.Flags&command.AtOnce == 0 || !cmd.HasKeys()) {
		return false
	}
	return !cmd.Is(command.Chooses) || cmd.Chosen(args)
}
