package shard

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// speculation is what a partition's keyspace holds beyond its savepoint: one run, or several, each on top of the
// one before. Their entries are in flight together, and the gate is shut until the last is committed.
//
//	keyspace = savepoint + committed + runs (+ the run that is executing)
//
// The entry of a run must not be logged without those before it. They are proposed in order, and within a term
// the log takes all that it has not refused at once. So it is enough that no run is proposed once failed is set.
//
// An entry is committed without applyMu unless it is the last, so nobody waits for the script that follows.
type speculation struct {
	readOnly bool // its only run began in read-only mode, and is never logged

	// These are guarded by applyMu.
	savepoint  *store.Snapshot // nil: it was rolled back, or has ended
	remembered int             // how many of committed are in the reply cache
	replies    uncommittedReplies
	entries    uint64 // len(committed) + len(runs)

	uncommitted keyTable // written with applyMu held; the first entry has position 1

	// These are guarded by the partition's mu.
	runs       []*proposal // that are not committed yet, in order
	committed  []*proposal // the others
	bytes      int         // of all entries, and of the evicted values that the savepoint retains
	alone      bool        // its last run is a transaction over several partitions
	sizeBefore int64       // bytes of the partition before that run
	open       bool        // a run has begun and has made no entry yet
	running    bool        // that run is executing, and not waiting for another partition
	resumed    int64       // ms; when a cross-partition transaction last stopped waiting for another node
	closed     bool        // no run may follow
	failed     bool        // the entry of a run may be lost, or leadership is
	ended      bool        // it is being rolled back or dropped
}

// A speculation takes no further run beyond these bounds. They bound the savepoint, and what a rollback has to redo.
const (
	maxRuns       = 64
	maxSpeculated = 1 << 20 // bytes of entries
)

// mayFollow reports whether a batch may run on top of the entries in flight. It must be called with mu held.
func (pt *partition) mayFollow(b *batch) bool {
	if b.alone() && !b.exclusive.Eager {
		return pt.state.get().hidden == 0 && len(pt.inflight) == 0
	}
	s := pt.speculated.Load()
	if pt.state.get().hidden != 0 && (s == nil || s.closed || s.failed || len(pt.waitingReads) > 0) { // further runs could starve these reads
		return false
	}
	return !slices.ContainsFunc(pt.inflight, func(pr *proposal) bool {
		if pr.speculation != nil {
			return pr.speculation != s
		}
		// The commit of a plain entry may already be waiting for applyMu, so no slow script may take it first.
		return b.slow() || !pt.mayApplyEarly(pr)
	})
}

// hide marks keys as changed by the next entry. It must be called with applyMu held.
func (s *speculation) hide(keys keySet) { s.uncommitted.mark(keys, s.entries+1, 0, maxUncommittedKeys) }

// countEvictions must be called with the partition's mu held.
func (s *speculation) countEvictions(list []*batch) {
	for _, b := range list {
		if b.evict != nil {
			s.bytes += int(b.evict.Bytes)
		}
	}
}

// setRunning notes that a run begins or ends. The gate moves, and stays shut: what was read meanwhile is dropped.
// It must be called with mu held.
func (pt *partition) setRunning(s *speculation, running bool) {
	s.running = running
	pt.gate.Add(2)
}

// addEntry adds an entry whose changes the keyspace has to its speculation. It must be called with applyMu held.
func (pt *partition) addEntry(pr *proposal, endsRun bool) {
	s := pr.speculation
	s.entries++
	pt.events.endRun()
	pt.log.speculations.EndRun(pt.p)
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s.runs, s.bytes = append(s.runs, pr), s.bytes+len(pr.entry)
	// A key's mark depends on the key as its entry has left it, so no run follows where keys have marks.
	s.closed = s.closed || pt.marked.Load() || s.entries >= maxRuns || s.bytes >= maxSpeculated
	s.failed = s.failed || pr.mustRollBack
	if endsRun {
		s.open = false
		pt.setRunning(s, false)
	}
	pt.speculated.Store(s)
}

