package shard

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// reader runs batches that change nothing. Any number may be at work.
type reader struct {
	call engine.Call
	out  protocol.Writer
	args [][]byte

	reservation *reserve.Reservation // empty between two batches
}

func newReader(ks *store.Keyspace) *reader {
	r := &reader{reservation: new(reserve.Reservation).Init(ks.Reservations())}
	r.call.DB, r.call.Out = ks.View(), &r.out
	return r
}

// read runs a batch that changes nothing, as soon as it may see all that was
// acknowledged.
func (pt *partition) read(b *batch) {
	gate, admitted := pt.admitBatch(b)
	if !admitted {
		pt.behind(b)
		return
	}
	if pt.log.host.Cluster.Readable(pt.p) && !b.Has(wire.FlagNoLease) && pt.readAt(gate, b, true) {
		return
	}
	pt.log.host.Barrier(pt.p, func(err error) {
		if err != nil {
			b.done(b, host.ErrNotLogged)
		} else if gate, admitted := pt.admitBatch(b); admitted {
			pt.readAt(gate, b, false)
		} else {
			pt.behind(b)
		}
	})
}

// finishRead answers a batch that has run, unless it stopped for lack of memory.
func (pt *partition) finishRead(b *batch) {
	switch {
	case isDeferred(b):
		b.done(b, host.DeferredError(b.deferred))
	case b.unwound():
		pt.retryRead(b)
	case b.after != nil:
		pt.holdReply(b)
	case b.before != nil:
		pt.confirmUndecided(b.before, []*batch{b}, func() { b.done(b, nil) })
	default:
		b.done(b, nil)
	}
}

// readAt runs an admitted batch, and answers it or makes it wait. If the gate has changed, the batch is no longer
// retried immediately, because a long read might never fit between two runs.
// It does neither and returns false if the read needs the lease, and the lease has ended.
func (pt *partition) readAt(gate uint64, b *batch, needsLease bool) (handled bool) {
	r := pt.log.readers.Get().(*reader)
	pt.prepare(r, b)
	var refusal error
	switch committed := pt.latestEntryTime.Load(); {
	case b.timeCommitted:
		r.call.Now = committed
	case pt.ReadOnly(): // no time can be committed
		pending := pt.pendingRenewals()
		refusal = pending.refusal()
		r.call.DB.BeginExpiryWatch(committed)
		r.call.DB.LimitExpiryWatch(pending.has)
	case b.Count > 0 && pt.mustCommitTimeFirst(r.call.Now):
		pt.log.readers.Put(r)
		pt.commitTime(b)
		return true
	default:
		r.call.DB.BeginExpiryWatch(committed)
	}
	r.call.DB.BeginLookups()
	if gate&1 != 0 && pt.heldByTransaction() {
		r.call.DB.WatchDeadlines(r.call.Now)
	}
	pt.readNow(r, b)
	sawExpiry, uncommitted := r.call.DB.SawDeadline(), r.call.DB.EndExpiryWatch()
	r.call.DB.WatchDeadlines(0)
	stable := pt.gate.Load() == gate && !sawExpiry
	valid := stable && !uncommitted && (!needsLease || pt.log.host.Cluster.LeaseHolds(pt.p))
	r.call.DB.EndLookups(valid && !b.unwound() && !isDeferred(b) && b.check.mode != checkRepeat)
	pt.log.readers.Put(r)
	switch {
	case valid:
		pt.finishRead(b)
	case !stable:
		b.interrupted, b.awaitsTx = true, b.awaitsTx || sawExpiry
		pt.behind(b)
	case uncommitted && refusal != nil:
		b.done(b, refusal)
	case uncommitted:
		pt.commitTime(b)
	default:
		return false
	}
	return true
}

// behind puts a read behind what is speculated.
func (pt *partition) behind(b *batch) {
	b.readKeys(pt.log.host.Table)
	pt.mu.Lock()
	if pt.state.get().hidden != 0 && (b.interrupted || !pt.mayRead(b)) && pt.Leads() {
		pt.waitingReads = append(pt.waitingReads, b)
		pt.mu.Unlock()
		return
	}
	pt.mu.Unlock()
	if !pt.Leads() {
		b.done(b, host.ErrNotLogged)
		return
	}
	pt.read(b)
}

