package scripting

import (
	"sync/atomic"
	"time"
)

// Load describes the work that scripts cause on this node.
type Load struct {
	Runs    int64
	Time    time.Duration // of all runs
	Waiting int           // scripts on workers, and clients that are suspended behind them
}

type runTotals struct {
	_           [64]byte // every command reads Scheduler.active, which must not share this cache line
	runs, nanos atomic.Int64
}

// RecordRun adds a finished run to the load.
func (s *Scheduler) RecordRun(took time.Duration) {
	s.totals.runs.Add(1)
	s.totals.nanos.Add(int64(took))
}

// RunTime returns the total duration of all finished runs.
func (s *Scheduler) RunTime() time.Duration { return time.Duration(s.totals.nanos.Load()) }

// SampleLoad returns the totals since the start, and the queue. It counts the most clients that were
// suspended since the last call, because the end of every script briefly wakes them all.
func (s *Scheduler) SampleLoad() Load {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiting := max(len(s.running), s.Reservations()) + max(s.barrier.Len(), s.mostWoken)
	s.mostWoken = 0
	return Load{s.totals.runs.Load(), s.RunTime(), waiting}
}
