package recorder

import (
	"maps"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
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

// losses follows the list of recreated partitions in the cluster's metadata.
type losses struct {
	known  bool // the list has been read before
	latest meta.Loss
}

// note records the partitions that have been recreated since the last call, whatever the cause. Every node sees them,
// sooner or later, so only the leader of the metadata reports them.
func (l *losses) note(events *activity.Events, at time.Time, list []meta.Loss, leads bool) {
	first := 1 + slices.IndexFunc(list, func(x meta.Loss) bool { return x.Partition == l.latest.Partition && x.Epoch == l.latest.Epoch })
	for _, loss := range list[first:] {
		e := problem(activity.KindFailover, "partitions restarted empty, and their keys are lost")
		if loss.From != "" {
			e = problem(activity.KindFailover, "partitions restarted from the replicas on %s, so acknowledged writes may be lost", loss.From)
		}
		if l.known && leads {
			events.Record(at, counted(e, 1, "partition"))
		}
		l.latest = loss
	}
	l.known = true
}
