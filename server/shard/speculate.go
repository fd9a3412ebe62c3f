package shard

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/transfer"
)

// Speculative execution. A run builds on the entries in flight (speculation.go, earlyapply.go). The gate is
// shut, the batches are run on our keyspace, and what they change is kept; that is the entry. Until it
// is committed nobody sees the keys that they have changed, and nobody has an answer.

// exclusiveRun is one attempt of a transaction or script in a partition's queue.
type exclusiveRun struct {
	batch *engine.Batch
	ran   bool
	void  bool // its guards are broken: it was run before, or never is

	fullPrefix string         // the prefix whose quota has refused it
	renewed    []engine.Guard // the guards for the next attempt; nil if they are unchanged

	grouped bool // it was run with others: one that fails may not be the one to blame
	single  bool // it is not to be
	eager   bool // of a cross-partition transaction; see twophase_unlock.go

	messages  *heldMessages // nil unless it has published
	transfers *transfer.Set // shared by the attempts of a transaction; see twophase_transfer.go

	open        *proposal    // it is run for; of a transaction over several partitions alone
	entry       *wire.Entry  // the entry that open will log
	coordinator *coordinator // of a transaction over several partitions, whose home this is; nil: it is no such
	participant *participant // of one that has another home
}

// alone tells whether nothing else may be in a batch's proposal: it counts only if other
// partitions agree.
func (b *batch) alone() bool {
	return b.exclusive != nil && (b.exclusive.coordinator != nil || b.exclusive.participant != nil)
}

// blockedCall is a blocking call: waiting here, or on its way to another node.
type blockedCall struct {
	batch  *batch // belongs to whoever ends the wait
	id     blockedID
	waiter *engine.Waiter
	part   *partition
	alarm  *time.Timer  // nil: it waits for ever
	shift  atomic.Int64 // ms by which retime entries have moved its timeout
}

// speculate runs a proposal's batches here, and proposes what they changed. It unlocks applyMu,
// which take has locked.
func (pt *partition) speculate(pr *proposal) {
	defer pt.wakeIfDeposed()
	done, err := pt.execute(pr)
	pt.releaseEntry()
	pt.applyMu.Unlock() // an entry that comes now finds that we are ahead
	if pr.entry == nil {
		pt.log.groupCommit.withdraw(pr.round)
	}
	switch {
	case err != nil:
		for _, b := range done {
			b.done(b, err)
		}
	case pr.entry == nil && pr.before != nil:
		pt.confirmUndecided(pr.before, done, func() { pt.answerUnchanged(done) })
	case pr.entry == nil:
		pt.answerUnchanged(done)
	case pr.mustRollBack || !pt.mayPropose(pr.speculation):
		pt.fail(pr, cluster.ErrNotLeader) // as if it had not been logged: it is rolled back
	default:
		pt.propose(pr, nil)
	}
	pt.admitWaiting()
}

// mayPropose tells whether the entry of a run still follows from what is logged. If it was rolled back already, we
// may lead again, and it is of an older state.
func (pt *partition) mayPropose(s *speculation) bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return !s.failed && !s.ended
}

