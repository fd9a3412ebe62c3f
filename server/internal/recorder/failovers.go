package recorder

import (
	"maps"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
)

// failovers holds the last result of cluster.Node.Failovers.
type failovers map[cluster.NodeID]uint64

// note records the partitions that this node has taken over by an election since the last call.
func (f *failovers) note(events *activity.Events, at time.Time, now failovers) {
	for _, from := range slices.Sorted(maps.Keys(now)) {
		if was := (*f)[from]; now[from] > was {
			e := problem(activity.KindFailover, "failover from leader %s, which stopped responding", from)
			events.Record(at, counted(e, now[from]-was, "partition"))
		}
	}
	*f = now
}
