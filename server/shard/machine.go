package shard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// lockedFor is how many commands are applied under one hold of a partition's only stripe.
const lockedFor = 64

// Apply runs a committed entry. It waits for nothing.
func (l *Log) Apply(p int, index, term uint64, raw []byte) {
	pt := l.parts[p]
	pt.lastIndex.Store(index)
	if err := l.host.AdoptSeed(); err != nil {
		pt.breakDown(err)
		return
	}
	e, err := wire.ReadEntry(raw)
	if err != nil {
		panic(fmt.Errorf("cannot apply a write to partition %d (log index %d): %w", p, index, err)) // of a version that this program must not join
	}
	e.Index, e.Term = index, term
	if e.Kind != wire.KindTick {
		l.host.Activity.Note()
	}
	if e.Proposer == l.host.Origin() && e.Kind != wire.KindRetime {
		pt.duty.extend(e.Now)
	}
	l.host.CollectBeforeApply(raw)
	pr, err := pt.commit(&e)
	if err != nil {
		pt.breakDown(fmt.Errorf("%w; %w", errOvertaken, err))
		return
	}
	l.host.Keyspace.Reservations().Wake()
	if pr != nil {
		pt.applied(pr)
		pt.revealAfter(pr)
		for _, b := range pr.batches {
			b.done(b, pr.void)
		}
		pt.answerUnchanged(pr.unchanged)
		l.groupCommit.leave(pr.round)
	}
	leads := pt.Leads()
	if leads {
		pt.memory.NoteSize()
		pt.advance()
	}
	if leads || pr != nil {
		l.groupCommit.start()
	}
}

// commit makes an entry part of the state, and returns the proposal that it is, if it is
// one of ours. An error: the state has already what was never committed.
func (pt *partition) commit(e *wire.Entry) (pr *proposal, err error) {
	done := pt.commitRun(e)
	if !done {
		pt.applyMu.Lock()
		defer pt.applyMu.Unlock()
		done = pt.commitRun(e) // a run may have applied the entry early in the meantime
	}
	if done {
		pt.latestEntryTime.Store(max(pt.latestEntryTime.Load(), e.Now))
		pt.admitWaiting()
		return pt.proposalOf(e), nil
	}
	if x, committed := pt.finishes(e); x != nil {
		if err := pt.finish(x, committed); err != nil {
			return nil, err
		}
		pt.latestEntryTime.Store(max(pt.latestEntryTime.Load(), e.Now))
		pr = pt.proposalOf(e)
		pt.openGate(ranAhead | undecided)
		return pr, nil
	}
	ahead, void := pt.speculated.Load(), isVoid(e)
	if ahead != nil && (void || !pt.isLastRun(ahead, e)) {
		if err := pt.rollBackTo(ahead); err != nil {
			return nil, err
		}
		defer pt.openGate(ranAhead)
		ahead = nil
	}
	pr = pt.proposalOf(e)
	switch {
	case void:
		if pr != nil {
			pr.void = host.ErrNotLogged
		}
	case ahead == nil:
		if pr != nil && pr.effects { // it was rolled back, and our readers are not to see half of it
			pt.mu.Lock()
			pt.shutGate(ranAhead)
			pt.mu.Unlock()
			defer pt.openGate(ranAhead)
		}
		pt.apply(e, pr)
	default:
		pt.rememberCommitted(ahead)
		pt.adopt(e, pr, ahead)          // the marks come before the gate opens
		if e.Kind != wire.KindPrepare { // else it is ahead until the transaction is finished
			pt.releaseEvents(allRuns)
			pt.dropSpeculation(ahead)
			defer pt.openGate(ranAhead)
		} else {
			pt.log.speculations.CommitRun(pt.p) // all readers of its keys now wait for the outcome
		}
	}
	pt.latestEntryTime.Store(max(pt.latestEntryTime.Load(), e.Now))
	return pr, nil
}

var errOvertaken = errors.New("the partition's leader changed")

