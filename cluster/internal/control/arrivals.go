package control

import (
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// arrivals records when the controller saw each member join or restart. A node becomes a member
// before it sends its first report, and must not count as unreachable for the time before it joined.
type arrivals map[meta.NodeID]arrival

type arrival struct {
	incarnation uint64
	at          time.Time // zero if the node joined under an earlier controller
}

// updated returns the arrivals of the members of s. The receiver is nil for a new controller.
func (a arrivals) updated(s *meta.State, now time.Time) arrivals {
	if a == nil {
		now = time.Time{}
	}
	next := make(arrivals, len(s.Nodes))
	for id, n := range s.Nodes { // order: fills a map
		if next[id] = a[id]; a[id].incarnation != n.Incarnation {
			next[id] = arrival{n.Incarnation, now}
		}
	}
	return next
}
