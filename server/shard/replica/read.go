package replica

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// reader runs read-only batches. Several readers may run concurrently.
type reader struct {
	host  *host.Host
	call  engine.Call
	out   protocol.Writer
	args  [][]byte
	short [bufpool.Smallest]byte // the buffer of out for short replies

	reservation *reserve.Reservation // empty between two batches
}

func newReader(h *host.Host) *reader {
	rd := &reader{host: h, reservation: new(reserve.Reservation).Init(h.Keyspace.Reservations())}
	rd.call.DB, rd.call.Out = h.Keyspace.View(), &rd.out
	return rd
}

// read runs a read-only batch as soon as it can see all acknowledged writes.
func (r *Replica) read(b *Request) {
	gate, admitted := r.admitBatch(b)
	if !admitted {
		r.awaitGate(b)
		return
	}
	if r.host.Cluster.Readable(r.p) && !b.Has(wire.FlagNoLease) && r.readAt(gate, b, true) {
		return
	}
	r.host.Barrier(r.p, func(err error) {
		if err != nil {
			b.Done(host.ErrNotLogged)
		} else if gate, admitted := r.admitBatch(b); admitted {
			r.readAt(gate, b, false)
		} else {
			r.awaitGate(b)
		}
	})
}

// finishRead answers a batch that has run, unless it stopped for lack of memory.
func (r *Replica) finishRead(b *Request) {
	switch {
	case b.oversize > 0:
		b.Done(host.DeferredError(b.oversize))
	case b.unwound():
		r.retryRead(b)
	case b.after != nil:
		r.queue.holdReply(b)
	case b.before != nil:
		r.confirmUndecided(b.before, []*Request{b}, func() { b.Done(nil) })
	default:
		b.Done(nil)
	}
}

// readAt runs an admitted batch, and answers it or makes it wait. If the gate has changed, the batch is no longer
// retried immediately, because a long read might never fit between two runs.
// It does neither and returns false if the read needs the lease, and the lease has ended.
func (r *Replica) readAt(gate uint64, b *Request, needsLease bool) (handled bool) {
	rd := r.shared.readers.Get().(*reader)
	rd.prepare(r.Clock, b)
	var refusal error
	switch committed := r.Clock.Committed(); {
	case b.timeCommitted:
		rd.call.Now = committed
	case r.ReadOnly(): // no time can be committed
		pending := r.pendingRenewals()
		refusal = pending.refusal()
		rd.call.DB.BeginExpiryWatch(committed)
		rd.call.DB.LimitExpiryWatch(pending.has)
	case b.Count > 0 && r.Clock.MustCommitTimeFirst(rd.call.Now):
		r.shared.readers.Put(rd)
		r.commitTime(b)
		return true
	default:
		rd.call.DB.BeginExpiryWatch(committed)
	}
	rd.call.DB.BeginRead()
	if gate&1 != 0 && r.heldByTransaction() {
		rd.call.DB.WatchDeadlines(rd.call.Now)
	}
	rd.readNow(b)
	sawExpiry, uncommitted := rd.call.DB.SawDeadline(), rd.call.DB.EndExpiryWatch()
	rd.call.DB.WatchDeadlines(0)
	stable := r.gate.Load() == gate && !sawExpiry
	valid := stable && !uncommitted && (!needsLease || r.host.Cluster.LeaseHolds(r.p))
	rd.call.DB.EndLookups(valid && !b.unwound() && b.oversize == 0 && !b.Reread)
	r.shared.readers.Put(rd)
	switch {
	case valid:
		r.finishRead(b)
	case !stable:
		b.interruptions, b.awaitsTx = b.interruptions+1, b.awaitsTx || sawExpiry
		r.awaitGate(b)
	case uncommitted && refusal != nil:
		b.Done(refusal)
	case uncommitted:
		r.commitTime(b)
	default:
		return false
	}
	return true
}

// awaitGate makes a read wait for the uncommitted changes that affect it.
func (r *Replica) awaitGate(b *Request) {
	b.ReadKeys(r.host.Table)
	r.mu.Lock()
	retries := b.interruptions == 0 || b.interruptions < maxInterruptions && r.script.speculation != nil
	if r.state.get().hidden != 0 && (!retries || !r.mayRead(b)) && r.Leads() {
		r.queue.waitingReads = append(r.queue.waitingReads, b)
		r.mu.Unlock()
		return
	}
	r.mu.Unlock()
	if !r.Leads() {
		b.Done(host.ErrNotLogged)
		return
	}
	r.read(b)
}

// whenReadable calls then once, when a read of keys would be answered or refused. Polling the gate could starve,
// because the next run shuts it immediately.
func (r *Replica) whenReadable(keys KeySet, passTx bool, then func()) {
	r.awaitGate(&Request{keys: keys, awaitsTx: !passTx, Deadline: r.host.Deadline(), Done: func(error) { then() }})
}

// prepare sets up the reader's call for a batch.
func (rd *reader) prepare(clk *Clock, b *Request) {
	c := &rd.call
	c.Now, c.Settings = clk.Now(), clk.host.Settings()
	c.Budget = clk.host.NewBudget(0)
	c.DB.RestrictTo(clk.p)
	c.DB.Select(b.DB)
	c.NoTouch = b.Has(wire.FlagNoTouch)
	rd.out.SetProto(b.Proto())
}

