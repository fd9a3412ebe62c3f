package shard

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Speculative execution. A run builds on the entries in flight (speculation.go, earlyapply.go). The gate is
// shut, the batches are run on our keyspace, and what they change is kept; that is the entry. Until it
// is committed nobody sees the keys that they have changed, and nobody has an answer.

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

// Run is one speculative execution, whose effects become one entry. Its methods need applyMu, which is held
// during Turn.Hold and RunBody, and between Enter and Leave.
type Run struct {
	pt       *partition
	s        *speculation
	entry    wire.Entry
	header   []byte // precedes the answers in a prepare or decide entry
	effects  []byte
	hidden   int // bytes of effects whose keys are marked as uncommitted
	answered []*batch

	grouped   bool // Take has added turns
	aborted   bool // it must be rolled back
	sawExpiry bool // it may depend on an uncommitted expiry
}

// execute runs the requests of a proposal, and encodes its entry if they have changed anything. It returns the
// requests that do not wait for that entry. It must be called with applyMu held.
func (pt *partition) execute(pr *proposal) (done []*batch, err error) {
	if !pt.log.host.Cluster.Readable(pt.p) {
		if pr.speculation == nil {
			return pr.batches, host.ErrNotLogged
		}
		return pt.endUnchanged(pr.speculation, pr.batches, host.ErrNotLogged)
	}
	s := pt.beginRun(pr)
	run := &Run{pt: pt, s: s, entry: pt.head(wire.KindEffects, 0)}
	defer func() { run.effects, run.answered = nil, nil }() // a transaction keeps the run until it has its outcome
	pt.latestRunTime.Store(run.entry.Now)
	pt.begin(&run.entry)
	if pt.servedBlocked = nil; s.alone {
		pt.unprepared.Store(true)
		defer pt.unprepared.Store(false)
		pr.batches[0].exclusive.Hold(run)
	} else {
		for _, b := range pr.batches {
			run.runRequest(b)
			pt.since.Store(0)
		}
	}
	pt.since.Store(0)
	done, pt.servedBlocked = append(run.answered, pt.servedBlocked...), nil
	return run.end(pr, done)
}

// end decides what the run logs. Its results are those of execute.
func (run *Run) end(pr *proposal, done []*batch) ([]*batch, error) {
	pt, s := run.pt, run.s
	if s.savepoint == nil { // it was rolled back during Yield
		return done, host.ErrNotLogged
	}
	if run.aborted || s.readOnly && (len(run.effects) > 0 || run.header != nil || run.sawExpiry) {
		run.aborted, run.entry.Kind, run.header = true, wire.KindEffects, nil
	}
	switch {
	case len(run.effects) > 0 || run.header != nil:
	case run.sawExpiry && !run.aborted: // an empty entry commits the run's time
		pr.unchanged, done = done, nil
	default:
		if s.readOnly { // it may have deleted expired keys that are still alive at the time of the unapplied entries
			s.savepoint.RollBack()
		}
		if run.aborted {
			return pt.endUnchanged(s, done, host.ErrNotLogged)
		}
		return pt.endUnchanged(s, done, nil)
	}
	pr.batches, pr.mustRollBack = done, run.aborted
	run.hideEffects()
	pt.log.host.CollectBeforeApply(run.effects)
	run.encode(pr)
	logged := pt.ownEntry(pr.entry)
	answers := answersOf(&logged)
	eachAnswer(&answers, func(origin, seq uint64, answer []byte) {
		s.replies.keep(batchID{origin, seq}, answer, answerLimit(seq, &logged))
	})
	pt.addEntry(pr, true)
	return nil, nil
}

// runRequest runs one request, unless it is the retry of one that has run.
func (run *Run) runRequest(b *batch) {
	switch b.repeated = run.pt.answerKnown(run.s, b) || run.pt.answerDuplicate(b, run.answered); {
	case b.repeated:
	case b.exclusive != nil:
		run.runTurn(b.exclusive)
	case !run.runPlain(b):
		return
	}
	run.answered = append(run.answered, b)
}

// runPlain runs a request other than a turn. It returns false if the request has blocked.
func (run *Run) runPlain(b *batch) (answered bool) {
	pt := run.pt
	run.beginExpiryWatch(pt.db)
	defer run.endExpiryWatch(pt.db)
	pt.db.LockAll()
	defer pt.db.Unlock()
	switch {
	case b.again != nil:
		pt.runAgain(&run.entry, b.again, &run.effects)
	case b.evict != nil:
		pt.runEvict(b.evict, &run.effects)
	default:
		return pt.runBatchHere(&run.entry, b, &run.effects)
	}
	return true
}

// Speculate calls the body of t, and adds its effects to the run.
func (run *Run) Speculate(t *engine.Batch) { run.pt.log.host.Engine.SpeculateBatch(t, &run.effects) }

// hideEffects marks the keys of the new effects as uncommitted.
func (run *Run) hideEffects() {
	h, keys, effects := run.pt.log.host, &run.pt.changed, run.effects[run.hidden:]
	defer keys.reset()
	if run.s.alone { // an older coordinator publishes before it commits
		keys.all = run.aborted || !h.Supports(meta.FeatureRelease6)
	} else {
		keys.all = len(effects) > wire.MaxEntry
	}
	keys.addEffects(h.Table, effects)
	run.hidden = len(run.effects)
	run.s.hide(*keys)
}

// encode puts pr in flight, and builds its entry from the answers and the effects.
func (run *Run) encode(pr *proposal) {
	pt, e, effects := run.pt, &run.entry, run.effects
	pt.mu.Lock()
	if pt.launch(pr); e.Kind == wire.KindPrepare {
		pr.ends = onPrepareEnded
		pt.state.fire(onPrepareProposed)
	}
	pt.mu.Unlock()
	e.ProposalID = pr.proposalID
	size, large := len(run.header)+128, len(effects) >= host.LargeWrite
	if !large {
		size += len(effects)
	}
	b := append(e.AppendHead(make([]byte, 0, size)), run.header...)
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
	if large && cap(effects)-len(effects) >= len(b) {
		pr.entry = slices.Insert(effects, 0, b...) // in place
		return
	}
	pr.entry = pack.AppendLong(b, effects)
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
