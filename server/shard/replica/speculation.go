package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// speculation holds a partition's changes since its savepoint: one or more runs, each on top of the
// one before. Their entries are in flight together, and the gate is shut until the last is committed.
//
//	keyspace = savepoint + committed + runs (+ the run that is executing)
//
// The entry of a run must not be logged without those before it. They are proposed in order, and within a term
// the log keeps every entry that it does not refuse immediately. It thus suffices to propose no run once failed is set.
//
// An entry is committed without applyMu unless it is the last, so nobody waits for the script that follows.
type speculation struct {
	readOnly bool   // its only run began in read-only mode, and is never logged
	firstRun uint64 // number of its first run

	// These are guarded by applyMu.
	changes fsm.Speculation
	entries uint64 // len(committed) + len(runs)

	uncommitted KeyTable // written with applyMu held; the first entry has position 1

	// These are guarded by the replica's mu.
	runs       []*proposal // that are not committed yet, in order
	committed  []*proposal // the others
	bytes      int         // of all entries, and of the evicted values that the savepoint retains
	locked     bool        // its last run is a cross-partition transaction
	sizeBefore int64       // bytes of the partition before that run
	open       bool        // a run has begun and has made no entry yet
	running    bool        // that run is executing, and not waiting for another partition
	resumed    int64       // ms; when a cross-partition transaction last stopped waiting for another node
	closed     bool        // no run may follow
	failed     bool        // the entry of a run may be lost, or the leadership has ended
	ended      bool        // it is being rolled back or dropped
}

// A speculation takes no further run beyond these bounds. They bound the savepoint, and what a rollback has to redo.
const (
	maxRuns       = 64
	maxSpeculated = 1 << 20 // bytes of entries
)

// mayFollow reports whether a batch may run on top of the entries in flight. It must be called with mu held.
func (r *Replica) mayFollow(b *Request) bool {
	if b.locksPartition() && !b.turn.Eager {
		return r.state.get().hidden == 0 && len(r.queue.inflight) == 0
	}
	s := r.speculated.Load()
	if r.state.get().hidden != 0 && (s == nil || s.closed || s.failed || len(r.queue.waitingReads) > 0) { // further runs could starve these reads
		return false
	}
	return !slices.ContainsFunc(r.queue.inflight, func(pr *proposal) bool {
		if pr.speculation != nil {
			return pr.speculation != s
		}
		// The commit of a plain entry may already be waiting for applyMu, so no slow script may take it first.
		// The marks of mirrored keys need the entry's index, which is not known yet.
		return b.slow() || r.Marks.Active() || !pr.mayApplyEarly(r.host.Table)
	})
}

// hide marks keys as changed by the next entry. It must be called with applyMu held.
func (s *speculation) hide(keys KeySet) { s.uncommitted.Mark(keys, s.entries+1, 0, maxUncommittedKeys) }

// countEvictions must be called with the replica's mu held.
func (s *speculation) countEvictions(list []*Request) {
	for _, b := range list {
		if b.evict != nil {
			s.bytes += int(b.evict.Bytes)
		}
	}
}

// setRunning records that a run starts or stops, and invalidates concurrent reads. It must be called with mu held.
func (r *Replica) setRunning(s *speculation, running bool) {
	s.running = running
	r.gate.Add(2)
}

// addEntry adds an entry whose changes the keyspace has to its speculation. It must be called with applyMu held.
func (r *Replica) addEntry(pr *proposal, endsRun bool) {
	s := pr.speculation
	s.entries++
	r.Events.endRun()
	r.shared.Speculations.EndRun(r.p)
	r.mu.Lock()
	defer r.mu.Unlock()
	s.runs, s.bytes = append(s.runs, pr), s.bytes+len(pr.entry)
	// A key's mark depends on the key as its entry has left it, so no run follows where keys have marks.
	s.closed = s.closed || r.Marks.Active() || s.entries >= maxRuns || s.bytes >= maxSpeculated
	s.failed = s.failed || pr.mustRollBack
	if endsRun {
		s.open = false
		r.setRunning(s, false)
	}
	r.speculated.Store(s)
}

// endUnchanged ends a run that logs nothing, and returns the requests to complete now. Requests that may have seen
// uncommitted changes wait for the last entry in flight. It must be called with applyMu held.
func (r *Replica) endUnchanged(s *speculation, done []*Request, err error) ([]*Request, error) {
	r.mu.Lock()
	s.open = false
	r.setRunning(s, false)
	inFlight := len(s.runs)
	switch {
	case inFlight == 0:
		s.closed = true
	case s.failed:
		err = host.ErrNotLogged
	case err == nil:
		last := s.runs[inFlight-1]
		held := extractRequests(&done, func(b *Request) bool { return !s.sawOnlyCommitted(b) })
		last.unchanged = append(last.unchanged, held...)
	}
	r.mu.Unlock()
	if inFlight == 0 {
		r.rememberCommitted(s)
		r.Events.release(allRuns)
		r.dropSpeculation(s)
		r.openGate(speculating) // under applyMu, so that it cannot race with reset
	}
	return done, err
}

// sawOnlyCommitted reports whether b is a transaction that can have seen no uncommitted change. It must be called
// with the replica's mu held.
func (s *speculation) sawOnlyCommitted(b *Request) bool {
	if b.turn == nil || b.locksPartition() || b.repeated {
		return false
	}
	t := b.turn.Batch
	return !t.All && len(t.Guards) == 0 && s.uncommitted.latest(KeySetOf(t.Keys...)) <= uint64(len(s.committed))
}

// awaits reports whether an entry is that of the oldest run in flight. It must be called with mu held.
func (s *speculation) awaits(e *wire.Entry, origin uint64) bool {
	return len(s.runs) > 0 && e.Proposer == origin && e.ProposalID == s.runs[0].proposalID
}