// endUnchanged ends a run that makes no entry, and returns those of its batches that are to be answered now. What
// has seen the runs in flight is answered with the last of them. It must be called with applyMu held.
func (pt *partition) endUnchanged(s *speculation, done []*batch, err error) ([]*batch, error) {
	pt.mu.Lock()
	s.open = false
	pt.setRunning(s, false)
	inFlight := len(s.runs)
	switch {
	case inFlight == 0:
		s.closed = true
	case s.failed:
		err = host.ErrNotLogged
	case err == nil:
		last := s.runs[inFlight-1]
		done = slices.DeleteFunc(done, func(b *batch) bool {
			held := !s.sawOnlyCommitted(b)
			if held {
				last.unchanged = append(last.unchanged, b)
			}
			return held
		})
	}
	pt.mu.Unlock()
	if inFlight == 0 {
		pt.rememberCommitted(s)
		pt.releaseEvents(allRuns)
		pt.dropSpeculation(s)
		pt.openGate(ranAhead) // with applyMu held: a partition that is dropped then begins with an open one
	}
	return done, err
}

// sawOnlyCommitted reports whether b is a transaction that can have seen no uncommitted change. It must be called
// with the partition's mu held.
func (s *speculation) sawOnlyCommitted(b *batch) bool {
	if b.exclusive == nil || b.alone() || b.repeated {
		return false
	}
	t := b.exclusive.Batch
	return !t.All && len(t.Guards) == 0 && s.uncommitted.latest(keySetOf(t.Keys...)) <= uint64(len(s.committed))
}

// awaits tells whether an entry is that of the oldest run in flight. It must be called with mu held.
func (pt *partition) awaits(s *speculation, e *wire.Entry) bool {
	return len(s.runs) > 0 && e.Proposer == pt.log.host.Origin() && e.ProposalID == s.runs[0].proposalID
}

// isLastRun tells whether an entry is that of the only run in flight.
func (pt *partition) isLastRun(s *speculation, e *wire.Entry) bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return len(s.runs) == 1 && pt.awaits(s, e)
}

// commitRun commits the entry of a run on which another lies. False: it is no such entry, and takes applyMu.
func (pt *partition) commitRun(e *wire.Entry) bool {
	s := pt.speculated.Load()
	if s == nil {
		return false
	}
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if s.ended || !pt.awaits(s, e) {
		return false
	}
	if len(s.runs) == 1 && !s.open {
		s.closed = true // so applyMu will be free
		return false
	}
	pt.log.speculations.CommitRun(pt.p) // with mu held, so that the speculation cannot end first
	s.committed = append(s.committed, s.runs[0])
	s.runs = slices.Delete(s.runs, 0, 1)
	return true
}

// rememberCommitted has the reply cache learn what commitRun has committed. It must be called with applyMu held.
func (pt *partition) rememberCommitted(s *speculation) {
	pt.mu.Lock()
	list := s.committed[s.remembered:]
	pt.mu.Unlock()
	for _, pr := range list {
		pt.rememberRun(pr)
	}
	s.remembered += len(list)
}

// ownEntry decodes an entry that was read or made here before.
func (pt *partition) ownEntry(raw []byte) wire.Entry {
	e, err := wire.ReadEntry(raw)
	if err != nil {
		panic(fmt.Errorf("internal error: partition %d: %w", pt.p, err))
	}
	return e
}

// endSpeculation keeps runs, commitRun and readers away from a speculation from now on.
func (pt *partition) endSpeculation(s *speculation) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s.closed, s.ended = true, true
	pt.gate.Add(2)
}

// dropSpeculation lets go of one: all of it is committed, or the state is replaced. It must be called with applyMu
// held.
func (pt *partition) dropSpeculation(s *speculation) {
	pt.releaseEvents(0)
	if s == nil {
		return
	}
	pt.endSpeculation(s)
	pt.Observers.release(true)
	pt.speculated.Store(nil)
	if s.savepoint != nil {
		s.savepoint.Close()
		s.savepoint = nil
	}
}
