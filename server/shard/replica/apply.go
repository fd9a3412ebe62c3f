package replica

import (
	"fmt"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/shard/fsm"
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
		r.Duty.extend(e.Now)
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
		r.queue.applied(pr)
		r.revealAfter(pr)
		if !r.holdForAnnouncement(pr) {
			completeAll(pr.requests, pr.void)
		}
		r.answerUnchanged(pr.unchanged)
		r.shared.rounds.Leave(pr.round)
	}
	leads := r.Leads()
	if leads {
		r.admission.account.NoteSize()
		r.advance()
	} else if pr != nil && e.Kind != wire.KindTick {
		r.Events.doubt()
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
		r.machine.Advance(e)
		r.admitWaiting()
		return r.proposalOf(e), nil
	}
	if x, committed := r.prepared.Load().finishedBy(e); x != nil {
		if err := r.finish(x, committed, e); err != nil {
			return nil, err
		}
		r.machine.Advance(e)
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
		r.machine.Advance(e)
		return pr, nil
	case e.Kind == wire.KindPrepare:
		e.Raw = host.Retain(e.Raw)
	case e.Kind == wire.KindDecide:
		r.History.recordTx(changedKeys(r.host.Table, e))
	}
	switch {
	case ahead == nil:
		if pr != nil && pr.effects { // it was rolled back, and readers must not see it partly applied
			r.beginHiding()
			defer r.openGate(speculating)
		}
		r.apply(e, pr)
	case e.Kind == wire.KindPrepare: // a prepared run stays uncommitted until its finish entry
		ahead.changes.Adopt(e)
	default:
		ahead.changes.Adopt(e) // the marks come before the gate opens
		r.Events.release(allRuns)
		r.dropSpeculation(ahead)
		defer r.openGate(speculating)
	}
	if e.Kind == wire.KindPrepare {
		if r.keepPrepared(pr); ahead != nil {
			r.shared.Speculations.CommitRun(r.p) // all readers of its keys now wait for the outcome
		}
	}
	r.machine.Advance(e)
	return pr, nil
}

// apply passes a committed entry to the state machine. If pr is not nil, its requests receive the answers.
func (r *Replica) apply(e *wire.Entry, pr *proposal) {
	switch e.Kind {
	case wire.KindBatches:
		if pr != nil && pr.abandoned == nil { // otherwise nobody waits for the answers
			for _, b := range pr.requests {
				r.replies = append(r.replies, fsm.Reply{Client: b.Client, Answer: b.Answer})
			}
			r.machine.Apply(e, r.replies)
			for i, b := range pr.requests {
				b.Answer, r.replies[i].Answer = r.replies[i].Answer, nil
			}
			r.replies = r.replies[:0]
			return
		}
	case wire.KindEffects, wire.KindDecide:
		r.redoing.Add(1)
		defer r.redoing.Add(1)
	case wire.KindRetime:
		r.retime(e)
		return
	case wire.KindImport, wire.KindSettle:
		defer r.host.AnnouncePause()()
	}
	r.machine.Apply(e, nil)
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
	if r.Duty.OwesExpiryEvents() {
		r.Events.doubt()
	}
	r.generation.Or(1)
	r.dropSpeculation(r.speculated.Load())
	r.machine.Reset()
	r.Duty.set(0, 0)
	r.Clock.forgetTime()
	r.lastIndex.Store(0)
	if x := r.prepared.Swap(nil); x != nil {
		r.endServed(x, cluster.ErrUnknown)
	}
	r.History.recordTx(EveryKey) // a snapshot may follow, which can contain any transaction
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