// execute runs a proposal's batches, and makes its entry of what they changed, if they did. It
// returns those that have their answers. It must be called with applyMu held.
func (pt *partition) execute(pr *proposal) (done []*batch, err error) {
	if !pt.log.host.Cluster.Readable(pt.p) {
		if pr.speculation == nil {
			return pr.batches, host.ErrNotLogged
		}
		return pt.endUnchanged(pr.speculation, pr.batches, host.ErrNotLogged)
	}
	s := pt.beginRun(pr)
	e := pt.head(wire.KindEffects, 0)
	pt.latestRunTime.Store(e.Now)
	var kept []byte
	var co *coordinator
	s.effects, s.hidden = &kept, 0
	defer func() { s.effects = nil }()
	if s.alone {
		pt.unprepared.Store(true)
		defer pt.unprepared.Store(false)
		first := pr.batches[0].exclusive
		first.open, first.entry = pr, &e
		if co = first.coordinator; co != nil {
			co.lead(pr.batches)
		}
	}
	pt.servedBlocked, pt.mustRollBack = nil, false
	done = append(pt.runBatches(pr, co, &e, &kept), pt.servedBlocked...)
	pt.servedBlocked = nil
	if co != nil {
		co.prepareGroup(pt)
	}
	if s.savepoint == nil { // rolled back while it waited for others
		return done, host.ErrNotLogged
	}
	mustLog := len(kept) > 0 || s.alone && pr.batches[0].staysLocked()
	if pr.readOnly && (mustLog || pr.sawExpiry || co != nil && len(co.prepared) > 0) {
		pt.mustRollBack = true
	}
	var part []byte
	if s.alone { // else the first batch may be answered by now, and another's
		part = pt.partOfTx(&e, pr.batches[0], mustLog)
	}
	switch {
	case len(kept) > 0 || e.Kind != wire.KindEffects:
	case pr.sawExpiry && !pt.mustRollBack: // an empty entry commits the run's time
		pr.unchanged, done = done, nil
	default:
		if pr.readOnly { // it may have deleted expired keys that are still alive at the time of the unapplied entries
			s.savepoint.RollBack()
		}
		if pt.mustRollBack {
			err = host.ErrNotLogged
		}
		return pt.endUnchanged(s, done, err)
	}
	pr.batches, pr.mustRollBack = done, pt.mustRollBack
	pt.hideEffects(s)
	pt.log.host.CollectBeforeApply(kept)
	pt.encode(pr, &e, part, kept)
	logged := pt.ownEntry(pr.entry)
	answers := answersOf(&logged)
	eachAnswer(&answers, func(origin, seq uint64, answer []byte) {
		s.replies.keep(batchID{origin, seq}, answer, answerLimit(seq, &e))
	})
	pt.addEntry(pr, true)
	return nil, nil
}

// beginRun returns the speculation that a proposal's run is part of; it begins one if there is none. It must be called
// with applyMu held.
func (pt *partition) beginRun(pr *proposal) *speculation {
	s := pr.speculation
	if s == nil {
		pt.mu.Lock()
		pt.shutGate(ranAhead)
		pt.mu.Unlock()
		pt.events.begin()
		pt.log.speculations.BeginSpeculation(pt.p)
		s = &speculation{savepoint: pt.log.host.Keyspace.Savepoint(pt.p), replies: uncommittedReplies{}, readOnly: pr.readOnly, open: true, running: true}
		pr.speculation = s
		pt.Observers.hold()
	}
	pt.rememberCommitted(s)
	if !pr.readOnly {
		pt.applyEarly(s)
	}
	pr.alone = pr.batches[0].alone()
	size := pt.log.host.Keyspace.PartitionSize(pt.p)
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s.alone, s.sizeBefore = pr.alone, size
	s.countEvictions(pr.batches)
	return s
}

// yield has an open run of a transaction over several partitions wait for other nodes. Whoever needs what is committed
// here rolls it back meanwhile, and need not wait: then it returns false, and the run has no part in the
// keyspace any more.
func (x *exclusiveRun) yield(wait func()) (open bool) {
	pr := x.open
	if pr == nil { // it has not had its turn yet, and waits for one before that
		wait()
		return true
	}
	pt, s := pr.part, pr.speculation
	if s.savepoint == nil {
		return false
	}
	pt.speculated.Store(s)
	pt.pause(s)
	pt.applyMu.Unlock()
	wait()
	pt.applyMu.Lock()
	pt.resume(s)
	return s.savepoint != nil
}

// partOfTx makes an entry one of the transaction over several partitions that the batch is of, and returns what
// stands before its effects.
func (pt *partition) partOfTx(e *wire.Entry, b *batch, mustLog bool) (part []byte) {
	if pt.mustRollBack {
		return nil
	}
	if co := b.exclusive.coordinator; co != nil {
		if part = co.decision(); part != nil {
			e.Kind = wire.KindDecide
		}
		return part
	}
	if !mustLog {
		return nil
	}
	e.Kind = wire.KindPrepare
	return binary.AppendUvarint(b.exclusive.participant.id.Append(nil), pt.leadTerm())
}

