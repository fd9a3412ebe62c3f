package symptom

import (
	"fmt"
	"strings"
	"sync"
)

// A Tracker decides which symptoms a node has. The zero value is ready, and is safe for concurrent use.
type Tracker struct {
	mu       sync.Mutex
	episodes []episode // parallel to kinds
	report   Report
}

type episode struct {
	count   uint64 // at the last observation
	seconds int    // with an occurrence
	quiet   int    // seconds since the last occurrence
	hold    int    // the value of quiet at which the report ends
	rate    float64
}

// Observe must be called once per second. count returns how often a symptom has occurred in total.
func (t *Tracker) Observe(count func(name string) uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.episodes == nil {
		t.episodes = make([]episode, len(kinds))
	}
	var items []string
	for i, k := range kinds {
		e := &t.episodes[i]
		if e.observe(count(k.name), k.timing); e.seconds >= k.need && e.quiet < e.hold {
			items = append(items, fmt.Sprintf("%s=%.2f", k.name, e.rate))
		}
	}
	t.report = Report(strings.Join(items, ","))
}

func (e *episode) observe(count uint64, t timing) {
	grown := count
	if count >= e.count { // otherwise the counter was reset
		grown -= e.count
	}
	interval := e.quiet + 1
	e.count = count
	switch {
	case grown > 0:
		e.seconds, e.quiet = e.seconds+1, 0
		e.hold, e.rate = max(2*interval, t.minHold), float64(grown)/float64(interval)
	case e.seconds == 0 || interval >= t.forget:
		*e = episode{count: count}
	default:
		e.quiet = interval
	}
}

// Report returns the symptoms as of the last call of Observe.
func (t *Tracker) Report() Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.report
}
