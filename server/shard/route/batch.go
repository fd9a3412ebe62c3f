package route

import (
	"sync"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/txn"
	"github.com/cachedserver/cached/server/shard/wire"
)

// batch is a request together with the state that its sender or receiver keeps.
type batch struct {
	replica.Request
	rest     []byte // of the answer, after the replies that were read
	read     int    // number of those replies
	check    readCheck
	answered func(error) // the Done of a batch in an inflight; allocated once
	sending

	listsKeys bool // its answer is a part of the reply to KEYS, which is sent without a copy
	leasable  bool // it has a part of a split read that lease holders may serve; see cover.go
}

// sending is the state of a batch on the node of its client.
type sending struct {
	inflight    *inflight    // nil for a transaction
	tx          *transaction // nil for plain commands
	err         error        // why it has finished without a reply
	maybeLogged bool         // an attempt may have been logged
	tries       int
	waits       int64 // ms; the time up to which the timeout of its blocking command has been reduced
	returnsData bool  // a reply may be large
	expected    int64 // its share of the replyWindow
	ready       bool  // its blocking call was deferred, so it has found data and runs again even if it is cancelled
	repeated    int64 // size of the replies for which replyWindow.repeat has taken it
	deferred    int64 // size of the replies if they exceed the allowance

	blocking      blockingCall        // zero without wire.FlagBlocks
	unresolved    []command.StreamArg // see resolveLastIDs
	invalidations []*txn.Invalidation
}

var batches sync.Pool

func newBatch() *batch {
	b, _ := batches.Get().(*batch)
	if b == nil {
		b = new(batch)
		b.answered = func(err error) { b.inflight.router.answered(b, err) }
	}
	return b
}

// free recycles a batch that is no longer referenced.
func (b *batch) free() {
	b.endInvalidations() // in case it was never sent
	if cap(b.Answer) >= bufpool.Smallest {
		b.SetAnswer(nil)
	}
	if b.Recycle(); cap(b.Body) > replica.MaxKeptBuffer {
		return
	}
	*b = batch{Request: replica.Request{Batch: wire.Batch{Body: b.Body[:0]}, Answer: b.Answer[:0]}, answered: b.answered}
	batches.Put(b)
}

// speculates reports whether a command must be replicated by its effects, which may depend on a value's memory layout.
func speculates(cmd *command.Command, args [][]byte) bool {
	if cmd.Flags&(command.Chooses|command.Blocking) == 0 && (cmd.Flags&command.AtOnce == 0 || !cmd.HasKeys()) {
		return false
	}
	return !cmd.Is(command.Chooses) || cmd.Chosen(args)
}
