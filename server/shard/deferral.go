package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A leader answers a request whose reply exceeds its allowance with only the size (endDeferred). The client's
// node waits for a reply turn and sends the request again, so a waiting request costs the leader nothing.

const (
	// A forwarded batch carries its allowance, in units of allowanceUnit, above the bits of its partition.
	partitionBits = 16
	allowanceUnit = 4 << 10
	// minAllowance is the least allowance of one batch among many.
	minAllowance = reserve.ShortReply / 4
)

func (b *batch) address() uint64 {
	return uint64(b.p) | uint64(b.allowance/allowanceUnit)<<partitionBits
}

func (b *batch) setAddress(n uint64) {
	b.p, b.allowance = int(n%(1<<partitionBits)), int64(n>>partitionBits)*allowanceUnit
}

func (l *Log) defersReplies() bool {
	return l.host.Keyspace.MaxMemory() > 0 && l.host.Supports(meta.FeatureRelease8)
}

// mayBeDeferred reports whether a batch needs an allowance. An invalidation of tags gets none, because transactions wait for it.
func mayBeDeferred(b *batch) bool {
	return !hasWrites(b) || b.returnsData && len(b.invalidations) == 0
}

// shareAllowance divides the client's allowance among the batches, with a margin for uneven sizes.
func (f *inflight) shareAllowance() {
	if f.recipient == nil || !slices.ContainsFunc(f.batches, mayBeDeferred) || !f.log.defersReplies() {
		return
	}
	total := f.recipient.ExpectReply()
	for _, b := range f.batches {
		if mayBeDeferred(b) {
			b.allowance = min(total, max(2*total/int64(len(f.batches)), minAllowance))
		}
		if hasWrites(b) { // a larger reply needs reserveReplies
			b.allowance = min(b.allowance, reserve.Slack)
		}
	}
}

func isDeferred(b *batch) bool { return b.deferred > 0 }

// resubmit sends the deferred batches again when the client has one turn for all replies. With a turn for each
// batch, incomplete replies could take all turns.
func (f *inflight) resubmit() {
	var list []*batch
	var bytes int64
	for _, b := range f.batches {
		if bytes += max(b.deferred, int64(len(b.answer))); isDeferred(b) {
			b.allowance, b.answer = 0, nil
			list = append(list, b)
		}
	}
	l := f.log
	send := func() {
		f.reserveReplies(list)
		f.left.Store(int32(len(list)))
		for _, b := range list {
			b.deferred, b.deadline = 0, l.host.Deadline()
			if b.Has(wire.FlagBlocks) { // it may have been cancelled or have timed out
				l.retry(b, host.ErrNotLogged)
				l.retries.hurry()
			} else if b.Seq = 0; l.number(b) {
				l.route(b)
			}
		}
	}
	// Submitted writes take effect even if their client disconnects.
	mustRun := slices.ContainsFunc(list, func(b *batch) bool { return hasWrites(b) && !b.Has(wire.FlagBlocks) })
	read := &deferredRead{calls: f, key: f.readKey()}
	f.recipient.RequestReplyTurn(bytes, func(granted bool) {
		if l.deferredReads.take(read, granted) && (!granted && !mustRun || !l.host.Go(send)) {
			refuseAll(list, host.ErrDown)
			f.completeWithSharers()
		}
	})
	l.deferredReads.add(read) // not earlier, or the client could be answered before it has requested its turn
}

// transact runs a batch in partition p and the others that it needs, with a reply turn if necessary.
// A batch with guards is never deferred, because only its leader could renew them.
func (l *Log) transact(t *engine.Batch, p int, others []int) {
	a := &t.Attempt
	if a.Recipient != nil && len(t.Guards) == 0 && l.defersReplies() {
		a.Allowance = a.Recipient.ExpectReply()
	}
	l.submitTransaction(t, p, others)
	bytes := host.DeferredBytes(t.Err)
	if bytes == 0 || a.Recipient == nil {
		return
	}
	// The batch has stopped at its first large read, and its other keys may be as large.
	bytes = max(bytes, min(bytes*int64(len(t.Keys)), reserve.Working.Of(l.host.Keyspace.MaxMemory())))
	if t.Err, t.Seq = nil, 0; !a.AwaitReplyTurn(bytes) {
		t.Err = host.ErrDown
		return
	}
	l.submitTransaction(t, p, others)
}
