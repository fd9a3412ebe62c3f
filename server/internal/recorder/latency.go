package recorder

import (
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/server/activity"
)

const (
	// Spike is the latency from which a command becomes an event.
	Spike = 100 * time.Millisecond

	fewestDelayed = 10              // requests in a second; fewer are no spike
	causeWindow   = 3 * time.Second // how long a slow command or an outage explains delayed requests
	slowPrefix    = "slow command "
)

// NoteSlow records a command that took at least Spike. script names the script or function that it ran, if any.
func (r *Recorder) NoteSlow(by Caller, command, script string, took time.Duration) {
	e := problem(activity.KindLatency, "%s%s", slowPrefix, command)
	e.Topic, e.Count, e.Longest, e.Detail = command+" "+script, 1, took.Milliseconds(), script
	r.note(by, e)
}

// noteWaits records a second in which at least 1 % of the requests were slow, with the cause if it is known.
func (r *Recorder) noteWaits(was, now *counters) {
	if was.calls == nil {
		return
	}
	calls := *now.calls
	calls.Sub(was.calls)
	if calls.Calls <= fewestDelayed {
		return
	}
	waited := time.Duration(calls.Times.Percentile(min(99, 100-100*fewestDelayed/float64(calls.Calls))))
	if waited < Spike {
		return
	}
	e := problem(activity.KindLatency, "requests were delayed %s", r.causeOfWaits(now))
	e.Count, e.Unit, e.Longest = 1, "spike", time.Duration(calls.Times.Percentile(99.9)).Milliseconds()
	r.events.Record(now.at, e)
}

func (r *Recorder) causeOfWaits(now *counters) string {
	if r.unserved > 0 || now.at.Sub(r.lastOutage) < causeWindow {
		return "while a partition had no leader"
	}
	reports, _ := r.events.Since(0)
	reports = slices.DeleteFunc(reports, func(e activity.Report) bool {
		return !strings.HasPrefix(e.Text, slowPrefix) || now.at.Sub(time.UnixMilli(e.Until)) > causeWindow
	})
	switch {
	case len(reports) > 0:
		return "during the " + slices.MaxFunc(reports, func(a, b activity.Report) int { return int(a.Longest - b.Longest) }).Text
	case now.usage.Overload != overload.None:
		return "by a CPU overload"
	default:
		return "without a slow command or a failover; check the network and the disks"
	}
}