// readNow runs the commands of a batch for which the reader is prepared.
func (rd *reader) readNow(b *Request) {
	c := &rd.call
	attempt := &c.Budget.Own
	if attempt.Reservation, attempt.OnShortage = rd.reservation, command.Unwind; b.large != nil {
		attempt = &b.large.attempt
		attempt.Begin(0)
		c.Budget.Join(attempt)
	}
	b.Answer, attempt.Allowance = b.Answer[:0], b.Allowance
	rd.resetOut(true)
	defer rd.resetOut(false)
	d := pack.Reader{Rest: b.Body}
	for d.More() {
		rd.args = wire.ReadArgs(&d, rd.args)
		cmd, err := rd.host.Table.Resolve(rd.args)
		if err == nil && (cmd.Run == nil || !cmd.Is(command.Read)) {
			err = protocol.UnknownCommand(rd.args)
		}
		if err != nil {
			rd.out.Error(err)
		} else {
			c.Cmd, c.Args, c.Rand = cmd, rd.args, command.NewRand(rd.host.NewSeed())
			began := rd.host.Slow.BeginCall(c)
			rd.host.Engine.Read(c)
			rd.host.Slow.EndCall(c, began)
		}
		if attempt.Deferred() > 0 { // the remaining replies are only measured
			rd.out.Truncate(0)
			continue
		}
		pinned := int64(rd.out.Pinned()) // appendReply copies these strings
		if c.Budget.Cover(command.Replies, int64(len(b.Answer))+pinned, pinned); attempt.Unwound() {
			break
		}
		b.Answer = rd.appendReply(b.Answer)
	}
	b.oversize = attempt.Deferred()
	c.ForgetArgs()
	if rd.reservation.Held() {
		rd.keepReservation(b)
	}
}

// resetOut empties the writer, and returns its buffers to the pool.
func (rd *reader) resetOut(pooled bool) {
	rd.out.Release()
	rd.out.Reset(rd.short[:])
	rd.out.SetPooled(pooled)
}

// appendReply is Flatten for a pooled writer.
func (rd *reader) appendReply(answer []byte) []byte {
	reply, whole := rd.out.Bytes()
	if whole && len(reply) > bufpool.Largest {
		return fsm.Flatten(&rd.out, answer)
	}
	answer = fsm.GrowAnswer(answer, binary.MaxVarintLen32+rd.out.Len())
	if !whole {
		return rd.out.AppendTo(binary.AppendUvarint(answer, uint64(rd.out.Len())))
	}
	rd.out.Truncate(0)
	return pack.AppendBytes(answer, reply)
}

// largeRead is the memory of a read-only batch that has used a reservation.
type largeRead struct {
	attempt command.Attempt
	peers   host.PeerReservations
}

func (b *Request) unwound() bool { return b.large != nil && b.large.attempt.Unwound() }

// keepReservation moves the reader's reservation to a batch, which releases it once the answer is delivered.
func (rd *reader) keepReservation(b *Request) {
	large, done := &largeRead{attempt: rd.call.Budget.Own}, b.Done
	rd.reservation = new(reserve.Reservation).Init(rd.host.Keyspace.Reservations())
	b.large, b.Done = large, func(err error) {
		b.large, b.Done = nil, done
		done(err)
		large.attempt.Reservation.Release()
		rd.host.ReleasePeers(&large.peers)
	}
}

// retryRead acquires the memory that a read-only batch needs, and runs the batch again.
func (r *Replica) retryRead(b *Request) {
	b.SetAnswer(nil)
	started := r.host.Go(func() {
		var origin []cluster.NodeID
		if b.From != "" {
			origin = append(origin, b.From)
		}
		r.host.Acquire(&b.large.attempt, &b.large.peers, origin, 0)
		r.read(b)
	})
	if !started {
		b.Done(host.ErrNotLogged)
	}
}

// answerQuickly tries to answer a single call with its command's Quick function. If it fails, the call is speculated.
func (r *Replica) answerQuickly(b *Request) bool {
	if b.Count != 1 || !r.Leads() || b.Has(wire.FlagNoLease) {
		return false
	}
	d := pack.Reader{Rest: b.Body}
	rd := r.shared.readers.Get().(*reader)
	defer r.shared.readers.Put(rd)
	rd.args = wire.ReadArgs(&d, rd.args)
	cmd, err := r.host.Table.Resolve(rd.args)
	if err != nil || cmd.Quick == nil {
		return false
	}
	gate, admitted := r.AdmitCall(cmd, rd.args)
	if !admitted || !r.host.Cluster.Readable(r.p) {
		return false
	}
	rd.prepare(r.Clock, b)
	c := &rd.call
	c.Cmd, c.Args, c.Rand = cmd, rd.args, command.NewRand(r.host.NewSeed())
	c.DB.BeginRead()
	c.DB.BeginExpiryWatch(r.Clock.Committed())
	c.MayBeRetry = b.Seq != 0
	done := r.host.Engine.Quick(c)
	done = !c.DB.EndExpiryWatch() && done && r.gate.Load() == gate && r.host.Cluster.LeaseHolds(r.p)
	c.DB.EndLookups(done)
	if !done {
		rd.out.Reset(nil)
		return false
	}
	b.Answer = fsm.Flatten(&rd.out, b.Answer[:0])
	c.ForgetArgs()
	return true
}