// apply runs what an entry says. pr, if it is ours, gets the answers.
func (pt *partition) apply(e *wire.Entry, pr *proposal) {
	defer pt.releaseEntry()
	d := pack.Reader{Rest: e.Body}
	switch e.Kind {
	case wire.KindBatches:
		if pr != nil && pr.abandoned != nil {
			pr = nil // nobody waits for the answers
		}
		pt.call.DB.MuteLookups(pr == nil) // only the proposer counts hits and misses
		defer pt.call.DB.MuteLookups(false)
		pt.unread = pr == nil
		defer func() { pt.unread, pt.call.Budget.Unread = false, false }()
		pt.eachBatch(e, func(i int, b *batch) {
			if pr != nil {
				b.client = pr.batches[i].client
			}
			pt.replay(e, b)
			switch {
			case pr == nil:
			case len(b.answer) > max(maxKept, maxPopAnswer): // neither pt.answer nor the reply cache holds it
				pr.batches[i].answer = b.answer
			default:
				pr.batches[i].answer = append(pr.batches[i].answer[:0], b.answer...)
			}
		})
	case wire.KindEffects:
		pt.begin(e)
		pt.remember(e, &d)
		pt.redo(e, &d)
	case wire.KindDecide:
		pt.begin(e)
		pt.noteDecided(e, &d)
		pt.remember(e, &d)
		pt.redo(e, &d)
	case wire.KindMirrors:
		pt.applyMirrors(&d)
	case wire.KindPrepare:
		pt.keepPrepared(e, pr)
	case wire.KindRetime:
		pt.retime(e, &d)
	case wire.KindDigest:
		pt.checkpoint(e, &d)
	}
	if d.Bad {
		panic(fmt.Errorf("internal error: partition %d: %w", pt.p, wire.ErrMalformed))
	}
}

// eachBatch begins a wire.KindBatches entry and visits its batches. visit must run or skip each of them.
func (pt *partition) eachBatch(e *wire.Entry, visit func(i int, b *batch)) {
	d, b := pack.Reader{Rest: e.Body}, &pt.decoded
	pt.begin(e)
	pt.prefetch.begin(d)
	for i := 0; d.More(); i++ {
		if b.Decode(&d); d.Bad {
			panic(fmt.Errorf("internal error: partition %d: %w", pt.p, wire.ErrMalformed))
		}
		visit(i, b)
		b.Body, b.answer, b.client = nil, nil, 0
	}
}

func (pt *partition) skipBatch(e *wire.Entry, b *batch) {
	pt.prefetch.skip(b.Count)
	e.Seed += host.SeedStep * uint64(b.Count)
}

// begin prepares the call for an entry.
func (pt *partition) begin(e *wire.Entry) {
	pt.beginLeaseEpoch(e.Epoch)
	c := &pt.call
	pt.setEntryVersion(e.Version)
	c.Now, c.Settings = e.Now, pt.settings(e.Limits)
	c.Rand = command.NewRand(e.Seed)
	c.Origin, c.Node = 0, 0
}

// replay runs a batch, unless it was run before. Its answer is good until the next.
func (pt *partition) replay(e *wire.Entry, b *batch) {
	var w *originReplies
	if b.Seq != 0 {
		w = pt.replies.of(b.Origin, e.Now)
		switch known, answer := w.look(b.Seq); known {
		case alreadyApplied:
			pt.skipBatch(e, b)
			b.answer = answer
			return
		case unknown:
			pt.skipBatch(e, b)
			b.answer = wire.Refuse(b.Count, host.ErrUnknownOutcome)
			return
		}
	}
	pt.call.Changes, pt.call.Budget.Cut = 0, false
	if b.answer = pt.runBatch(e, b, pt.answer[:0]); pt.call.Budget.Cut {
		b.answer = make([]byte, maxPopAnswer+1) // too long for the reply cache, like the complete answer
	}
	if b.Has(wire.FlagBlocks) && pt.call.Changes == 0 { // a pop that a leader up to 0.4.0 logged in vain, and runs again
		b.answer = nil
		return
	}
	if w != nil {
		w.keep(b.Seq, b.answer, answerLimit(b.Seq, e))
	}
	if pt.answer = b.answer; cap(pt.answer) > maxKept {
		pt.answer = nil
	}
}