// isLastRun reports whether an entry is that of the only run in flight.
func (r *Replica) isLastRun(s *speculation, e *wire.Entry) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(s.runs) == 1 && s.awaits(e, r.host.Origin())
}

// commitRun commits an entry on which a later run builds, without applyMu. It returns false for any other entry.
func (r *Replica) commitRun(e *wire.Entry) bool {
	s := r.speculated.Load()
	if s == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.ended || !s.awaits(e, r.host.Origin()) {
		return false
	}
	if len(s.runs) == 1 && !s.open {
		s.closed = true // so applyMu will be free
		return false
	}
	r.shared.Speculations.CommitRun(r.p) // with mu held, so that the speculation cannot end first
	s.committed = append(s.committed, s.runs[0])
	s.runs = slices.Delete(s.runs, 0, 1)
	return true
}

// rememberCommitted adds the replies of commitRun's entries to the reply cache. It must be called with applyMu held.
func (r *Replica) rememberCommitted(s *speculation) {
	r.mu.Lock()
	committed := len(s.committed)
	r.mu.Unlock()
	s.changes.Remember(committed)
}

// endSpeculation keeps runs, commitRun and readers away from a speculation from now on.
func (r *Replica) endSpeculation(s *speculation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.closed, s.ended = true, true
	r.gate.Add(2)
}

// dropSpeculation releases a speculation that has committed or whose data is replaced. The caller must hold applyMu.
func (r *Replica) dropSpeculation(s *speculation) {
	r.Events.release(0)
	if s == nil {
		return
	}
	r.endSpeculation(s)
	s.changes.Close(s.open)
	r.speculated.Store(nil)
	r.sizeBeforeClear.Store(0)
}

// rollBack rolls back s, unless it has already ended.
func (r *Replica) rollBack(s *speculation, why error) {
	r.applyMu.Lock()
	var err error
	if r.speculated.Load() == s && !r.host.Closed() {
		if err = r.rollBackTo(s); err == nil {
			r.openGate(speculating)
		}
	}
	r.applyMu.Unlock()
	if err != nil {
		r.diverge(fmt.Errorf("%w; %w", why, err))
		return
	}
	r.advanceAndFlush() // take may have found applyMu held
}

// rollBackTo removes the uncommitted changes of s from the keyspace. It must be called with applyMu held.
func (r *Replica) rollBackTo(s *speculation) error {
	r.endSpeculation(s)
	r.Events.release(len(s.committed))
	defer r.sizeBeforeClear.Store(0)
	if err := s.changes.RollBack(len(s.committed)); err != nil {
		return err
	}
	r.speculated.Store(nil)
	r.blocked.retryUncommittedWaits(s)
	if !r.ReadOnly() && !slices.ContainsFunc(s.runs, func(pr *proposal) bool { return pr.mustRollBack }) { // otherwise it is routine
		r.host.Logger.Info("this node applied writes that were never committed; rolling them back", "partition", r.p)
	}
	return nil
}

// errReelected is the reason for a rollback on election, when all entries of earlier terms have been applied.
var errReelected = errors.New("the partition's leader stepped down")

// mayApplyEarly reports whether a plain entry is small and changes only the keys that it names.
// It must be called with mu held.
func (pr *proposal) mayApplyEarly(table *command.Table) bool {
	if !pr.plain || pr.abandoned != nil || len(pr.entry) > 2*wire.MaxEntry {
		return false
	}
	if pr.early == nil {
		pr.early = new(KeySet)
		if e, keys := wire.MustReadEntry(pr.entry), pr.early; e.Kind == wire.KindBatches {
			eachWrite(table, &e, func(cmd *command.Command, args [][]byte) {
				keys.Add(cmd, args)
				keys.all = keys.all || cmd.Is(command.Marks)
			})
		} else {
			keys.AddEntry(table, &e)
		}
	}
	return !pr.early.all
}

// applyEarly adds the plain entries in flight to a speculation, because a run must see the writes that precede it.
// They are deterministic, so followers get the same result at commit. It must be called with applyMu held.
func (r *Replica) applyEarly(s *speculation) {
	for pr, replies := r.claimPlain(s); pr != nil; pr, replies = r.claimPlain(s) {
		e := wire.MustReadEntry(pr.entry)
		r.Clock.latestRunTime.Store(max(r.Clock.latestRunTime.Load(), e.Now))
		s.changes.Apply(&e, replies)
		r.mu.Lock()
		if slices.Contains(r.queue.inflight, pr) { // otherwise it has failed, and its requests may have been reused
			for i, b := range pr.requests {
				b.Answer, replies[i].Answer = replies[i].Answer, b.Answer
			}
		}
		r.mu.Unlock()
		for _, unused := range replies {
			bufpool.Release(unused.Answer)
		}
		clear(replies)
		r.replies = replies[:0]
		s.hide(*pr.early)
		r.addEntry(pr, false)
	}
}

// claimPlain assigns the oldest entry that the keyspace lacks to s and returns it, or nil if there is none.
func (r *Replica) claimPlain(s *speculation) (*proposal, []fsm.Reply) {
	replies := r.replies
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, pr := range r.queue.inflight {
		if pr.early == nil || pr.speculation != nil || pr.applying {
			continue
		}
		pr.speculation, s.failed = s, s.failed || !pr.plain
		r.speculated.Store(s) // so that a loss of leadership fails it
		s.countEvictions(pr.requests)
		for _, b := range pr.requests {
			replies = append(replies, fsm.Reply{Client: b.Client})
		}
		return pr, replies
	}
	return nil, nil
}
