package shard

import (
	"time"

	"github.com/cachedserver/cached/cluster"
)

// A report (memory.go) that repeats the previous one only shows that the node is alive, so an
// idle node sends it less often.

const (
	// idleAfter is the number of ticks without a change after which reports become rare.
	idleAfter = 10
	// idleReportEvery is the time between reports from then on, well below their lifetime. Heartbeats
	// leave at these moments, too.
	idleReportEvery = 600 * time.Millisecond
	// driftShare: an idle node's Go heap grows and shrinks. It is reported at once from a 1024th of
	// the bound on, which is an eighth of the reserve.
	driftShare = 1024
)

// memoryReports is what the last reports were made of. It is tick's alone.
type memoryReports struct {
	state  memoryState
	ticks  int       // since that changed
	free   int64     // bytes, when the last one was sent
	period time.Time // of idleReportEvery, in which that was
}

// memoryState changes whenever a write was applied, or the limit or the placement changes.
type memoryState struct {
	bound    int64
	applied  uint64 // the sum of the indexes of the partitions' last entries
	topology *cluster.Topology
}

// due tells whether a report is to be sent at this tick.
func (r *memoryReports) due(state memoryState, free int64, now time.Time) bool {
	if r.ticks++; state != r.state {
		r.state, r.ticks = state, 0
	}
	period := now.Truncate(idleReportEvery)
	drift := max(free-r.free, r.free-free)
	if r.ticks > idleAfter && period.Equal(r.period) && drift <= state.bound/driftShare {
		return false
	}
	r.free, r.period = free, period
	return true
}

// reportMemory broadcasts this node's memory, if that is due.
func (l *Log) reportMemory(last *memoryReports) {
	state := memoryState{bound: l.ks.MaxMemory(), topology: l.cluster.Topology()}
	for p := range state.topology.Partitions {
		state.applied += l.cluster.Applied(p)
	}
	if last.due(state, -l.ks.Over(), time.Now()) {
		l.broadcastMemory()
	}
}