// behindRuns calls then once: when a read of keys would be answered or refused. Whoever polls the gate instead
// may never find it open, since the next run shuts it at once.
func (pt *partition) behindRuns(keys keySet, passTx bool, then func()) {
	deadline := pt.log.host.Deadline()
	pt.behind(&batch{p: pt.p, keys: keys, awaitsTx: !passTx, deadline: deadline, done: func(*batch, error) { then() }})
}

// prepare makes a reader's call one of a batch.
func (pt *partition) prepare(r *reader, b *batch) {
	c := &r.call
	c.Now, c.Settings = pt.now(), pt.log.host.Settings()
	c.Budget = pt.log.host.NewBudget(0)
	c.DB.RestrictTo(pt.p)
	c.DB.Select(b.DB)
	c.NoTouch = b.Has(wire.FlagNoTouch)
	r.out.SetProto(protoOf(b))
}

// readNow runs the commands of a batch for which the reader is prepared.
func (pt *partition) readNow(r *reader, b *batch) {
	l := pt.log
	c := &r.call
	attempt := &c.Budget.Own
	if attempt.Reservation, attempt.OnShortage = r.reservation, command.Unwind; b.large != nil {
		attempt = &b.large.attempt
		attempt.Begin(0)
		c.Budget.Join(attempt)
	}
	b.answer, attempt.Allowance = b.answer[:0], b.allowance
	d := pack.Reader{Rest: b.Body}
	for d.More() {
		r.args = wire.ReadArgs(&d, r.args)
		cmd, err := l.host.Table.Resolve(r.args)
		if err == nil && (cmd.Run == nil || !cmd.Is(command.Read)) {
			err = protocol.UnknownCommand(r.args)
		}
		if err != nil {
			r.out.Error(err)
		} else {
			c.Cmd, c.Args, c.Rand = cmd, r.args, command.NewRand(l.host.NewSeed())
			l.host.Engine.Read(c)
		}
		if attempt.Deferred() > 0 { // the remaining replies are only measured
			r.out.Truncate(0)
			continue
		}
		pinned := int64(r.out.Pinned()) // flatten copies these strings
		if c.Budget.Cover(command.Replies, int64(len(b.answer))+pinned, pinned); attempt.Unwound() {
			r.out.Reset(nil)
			break
		}
		if n := r.out.Len(); n <= wire.MaxEntry { // flatten takes over the buffer of a longer reply
			b.answer = bufpool.Grow(b.answer, binary.MaxVarintLen32+n)
		}
		b.answer = pt.flatten(&r.out, b.answer)
	}
	b.deferred = attempt.Deferred()
	if c.Args = nil; r.reservation.Held() {
		pt.keepReservation(r, b)
	}
}

// largeRead is the memory of a read-only batch that has used a reservation.
type largeRead struct {
	attempt command.Attempt
	peers   host.PeerReservations
}

func (b *batch) unwound() bool { return b.large != nil && b.large.attempt.Unwound() }

// keepReservation moves the reader's reservation to a batch, which releases it once the answer is delivered.
func (pt *partition) keepReservation(r *reader, b *batch) {
	large, done := &largeRead{attempt: r.call.Budget.Own}, b.done
	r.reservation = new(reserve.Reservation).Init(pt.log.host.Keyspace.Reservations())
	b.large, b.done = large, func(b *batch, err error) {
		b.large, b.done = nil, done
		done(b, err)
		large.attempt.Reservation.Release()
		pt.log.host.ReleasePeers(&large.peers)
	}
}

// retryRead acquires the memory that a read-only batch needs, and runs the batch again.
func (pt *partition) retryRead(b *batch) {
	b.answer = nil
	started := pt.log.host.Go(func() {
		var origin []cluster.NodeID
		if b.from != "" {
			origin = append(origin, b.from)
		}
		pt.log.host.Acquire(&b.large.attempt, &b.large.peers, origin, 0)
		pt.read(b)
	})
	if !started {
		b.done(b, host.ErrNotLogged)
	}
}