// runBatches runs the batches of pr, to which its coordinator, if any, may add more. It returns those that have their answers.
func (pt *partition) runBatches(pr *proposal, co *coordinator, e *wire.Entry, kept *[]byte) (done []*batch) {
	pt.begin(e)
	pr.beginExpiryWatch(pt.call.DB)
	defer pr.endExpiryWatch(pt.call.DB)
	pt.call.DB.LockAll()
	defer pt.call.DB.Unlock()
	for i := 0; i < len(pr.batches) || co != nil && co.extendGroup(pr, len(*kept)); i++ {
		b := pr.batches[i]
		// Duplicates are not looked up in pr.batches, whose parked batches may have been recycled.
		if b.repeated = pt.answerKnown(pr.speculation, b) || pt.answerDuplicate(b, done); b.repeated {
			done = append(done, b)
			continue
		}
		if b.exclusive != nil {
			pr.beginExpiryWatch(b.exclusive.batch.DB)
			pt.runTransaction(pr.speculation, e, b, kept)
			pr.endExpiryWatch(b.exclusive.batch.DB)
			done = append(done, b)
			continue
		}
		if b.again != nil {
			pt.runAgain(e, b.again, kept)
			done = append(done, b)
			continue
		}
		if b.evict != nil {
			pt.runEvict(b.evict, kept)
			done = append(done, b)
			continue
		}
		if pt.runBatchHere(e, b, kept) {
			done = append(done, b)
		}
	}
	return done
}

// answerKnown answers a batch that has run before, in a committed entry or in the speculation.
func (pt *partition) answerKnown(s *speculation, b *batch) bool {
	if b.Seq == 0 {
		return false
	}
	switch known, answer := pt.lookUpReply(s, b); known {
	case alreadyApplied:
		b.answer = append(b.answer[:0], answer...)
		return true
	case unknown:
		b.answer = wire.Refuse(b.Count, host.ErrUnknownOutcome)
		return true
	}
	return false
}

func (pt *partition) lookUpReply(s *speculation, b *batch) (verdict, []byte) {
	if known, answer := s.replies.look(batchID{b.Origin, b.Seq}); known != fresh {
		return known, answer
	}
	return pt.replies.look(b.Origin, b.Seq)
}

// same tells whether another batch is a copy of this one.
func (b *batch) same(other *batch) bool {
	return b.Seq != 0 && other.Seq == b.Seq && other.Origin == b.Origin
}

// answerDuplicate answers a batch of which another copy was run just now: its sender had lost the
// answer of the first. A blocking call that still waits is waited for by the copy.
func (pt *partition) answerDuplicate(b *batch, before []*batch) bool {
	if b.Seq == 0 {
		return false
	}
	if b.Has(wire.FlagBlocks) {
		if i := slices.IndexFunc(pt.servedBlocked, b.same); i >= 0 {
			b.answer = append(b.answer[:0], pt.servedBlocked[i].result()...)
			return true
		}
		if x := pt.log.parkedAs(b); x != nil && x.waiter.Cancel() {
			pt.log.unpark(x)
			x.batch.done(x.batch, cluster.ErrUnknown)
			return false
		}
	}
	i := slices.IndexFunc(before, b.same)
	if i >= 0 {
		b.answer = append(b.answer[:0], before[i].result()...)
	}
	return i >= 0
}