// runBatch runs the commands of a batch and appends their replies. Where the partition is
// one stripe it is held for many commands; of several each command takes those of its keys,
// so that reads of others need not wait.
func (pt *partition) runBatch(e *wire.Entry, b *batch, answer []byte) []byte {
	if b.isAtomic() {
		return pt.replayAtomic(e, b, answer)
	}
	c := &pt.call
	pt.setClient(b)
	d := pack.Reader{Rest: b.Body}
	held, whole := 0, !pt.log.host.Keyspace.MultiStripe()
	for d.More() {
		pt.args = wire.ReadArgs(&d, pt.args)
		if pt.prefetch.left == 0 {
			if held > 0 {
				c.DB.Unlock()
				held = 0
			}
			pt.fetchKeys()
		}
		pt.prefetch.left--
		if whole && held == 0 {
			c.DB.LockAll()
		}
		c.Rand = command.NewRand(e.Seed)
		e.Seed += host.SeedStep
		answer = pt.runCommand(e, c, b, answer)
		if !whole {
			continue
		}
		if held++; held == lockedFor || c.DB.CompressionPending() {
			c.DB.Unlock()
			held = 0
		}
	}
	if held > 0 {
		c.DB.Unlock()
	}
	return answer
}

// setClient makes the call run for the client of a batch.
func (pt *partition) setClient(b *batch) {
	c := &pt.call
	c.DB.Select(b.DB)
	c.NoTouch = b.Has(wire.FlagNoTouch)
	c.Origin, c.Node = b.client, b.Origin
	c.Budget = pt.log.host.NewBudget(0)
	c.Budget.Unread = pt.unread
	pt.out.SetProto(protoOf(b))
}

func protoOf(b *batch) int {
	if b.Has(wire.FlagRESP3) {
		return 3
	}
	return 2
}

// runCommand runs the command in pt.args and appends its reply.
func (pt *partition) runCommand(e *wire.Entry, c *engine.Call, b *batch, answer []byte) []byte {
	cmd, err := pt.resolve(b)
	if err != nil {
		pt.out.Error(err)
	} else {
		c.Cmd, c.Args = cmd, pt.args
		forkRand(&c.Call)
		several := pt.log.host.Keyspace.MultiStripe()
		if several {
			pt.log.host.Engine.LockAndReplay(c)
		} else {
			pt.log.host.Engine.Replay(c)
		}
		pt.expectMark(cmd, pt.args)
		pt.markCall(e, c, !several)
	}
	return pt.flatten(&pt.out, answer)
}

// resolve finds the command in pt.args, unless it is to be refused.
func (pt *partition) resolve(b *batch) (*command.Command, error) {
	if err := refusalError(pt.args); err != nil {
		return nil, err
	}
	cmd, err := pt.log.host.Table.Resolve(pt.args)
	switch {
	case err != nil:
		return nil, err
	case cmd.Run == nil:
		return nil, protocol.UnknownCommand(pt.args)
	case b.Has(wire.FlagNoMemory) && cmd.Is(command.DenyOOM):
		return nil, protocol.ErrOOM
	}
	return cmd, nil
}

// answerMargin is the spare capacity of a long answer. It lets the answer become a message without a copy.
const answerMargin = 64 << 10

// flatten moves what a writer holds behind an answer, as one reply.
func (pt *partition) flatten(out *protocol.Writer, answer []byte) []byte {
	b, whole := out.Bytes()
	if whole && len(b) > max(wire.MaxEntry, len(answer)) { // take over the buffer
		out.Reset(nil)
		return slices.Insert(b, 0, binary.AppendUvarint(answer, uint64(len(b)))...)
	}
	if whole {
		answer = pack.AppendBytes(answer, b)
		out.Reset(b)
		out.Shrink(wire.MaxEntry)
		return answer
	}
	if n := out.Len(); n > wire.MaxEntry {
		answer = slices.Grow(answer, n+answerMargin)
	}
	answer = out.AppendTo(binary.AppendUvarint(answer, uint64(out.Len())))
	out.Shrink(wire.MaxEntry)
	return answer
}

// adopt takes note of effects that the keyspace has already.
func (pt *partition) adopt(e *wire.Entry, pr *proposal, s *speculation) {
	d := pack.Reader{Rest: e.Body}
	switch e.Kind {
	case wire.KindBatches:
		pt.rememberRun(s.runs[0])
	case wire.KindEffects:
		pt.remember(e, &d)
		pt.markEffects(e, d)
	case wire.KindDecide:
		pt.noteDecided(e, &d)
		pt.remember(e, &d)
		pt.markEffects(e, d)
	case wire.KindPrepare:
		pt.keepPrepared(e, pr)
	}
}

