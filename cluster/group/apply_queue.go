package group

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// applyQueue keeps Raft's queue for the state machine small while a replica with a log on disk catches up.
//
// The queue holds up to 8,192 entries per group. They take 1 MiB even without their data, and those that a leader
// has just sent keep their data alive after the log has dropped it. A full node would make the cluster evict for both.
//
// Raft does not queue no-ops. So while the applier is behind the entries in memory, Raft sees each run of
// committed entries as no-ops followed by one command without data. The applier reads the run from the log.
// A raft.Barrier inside a run would complete too early, so a group must not use one.
type applyQueue struct {
	log       *log
	applied   func() uint64
	committed func() uint64 // Raft's commit index

	// runEnd is the command that ends the latest run. No later entry was omitted.
	runEnd atomic.Pointer[position]
}

// maxRun is the number of entries that one queued entry can stand for.
const maxRun = 64

// newApplyQueue returns nil for a group without a disk.
func newApplyQueue(g *Group) *applyQueue {
	if g.opts.Disk == nil {
		return nil
	}
	g.applier.queue = &applyQueue{log: g.log, applied: g.Applied, committed: func() uint64 {
		if !g.ready() {
			return 0
		}
		return g.raft().CommitIndex()
	}}
	return g.applier.queue
}

// substitute sets out to the placeholder that Raft queues for an entry. It returns false if the caller must get
// the entry itself. It must be called without log.mu.
func (q *applyQueue) substitute(index uint64, out *raft.Log) bool {
	last := min((index+maxRun-1)/maxRun*maxRun, q.committed())
	if last < index {
		return false
	}
	end := q.runEnd.Load()
	if end == nil || end.index != last {
		term, ok := q.commandTerm(last)
		if !ok || end != nil && end.index > last {
			return false
		}
		end = &position{last, term}
		q.runEnd.Store(end)
	}
	if index < last {
		*out = raft.Log{Index: index, Type: raft.LogNoop}
	} else {
		*out = raft.Log{Index: index, Term: end.term, Type: raft.LogCommand, Extensions: unloadedMark}
	}
	return true
}

// lags reports whether the applier must read from disk before it reaches an entry.
func (q *applyQueue) lags(index uint64) bool {
	if q == nil {
		return false
	}
	next := q.applied() + 1
	if index < next {
		return false
	}
	_, inMemory := q.log.recent(next)
	return !inMemory
}

// replaying reports whether the applier must read committed entries from disk, as after a restart or a resync.
// The log may then be complete long before the replica could serve a request as the leader.
func (q *applyQueue) replaying() bool { return q != nil && q.lags(q.committed()) }

// answerWithApplied makes the answer to a heartbeat report the applied index as the end of the log. The leader then
// sees the backlog as lag, and does not choose this replica as its successor, a quorum follower or a lease holder.
// No commit depends on that answer.
func (w *wire) answerWithApplied(rpc *raft.RPC) {
	w.amendAnswer(rpc, func(resp *raft.AppendEntriesResponse) {
		resp.LastLog = min(resp.LastLog, max(w.group.Applied(), 1)) // 0 would mean that the log was lost
	})
}

// commandTerm returns the term of an entry, and whether the entry is a readable command.
func (q *applyQueue) commandTerm(index uint64) (term uint64, ok bool) {
	e, inMemory := q.log.recent(index)
	if !inMemory && q.log.getUnloaded(index, &e) != nil {
		return 0, false
	}
	return e.Term, e.Type == raft.LogCommand
}

// mayOmit reports whether an entry may be missing from the queue although it must be applied.
func (q *applyQueue) mayOmit(index uint64) bool {
	if q == nil {
		return false
	}
	end := q.runEnd.Load()
	return end != nil && index < end.index
}

// read returns a committed entry that is not applied yet.
func (q *applyQueue) read(index uint64) (*raft.Log, error) {
	e, inMemory := q.log.recent(index)
	if inMemory {
		return &e, nil
	}
	return &e, q.log.disk.GetLog(index, &e)
}

// applyOmitted applies the entries before index that Raft has not queued. It must be called with a.mu held.
// It releases the lock briefly before each run, because a batch of runs takes long.
func (a *applier) applyOmitted(index uint64) {
	if a.at.index+1 >= index || !a.queue.mayOmit(a.at.index+1) {
		return
	}
	at := a.at.index
	a.mu.Unlock()
	a.group.log.reached(at)
	a.mu.Lock()
	for next := a.at.index + 1; next < index && !a.group.broken.Load() && !a.group.witness.Load(); next++ {
		switch e, err := a.queue.read(next); {
		case err != nil:
			a.group.fail(fmt.Errorf("cannot read a committed Raft log entry: %w", err))
		case e.Type == raft.LogCommand || e.Type == raft.LogConfiguration:
			a.apply(e)
			a.yieldDuringCatchUp()
		}
	}
}
