package memory

import (
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/reserve"
)

const (
	// idleAfter is the number of ticks without a change after which reports become rare.
	idleAfter = 10
	// idleReportEvery is the time between reports from then on, well below their lifetime.
	// Heartbeats are sent at the same moments.
	idleReportEvery = 600 * time.Millisecond
)

// reportSchedule decides when to send periodic reports. A report that repeats the previous one
// only shows that the node is alive, so an idle node sends it less often. So does a node that is far
// from any limit, because writes matter only to the extent that they change its free memory.
type reportSchedule struct {
	state  nodeState
	ticks  int       // since state changed
	free   int64     // bytes at the last report
	period time.Time // start of the idleReportEvery interval of the last report
}

// nodeState changes whenever a write is applied, or maxmemory or the placement changes.
type nodeState struct {
	maxMemory int64
	applied   uint64 // the sum of the indexes of the partitions' last entries
	topology  *cluster.Topology
	limited   bool // some member is close to a limit, or a prefix has a quota
}

// due reports whether a report must be sent at this tick.
func (r *reportSchedule) due(state nodeState, free int64, now time.Time) bool {
	if !state.limited && free > reserve.HalfFull.Of(state.maxMemory) {
		state.applied = 0
	}
	if r.ticks++; state != r.state {
		r.state, r.ticks = state, 0
	}
	period := now.Truncate(idleReportEvery)
	drift := max(free-r.free, r.free-free)
	if r.ticks > idleAfter && period.Equal(r.period) && drift <= reserve.Drift.Of(state.maxMemory) {
		return false
	}
	r.free, r.period = free, period
	return true
}
