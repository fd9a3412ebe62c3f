package shard

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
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
	savepoint  *store.Snapshot // guarded by applyMu; nil: it was rolled back, or has ended
	remembered int             // guarded by applyMu; how many of committed are in the reply cache
	alone      bool            // it is a transaction over several partitions
	written    writeSet        // of such a transaction
	sizeBefore int64           // bytes of the partition at the savepoint

	// These are guarded by the partition's mu.
	runs      []*proposal // that are not committed yet, in order
	committed [][]byte    // the entries of the others
	bytes     int         // of all entries
	running   bool        // a run is executing
	resumed   int64       // ms; when a cross-partition transaction last stopped waiting for another node
	closed    bool        // no run may follow
	failed    bool        // the entry of a run may be lost, or leadership is
	ended     bool        // it is being rolled back or dropped
}

// A speculation takes no further run beyond these bounds. They bound the savepoint, and what a rollback has to redo.
const (
	maxRuns       = 64
	maxSpeculated = 1 << 20 // bytes of entries
)

// mayFollow tells whether a batch may be run on top of the runs in flight. It must be called with mu held.
//
// Where a round trip is short it is not worth while: those who wait for it share an entry.
func (pt *partition) mayFollow(b *batch) bool {
	s := pt.speculated.Load()
	switch {
	case s == nil || s.closed || s.failed || b.alone(),
		len(pt.waitingReads) > 0, // further runs could keep them waiting for ever
		slices.ContainsFunc(pt.inflight, func(pr *proposal) bool { return pr.speculation != s }):
		return false
	}
	return !s.repeats(b) && pt.log.groupCommit.isFar()
}

// repeats tells whether a run in flight has a copy of a batch, or one that takes its place in the reply cache. The
// cache does not know of these yet. It must be called with mu held.
func (s *speculation) repeats(b *batch) bool {
	return b.Seq != 0 && slices.ContainsFunc(s.runs, func(pr *proposal) bool {
		return slices.ContainsFunc(pr.batches, func(other *batch) bool {
			return other.Origin == b.Origin && other.Seq >= b.Seq && (other.Seq-b.Seq)%replyCacheSize == 0
		})
	})
}

// setRunning notes that a run begins or ends. The gate moves, and stays shut: what was read meanwhile is dropped.
// It must be called with mu held.
func (pt *partition) setRunning(s *speculation, running bool) {
	s.running = running
	pt.gate.Add(2)
}

// addRun ends a run whose entry is made. It must be called with applyMu held.
func (pt *partition) addRun(pr *proposal) {
	s := pr.speculation
	pt.events.endRun()
	pt.log.speculations.EndRun(pt.p)
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s.runs, s.bytes = append(s.runs, pr), s.bytes+len(pr.entry)
	// A key's mark depends on the key as its entry has left it, so no run follows where keys have marks.
	s.closed = s.closed || pt.marked || len(s.runs)+len(s.committed) >= maxRuns || s.bytes >= maxSpeculated
	pt.setRunning(s, false)
	pt.speculated.Store(s)
}

// endUnchanged ends a run that makes no entry, and returns those of its batches that are to be answered now. What
// has seen the runs in flight is answered with the last of them. It must be called with applyMu held.
func (pt *partition) endUnchanged(s *speculation, done []*batch, err error) ([]*batch, error) {
	pt.mu.Lock()
	pt.setRunning(s, false)
	inFlight := len(s.runs)
	switch {
	case inFlight == 0:
		s.closed = true
	case s.failed:
		err = errNotLogged
	case err == nil:
		last := s.runs[inFlight-1]
		last.unchanged, done = append(last.unchanged, done...), nil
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

// awaits tells whether an entry is that of the oldest run in flight. It must be called with mu held.
func (pt *partition) awaits(s *speculation, e *wire.Entry) bool {
	return len(s.runs) > 0 && e.Proposer == pt.log.origin && e.ProposalID == s.runs[0].proposalID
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
	if len(s.runs) == 1 && !s.running {
		s.closed = true // so applyMu will be free
		return false
	}
	pt.log.speculations.CommitRun(pt.p) // with mu held, so that the speculation cannot end first
	s.committed = append(s.committed, s.runs[0].entry)
	s.runs = slices.Delete(s.runs, 0, 1)
	return true
}

// rememberCommitted has the reply cache learn what commitRun has committed. It must be called with applyMu held.
func (pt *partition) rememberCommitted(s *speculation) {
	pt.mu.Lock()
	list := s.committed[s.remembered:]
	pt.mu.Unlock()
	for _, raw := range list {
		e := pt.ownEntry(raw)
		pt.remember(&e, &pack.Reader{Rest: e.Body})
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
	pt.tap.Load().release()
	pt.speculated.Store(nil)
	if s.savepoint != nil {
		s.savepoint.Close()
		s.savepoint = nil
	}
}