// remember keeps the answers that effects come with.
func (pt *partition) remember(e *wire.Entry, d *pack.Reader) {
	eachAnswer(d, func(origin, seq uint64, answer []byte) {
		if seq != 0 {
			pt.replies.of(origin, e.Now).keep(seq, answer, answerLimit(seq, e))
		}
	})
}

// eachAnswer reads the answers that stand before effects.
func eachAnswer(d *pack.Reader, visit func(origin, seq uint64, answer []byte)) {
	for range d.Uvarint() {
		origin, seq, answer := d.U64(), d.Uvarint(), d.Bytes()
		if d.Bad {
			return
		}
		visit(origin, seq, answer)
	}
}

// redo replays effects, and marks their keys.
func (pt *partition) redo(e *wire.Entry, d *pack.Reader) {
	effects := *d
	pt.follower.redoing.Add(1)
	defer pt.follower.redoing.Add(1)
	if pt.replayEffects(e, d); !d.Bad {
		pt.markEffects(e, effects)
	}
}

// replayEffects runs the commands of effects.
func (pt *partition) replayEffects(e *wire.Entry, d *pack.Reader) {
	c := &pt.call
	c.DB.MuteLookups(true) // the leader counted them when it ran the commands
	defer c.DB.MuteLookups(false)
	if pt.Observers.hold() {
		defer pt.Observers.release(true)
	}
	var was protocol.Entry
	held := 0 // effects since the stripes were locked
	for d.More() {
		raw := d.Bytes()
		if d.Bad {
			break
		}
		if err := was.Decode(raw); err != nil {
			panic(fmt.Errorf("internal error: partition %d: %w", pt.p, err))
		}
		c.DB.Select(int(was.DB))
		c.DB.SetVersion(was.Version)
		if held == 0 {
			c.DB.LockAll()
		}
		for _, args := range was.Commands {
			if was.Now == 0 { // chosen by the leader's policy
				c.DB.Begin(e.Now, true)
				c.DB.Evicted(args[1])
				continue
			}
			cmd, err := pt.log.host.Table.Resolve(args)
			if err != nil || cmd.Run == nil {
				continue
			}
			c.Cmd, c.Args, c.Now, c.Rand = cmd, args, was.Now, command.NewRand(was.Seed)
			pt.expectMark(cmd, args)
			pt.log.host.Engine.Replay(c)
			pt.out.Truncate(0)
		}
		if held++; held == lockedFor || c.DB.CompressionPending() {
			c.DB.Unlock()
			held = 0
		}
	}
	if pt.out.Shrink(wire.MaxEntry); held > 0 {
		c.DB.Unlock()
	}
}

// Drop forgets a partition.
func (l *Log) Drop(p int) {
	pt := l.parts[p]
	pt.lead(0, false)
	pt.applyMu.Lock()
	defer pt.applyMu.Unlock()
	pt.follower.setIncomplete()
	pt.dropSpeculation(pt.speculated.Load())
	l.host.Keyspace.Clear(p)
	pt.reset()
	pt.follower.setComplete()
}

// reset makes the partition as new, after its keys were cleared.
func (pt *partition) reset() {
	pt.replies = replyCache{}
	pt.forgetTime()
	pt.lastIndex.Store(0)
	pt.compared = 0
	pt.forgetTx()
	pt.recordTx(everyKey) // a snapshot may follow, which can contain any transaction
	pt.forgetMarks()
	pt.mu.Lock()
	defer pt.mu.Unlock()
	pt.state.fire(onReplaced)
	if pt.state.get().hidden != 0 {
		pt.state.setHidden(0)
		pt.gate.Add(1)
	}
}

// Lead tells that leadership was gained or lost.
func (l *Log) Lead(p int, term uint64, leads bool) {
	pt := l.parts[p]
	if s := pt.speculated.Load(); leads && s != nil {
		pt.rollBack(s, errAgain)
	}
	pt.lead(term, leads)
	if leads && l.host.Up() {
		l.retries.hurry()
	}
}
