package recorder

import (
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/mirror"
)

const (
	shortestStall = 5 * time.Second // a reconnect or a failover of the target is shorter
	maxMirrorLag  = 30 * time.Second
)

// mirrorStalls tracks the mirrors that are in trouble, by name.
type mirrorStalls map[string]mirrorStall

type mirrorStall struct {
	since    time.Time
	recorded bool
}

// note records the mirrors that have stalled or resumed.
func (m *mirrorStalls) note(events *activity.Events, at time.Time, figures []mirror.Figures) {
	next := mirrorStalls{}
	for _, f := range figures {
		stall, known := (*m)[f.Name]
		e, troubled := mirrorTrouble(f)
		if !troubled {
			if stall.recorded {
				events.Record(at, report(activity.KindMirror, "mirror %s has resumed", f.Name))
			}
			continue
		}
		if !known {
			stall.since = at
		}
		if !stall.recorded && at.Sub(stall.since) >= shortestStall {
			e.Topic, stall.recorded = "stall of "+f.Name, true
			events.Record(stall.since, e)
		}
		next[f.Name] = stall
	}
	*m = next
}

func mirrorTrouble(f mirror.Figures) (e activity.Report, troubled bool) {
	switch {
	case f.Fault != "":
		e = problem(activity.KindMirror, "mirror %s has stalled", f.Name)
		e.Detail = f.Fault
	case f.Refused > 0:
		e = problem(activity.KindMirror, "the target of mirror %s refuses keys", f.Name)
		e.Detail = f.Refusal
	case f.Lag > maxMirrorLag:
		e = problem(activity.KindMirror, "mirror %s is more than %s behind", f.Name, maxMirrorLag)
	}
	return e, e.Problem
}
