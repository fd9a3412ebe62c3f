package cli

import (
	"fmt"
	"io"

	"github.com/cachedserver/cached/cluster"
)

// writeLimits writes the failure tolerance and the capacity. Older releases report neither.
func writeLimits(w io.Writer, s *cluster.Status) {
	if s.Tolerance != nil {
		fmt.Fprintf(w, "failures    %s\n", describeTolerance(s.Tolerance))
	}
	if c := s.Capacity; c != nil && len(c.LimitedBy) > 0 {
		limit := "node " + c.LimitedBy[0]
		switch count := len(c.LimitedBy); {
		case count == 1:
		case count == len(s.Nodes):
			limit = "all nodes equally"
		default:
			limit += fmt.Sprintf(" and %d more", count-1)
		}
		fmt.Fprintf(w, "capacity    about %s of data, limited by the memory of %s\n", size(c.Bytes), limit)
	}
}

func describeTolerance(t *cluster.Tolerance) string {
	switch t.Failures {
	case 0:
		return "the cluster tolerates no node failure right now, because " + t.Why
	case 1:
		return "the cluster tolerates 1 node failure right now"
	}
	return fmt.Sprintf("the cluster tolerates %d node failures right now", t.Failures)
}

// tolerance warns if the next node failure may cause an outage.
func (d *diagnosis) tolerance(t *cluster.Tolerance) {
	switch {
	case t == nil:
	case t.Failures == 0:
		d.warn("cluster", t.Remedy, "%s", describeTolerance(t))
	default:
		d.ok("cluster", "%s", describeTolerance(t))
	}
}