// runTransaction runs a transaction on the caller's view of the keyspace.
func (pt *partition) runTransaction(s *speculation, e *wire.Entry, b *batch, kept *[]byte) {
	t := b.exclusive.batch
	pt.call.DB.Unlock()
	defer pt.call.DB.LockAll() // nobody else comes in between: the gate is shut
	t.Now = e.Now
	t.DB.RestrictTo(pt.p)
	defer t.DB.RestrictTo(-1)
	t.DB.SetVersion(e.Version)
	defer t.DB.SetVersion(0)
	t.LockPerCall, t.Savepoint = true, s.savepoint
	defer func() { t.LockPerCall, t.Savepoint = false, nil }()
	mark, size := t.Out.Mark(), len(*kept)
	b.exclusive.ran = true
	defer func() {
		if t.Broken { // it has no reply to be remembered, and a repetition finds the guards broken too
			b.Seq = 0
		}
	}()
	if b.exclusive.void {
		t.Broken = true
		return
	}
	if t.HasWrites && pt.log.host.Fenced() {
		pt.refuseFencedTransaction(b)
		return
	}
	pt.since.Store(clock.Steady())
	defer pt.since.Store(0)
	if prefix := b.exclusive.fullPrefix; prefix != "" {
		t.Err = protocol.PrefixFull(prefix)
	} else if b.Has(wire.FlagNoMemory) && t.OutOfMemory != nil {
		t.Err = t.OutOfMemory()
	}
	if b.Has(wire.FlagNoMemory) && t.Err != nil {
		b.answer = wire.Refuse(1, protocol.Error(t.Err.Error())) // for a retry whose first answer was lost
		return
	}
	t.MaxEffects, t.TooLong, t.OverBudget = int(pt.log.host.LargestWrite()), 0, nil
	co := b.exclusive.coordinator
	t.DB.BeginLookups()
	defer func() {
		restarts := co == nil && (pt.log.findsKeys(t) || t.Attempt.Unwound())
		t.DB.EndLookups(!restarts && !pt.mustRollBack)
		if restarts { // it is run again, with the partitions or the memory that it needs
			if !t.Broken {
				b.exclusive.renewed = pt.log.renewedGuards(t.Guards)
			}
			b.Seq = 0 // no answer of it is remembered
			pt.mustRollBack = pt.mustRollBack || len(*kept) > size
		}
	}()
	if co != nil {
		if co.batch = t; pt.mustRollBack || !co.begin(b) {
			pt.mustRollBack = true
			return
		}
	}
	if !t.Broken {
		pt.log.runBody(t, co, kept)
	}
	pt.holdMessages(b.exclusive)
	if co != nil {
		pt.mustRollBack = pt.mustRollBack || t.Err != nil || !co.end(b)
	}
	pt.mustRollBack = pt.mustRollBack || t.Cut || t.TooLong > 0
	pt.memory.NoteSize()
	b.answer = b.answer[:0]
	switch reply, whole := t.Out.Since(mark); {
	case t.Attempt.Deferred() > 0: // the other batches of the run may build such a reply too
		t.Out.Truncate(mark)
		t.Out.Shrink(maxKept)
	case !whole || t.Partial:
	case len(reply) > wire.MaxEntry: // only a retry reads the answer, and the reply cache would not keep this one
		b.answer = wire.Refuse(1, host.ErrUnknownOutcome)
	default:
		b.answer = pack.AppendBytes(b.answer, reply)
	}
}

// runBody runs the body of a transaction. If the run is already known to be discarded, its changes to the
// variables of function libraries are reverted. co may be nil.
func (l *Log) runBody(t *engine.Batch, co *coordinator, kept *[]byte) {
	changed := t.Attempt.Speculate(func() (discarded bool) {
		if l.host.Engine.SpeculateBatch(t, kept); co == nil {
			return t.TooLong > 0 || l.findsKeys(t)
		}
		return t.TooLong > 0 || co.failed() || co.transfers.Pending()
	})
	if changed && co != nil {
		co.closed = true // the failure of a later member of the group would repeat the changes
	}
}

