package replica

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Execute runs a turn that holds the run or was taken into it.
func (run *Run) Execute(x *Turn) { run.runRequest(x.request) }

// Take removes the first matching turn from the queue, or returns nil. The caller must pass it to Execute.
// match is called with the queue locked.
func (run *Run) Take(match func(*Turn) bool) *Turn {
	r := run.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.queue.queued, func(b *Request) bool { return b.locksPartition() && match(b.turn) })
	if i < 0 || run.s.readOnly {
		return nil
	}
	b := r.queue.queued[i]
	r.queue.queued, run.grouped = slices.Delete(r.queue.queued, i, i+1), true
	r.queue.count(-1, -b.Size())
	return b.turn
}

// HasReply reports whether a turn has run in an earlier entry, so that Execute will not run it.
func (run *Run) HasReply(x *Turn) bool {
	_, known := run.s.changes.Lookup(&x.request.Batch)
	return known
}

// Yield releases applyMu while it calls wait. An operation that needs the committed state may roll the run back
// meanwhile, and Yield then returns false.
func (run *Run) Yield(wait func()) (open bool) {
	if run.s.changes.Savepoint() == nil {
		return false
	}
	run.replica.speculated.Store(run.s)
	run.Pause()
	run.replica.applyMu.Unlock()
	wait()
	run.replica.applyMu.Lock()
	run.Resume()
	return run.s.changes.Savepoint() != nil
}

// Enter lets another goroutine use a run that is in Yield, until Leave. It returns false after a rollback.
// now is the time of the transaction's home, or 0.
func (run *Run) Enter(now int64) bool {
	if run.replica.applyMu.Lock(); run.s.changes.Savepoint() == nil {
		run.Leave()
		return false
	}
	run.AdvanceTime(run.replica.Clock.shareTime(now))
	return true
}

// Leave ends Enter.
func (run *Run) Leave() { run.replica.applyMu.Unlock() }

// Resume keeps readers out until Pause. After Enter, it must precede any change.
func (run *Run) Resume() {
	run.replica.mu.Lock()
	defer run.replica.mu.Unlock()
	run.s.resumed = clock.Steady()
	run.replica.setRunning(run.s, true)
}

// Pause admits reads of the keys that the run has not changed.
func (run *Run) Pause() {
	run.hideEffects()
	run.replica.mu.Lock()
	run.replica.setRunning(run.s, false)
	waiting := len(run.replica.queue.waitingReads) > 0
	run.replica.mu.Unlock()
	if waiting {
		run.replica.admitWaiting()
	}
}

// Hide makes reads of keys wait for the transaction, even before it has changed them.
func (run *Run) Hide(keys KeySet) { run.s.hide(keys) }

// Now returns the time of the run in ms.
func (run *Run) Now() int64 { return run.draft.Entry.Now }

// AdvanceTime moves the time of the run forward to now.
func (run *Run) AdvanceTime(now int64) {
	if now > run.draft.Entry.Now {
		run.draft.Entry.Now = now
		run.replica.Clock.latestRunTime.Store(now)
	}
}

// Lend reports whether a call in another partition's run may read this partition in place at the time now.
func (run *Run) Lend(now int64) bool {
	expiry := run.replica.Clock.mayMeetUncommittedExpiry(now) // that call does not use a view that this run watches
	if run.Now() != now || expiry && run.s.readOnly {
		return false
	}
	run.draft.SawExpiry = run.draft.SawExpiry || expiry
	return true
}

// Size returns the bytes of the run's effects.
func (run *Run) Size() int { return len(run.draft.Effects) }

// BuildsOnUncommitted reports whether an earlier entry is still in flight. It does not need applyMu.
func (run *Run) BuildsOnUncommitted() bool {
	run.replica.mu.Lock()
	defer run.replica.mu.Unlock()
	return len(run.s.runs) > 0
}

// Abort makes the run roll back when it ends.
func (run *Run) Abort() { run.aborted = true }

// Aborted reports whether the run will roll back.
func (run *Run) Aborted() bool { return run.aborted }

// Prepare makes the run log a prepare entry. The partition then stays locked until Finish.
func (run *Run) Prepare(id wire.TxID) {
	run.draft.SetKind(wire.KindPrepare, binary.AppendUvarint(id.Append(nil), run.replica.Term()))
}

// Decide makes the run's entry commit a transaction that the listed partitions have prepared.
func (run *Run) Decide(id wire.TxID, prepared []int) {
	header := binary.AppendUvarint(id.Append(nil), uint64(len(prepared)))
	for _, p := range prepared {
		header = binary.AppendUvarint(header, uint64(p))
	}
	run.draft.SetKind(wire.KindDecide, header)
}

// MayBeWaiting reports whether the partition is locked by a transaction that may wait for other partitions.
func (r *Replica) MayBeWaiting() bool { return r.unprepared.Load() }
