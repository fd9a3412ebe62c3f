package advisor

import (
	"slices"
	"time"
)

const (
	day            = 24 * time.Hour
	historyLength  = 7 * day
	intervalLength = 10 * time.Minute
	maxUnobserved  = time.Minute // per interval
	settlingTime   = time.Hour   // in which the guards may still reflect an earlier configuration
)

// interval records how smaller caches would have served about ten minutes of traffic.
type interval struct {
	start, elapsed, unobserved time.Duration // start is relative to that of the history

	reads, misses float64
	unknown       float64 // reads that the guards could not judge
	separate      float64 // peak of ruleUsage.Separate
	sizes         [smallerSizes]outcome
}

// outcome describes one size in an interval. All fields but extraMisses are peaks.
type outcome struct {
	extraMisses float64
	fill        float64 // dataset per capacity
	pressure    float64 // see ruleUsage
	evictedKeys float64
}

func (o *outcome) add(other outcome) {
	o.extraMisses += other.extraMisses
	o.fill, o.pressure, o.evictedKeys = max(o.fill, other.fill), max(o.pressure, other.pressure), max(o.evictedKeys, other.evictedKeys)
}

// configuration identifies the settings for which a history is valid.
type configuration struct {
	policy                 string
	maxMemory, totalMemory int64
	rules                  uint32
}

// history holds the intervals of up to a week. Unlike a window, it advances with time, so a quiet
// night cannot displace the day.
type history struct {
	configuration configuration
	intervals     []interval
	age           time.Duration
	unbroken      time.Duration // since the last gap, which may have hidden a peak
	partial       bool          // as of the latest round
}

// record adds a round, and the verdict of the guards on it.
func (h *history) record(c *cache, r round, v verdict) {
	if now := (configuration{c.policy, c.maxMemory, c.totalMemory, c.rules.Checksum}); now != h.configuration && !r.partial {
		*h = history{configuration: now}
	}
	if n := len(h.intervals); n == 0 || h.intervals[n-1].elapsed >= intervalLength {
		h.intervals = slices.DeleteFunc(h.intervals, func(in interval) bool { return h.age-in.start > historyLength })
		h.intervals = append(h.intervals, interval{start: h.age})
	}
	in := &h.intervals[len(h.intervals)-1]
	h.age, h.unbroken, in.elapsed = h.age+r.elapsed, h.unbroken+r.elapsed, in.elapsed+r.elapsed
	if h.partial = r.partial; r.partial {
		in.unobserved += r.elapsed
	}
	if r.late || in.unobserved > maxUnobserved {
		h.unbroken = 0
	}
	in.reads += float64(r.hits + r.misses)
	in.misses += float64(r.misses)
	in.unknown += v.unknown
	in.separate = max(in.separate, c.rules.Separate)
	for i := range in.sizes {
		in.sizes[i].add(outcome{v.extraMisses[i], c.dataset / max(c.capacity[i], 1), c.rules.Pressure[i], c.evictedKeys(i)})
	}
}

// since returns the intervals that end after the given age.
func (h *history) since(age time.Duration) []interval {
	return h.intervals[max(slices.IndexFunc(h.intervals, func(in interval) bool { return in.start+in.elapsed > age }), 0):]
}