// runBatchHere runs the commands of a batch; false: it waits.
func (pt *partition) runBatchHere(e *wire.Entry, b *batch, kept *[]byte) bool {
	if b.isAtomic() {
		pt.speculateAtomic(e, b, kept)
		return true
	}
	c := &pt.call
	pt.setClient(b)
	b.answer = b.answer[:0]
	d := pack.Reader{Rest: b.Body}
	for d.More() {
		pt.args = wire.ReadArgs(&d, pt.args)
		c.Rand = command.NewRand(e.Seed)
		e.Seed += host.SeedStep
		cmd, err := pt.resolve(b)
		if err != nil {
			pt.out.Error(err)
		} else {
			c.Cmd, c.Args = cmd, pt.args
			forkRand(&c.Call)
			pt.expectMark(cmd, pt.args)
			pt.log.host.Engine.Speculate(c, kept)
			if w, waits := c.Ticket.(*engine.Waiter); waits {
				c.Ticket = nil
				pt.out.Reset(nil)
				pt.park(b, w)
				return false
			}
		}
		b.answer = pt.flatten(&pt.out, b.answer)
	}
	pt.log.shareAnswer(b)
	return true
}

// park leaves a blocking call to its waiter.
func (pt *partition) park(b *batch, w *engine.Waiter) {
	x := &blockedCall{batch: b, id: blockedID{b.Origin, b.Seq}, waiter: w, part: pt}
	w.Attach(func() { // within a later speculate
		pt.log.unpark(x)
		if n := w.Out().Len(); n < wire.MaxEntry {
			b.answer = bufpool.Grow(b.answer[:0], binary.MaxVarintLen32+n)
		}
		b.answer = pt.flatten(w.Out(), b.answer[:0])
		pt.log.shareAnswer(b)
		pt.servedBlocked = append(pt.servedBlocked, b)
	})
	w.OnAgain(func(again int64) { pt.log.arm(x, again) })
	pt.log.parkedAt(x)
}

// answerUnchanged answers batches that have changed nothing, once it is sure that this node
// still leads.
func (pt *partition) answerUnchanged(done []*batch) {
	if len(done) == 0 {
		return
	}
	if !pt.log.host.Strict && pt.log.host.Cluster.LeaseHolds(pt.p) {
		for _, b := range done {
			b.done(b, nil)
		}
		return
	}
	pt.log.host.Barrier(pt.p, func(err error) {
		if err != nil {
			err = host.ErrNotLogged // nothing was changed: it may be tried again
		}
		for _, b := range done {
			b.done(b, err)
		}
	})
}

// encode makes the entry of a proposal of effects, with the answers that go with them.
func (pt *partition) encode(pr *proposal, e *wire.Entry, part, kept []byte) {
	pt.mu.Lock()
	if pt.launch(pr); e.Kind == wire.KindPrepare {
		pr.ends = onPrepareEnded
		pt.state.fire(onPrepareProposed)
	}
	pt.mu.Unlock()
	e.ProposalID = pr.proposalID
	size, large := len(part)+128, len(kept) >= host.LargeWrite
	if !large {
		size += len(kept)
	}
	b := append(e.AppendHead(make([]byte, 0, size)), part...)
	b = binary.AppendUvarint(b, uint64(len(pr.batches)))
	for _, d := range pr.batches {
		b = binary.LittleEndian.AppendUint64(b, d.Origin)
		seq, answer := d.Seq, d.answer[:min(len(d.answer), answerLimit(d.Seq, e)+1)] // a longer one is not kept
		if d.repeated {
			seq, answer = 0, nil
		} else if len(answer) > answerLimit(seq, e) && isLost(seq, nil, 0) {
			answer = nil
		}
		b = pack.AppendBytes(binary.AppendUvarint(b, seq), answer)
	}
	if large && cap(kept)-len(kept) >= len(b) {
		pr.entry = slices.Insert(kept, 0, b...) // in place
		return
	}
	pr.entry = pack.AppendLong(b, kept)
}

// wakeAll has those who wait here go elsewhere: leadership has moved.
func (pt *partition) wakeAll() {
	for _, x := range pt.log.parkedIn(pt) {
		pt.log.goElsewhere(x)
	}
}

// wakeIfDeposed follows each speculate: a call that has begun to wait in it is unknown to the
// wakeAll of a leadership that ended meanwhile.
func (pt *partition) wakeIfDeposed() {
	if !pt.Leads() {
		pt.wakeAll()
	}
}
