package replica

import (
	"fmt"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Apply applies a committed entry, and completes its requests if this node proposed it.
func (r *Replica) Apply(index, term uint64, raw []byte) {
	r.lastIndex.Store(index)
	if err := r.host.AdoptSeed(); err != nil {
		r.diverge(err)
		return
	}
	e, err := wire.ReadEntry(raw)
	if err != nil {
		panic(fmt.Errorf("cannot apply a write to partition %d (log index %d): %w", r.p, index, err)) // this binary is too old for the cluster
	}
	e.Index, e.Term = index, term
	if e.Kind != wire.KindTick {
		r.host.Activity.Note()
	}
	if e.Proposer == r.host.Origin() && e.Kind != wire.KindRetime {
		r.duty.extend(e.Now)
	}
	r.host.CollectBeforeApply(raw)
	pr, err := r.commit(&e)
	if err != nil {
		r.diverge(fmt.Errorf("the partition's leader changed; %w", err))
		return
	}
	r.settleChanges()
	r.host.Keyspace.Reservations().Wake()
	if pr != nil {
		r.applied(pr)
		r.revealAfter(pr)
		completeAll(pr.requests, pr.void)
		r.answerUnchanged(pr.unchanged)
		r.shared.rounds.Leave(pr.round)
	}
	leads := r.Leads()
	if leads {
		r.admission.account.NoteSize()
		r.advance()
	} else if pr != nil && e.Kind != wire.KindTick {
		r.doubtEvents()
	}
	if leads || pr != nil {
		r.shared.rounds.Start()
	}
}

// settleChanges dates the partition's changes for the reads of several partitions, unless some are uncommitted. It may
// keep the queue from advancing, so a leader must call advance afterwards.
func (r *Replica) settleChanges() {
	if r.host.Layout().Beside(r.p).Single() || !r.applyMu.TryLock() {
		return
	}
	defer r.applyMu.Unlock()
	if r.speculated.Load() == nil {
		r.host.Engine.SettleChanges(r.p, r.host.Cluster.Now())
	}
}

// commit makes an entry part of the state, and returns its proposal or nil. An error means that a rollback has failed.
func (r *Replica) commit(e *wire.Entry) (pr *proposal, err error) {
	done := r.commitRun(e)
	if !done {
		r.applyMu.Lock()
		defer r.applyMu.Unlock()
		done = r.commitRun(e) // a run may have applied the entry early in the meantime
	}
	if done {
		r.noteCommitted(e)
		r.admitWaiting()
		return r.proposalOf(e), nil
	}
	if x, committed := r.finishes(e); x != nil {
		if err := r.finish(x, committed); err != nil {
			return nil, err
		}
		r.noteCommitted(e)
		pr = r.proposalOf(e)
		r.openGate(speculating | undecided)
		return pr, nil
	}
	ahead, void := r.speculated.Load(), e.IsVoid()
	if ahead != nil && (void || !r.isLastRun(ahead, e)) {
		if err := r.rollBackTo(ahead); err != nil {
			return nil, err
		}
		defer r.openGate(speculating)
		ahead = nil
	}
	pr = r.proposalOf(e)
	switch {
	case void:
		if pr != nil {
			pr.void = host.ErrNotLogged
		}
	case ahead == nil:
		if pr != nil && pr.effects { // it was rolled back, and readers must not see it partly applied
			r.mu.Lock()
			r.shutGate(speculating)
			r.mu.Unlock()
			defer r.openGate(speculating)
		}
		r.apply(e, pr)
	default:
		r.rememberCommitted(ahead)
		r.adopt(e, pr, ahead)           // the marks come before the gate opens
		if e.Kind != wire.KindPrepare { // a prepared run stays uncommitted until its finish entry
			r.releaseEvents(allRuns)
			r.dropSpeculation(ahead)
			defer r.openGate(speculating)
		} else {
			r.shared.Speculations.CommitRun(r.p) // all readers of its keys now wait for the outcome
		}
	}
	r.noteCommitted(e)
	return pr, nil
}

// noteCommitted advances the time and the position past an entry, before its readers and writers are released.
func (r *Replica) noteCommitted(e *wire.Entry) {
	r.Clock.latestEntryTime.Store(max(r.Clock.Committed(), e.Now))
	r.host.Engine.Applied(r.p, e.Index)
}

// apply executes an entry. If pr is not nil, its requests receive the answers.
func (r *Replica) apply(e *wire.Entry, pr *proposal) {
	defer r.exec.releaseEntry()
	d := pack.Reader{Rest: e.Body}
	switch e.Kind {
	case wire.KindBatches:
		if pr != nil && pr.abandoned != nil {
			pr = nil // nobody waits for the answers
		}
		r.exec.call.DB.MuteLookups(pr == nil) // only the proposer counts hits and misses
		defer r.exec.call.DB.MuteLookups(false)
		r.exec.unread = pr == nil
		defer func() { r.exec.unread, r.exec.call.Budget.Unread = false, false }()
		r.exec.eachBatch(e, func(i int, b *Request) {
			if pr != nil {
				b.Client = pr.requests[i].Client
			}
			r.exec.replay(e, b)
			switch {
			case pr == nil:
				bufpool.Release(b.Answer)
			case cap(b.Answer) >= bufpool.Smallest: // neither the executor nor the reply cache holds it
				pr.requests[i].SetAnswer(b.Answer)
			default:
				pr.requests[i].Answer = append(pr.requests[i].Answer[:0], b.Answer...)
			}
		})
	case wire.KindEffects, wire.KindDecide:
		r.exec.begin(e)
		r.noteDecided(e, &d)
		r.exec.remember(e, &d)
		r.redo(e, &d)
	case wire.KindMirrors:
		r.Marks.Apply(r.exec.db, e, &d)
	case wire.KindPrepare:
		r.keepPrepared(e, pr)
	case wire.KindRetime:
		r.retime(e, &d)
	case wire.KindImport, wire.KindSettle:
		defer r.host.AnnouncePause()()
		r.applyMove(e, &d)
	case wire.KindGuards:
		r.importGuards(e, &d)
	case wire.KindDigest:
		r.checkpoint(e, &d)
	}
	if d.Bad {
		panic(fmt.Errorf("internal error: partition %d: %w", r.p, wire.ErrMalformed))
	}
}

// adopt records the commit of an entry whose changes the keyspace already has.
func (r *Replica) adopt(e *wire.Entry, pr *proposal, s *speculation) {
	d := pack.Reader{Rest: e.Body}
	switch e.Kind {
	case wire.KindBatches:
		r.exec.rememberRun(s.runs[0])
	case wire.KindEffects, wire.KindDecide:
		r.noteDecided(e, &d)
		r.exec.remember(e, &d)
		r.Marks.MarkEffects(r.exec.db, e, d)
	case wire.KindPrepare:
		r.keepPrepared(e, pr)
	}
}

// redo replays effects, and marks their keys.
func (r *Replica) redo(e *wire.Entry, d *pack.Reader) {
	effects := *d
	r.redoing.Add(1)
	defer r.redoing.Add(1)
	if r.exec.replayEffects(e, d); !d.Bad {
		r.Marks.MarkEffects(r.exec.db, e, effects)
	}
}

// Drop ends the leadership and deletes the partition's data.
func (r *Replica) Drop() {
	r.setLeading(0, false)
	r.applyMu.Lock()
	defer r.applyMu.Unlock()
	r.reset()
	r.generation.Add(1)
}

// reset clears the keys and all other state, and leaves the generation odd. It must be called with applyMu held.
func (r *Replica) reset() {
	if r.OwesExpiryEvents() {
		r.doubtEvents()
	}
	r.generation.Or(1)
	r.dropSpeculation(r.speculated.Load())
	r.host.Engine.DropGuards(r.p)
	r.host.Keyspace.Clear(r.p)
	r.settled.Store(0)
	r.exec.db.SetRules(nil)
	r.exec.replies.clear()
	r.duty.clear()
	r.Clock.forgetTime()
	r.lastIndex.Store(0)
	r.compared = 0
	r.forgetTx()
	r.History.recordTx(EveryKey) // a snapshot may follow, which can contain any transaction
	r.Marks.Reset()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.fire(onReplaced)
	if r.state.get().hidden != 0 {
		r.state.setHidden(0)
		r.gate.Add(1)
	}
}

// Lead records that this node has gained or lost the leadership.
func (r *Replica) Lead(term uint64, leads bool) {
	if s := r.speculated.Load(); leads && s != nil {
		r.rollBack(s, errReelected)
	}
	r.setLeading(term, leads)
}
