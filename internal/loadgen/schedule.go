package loadgen

import (
	"cmp"
	"math"
	"math/rand/v2"
	"time"
)

// schedule determines when batches are due. Its times count from the start of the run.
type schedule struct {
	interval time.Duration // between two batches; 0 for a closed loop
	random   bool          // interval is the mean of an exponential distribution
	next     time.Duration
	end      time.Duration
}

// newSchedule returns the schedule of one of n senders, which take turns.
func (d *Driver) newSchedule(sender, n int) schedule {
	s := schedule{random: d.Random, end: cmp.Or(d.Duration, math.MaxInt64)}
	if d.Rate > 0 {
		s.interval = max(time.Duration(float64(n)/d.Rate*float64(time.Second)), 1)
		s.next = s.interval * time.Duration(sender) / time.Duration(n)
	}
	return s
}

// peek returns when the next batch is due, which is before now if no connection was free on time.
// It returns false if the run is over.
func (s *schedule) peek(now time.Duration) (due time.Duration, ok bool) {
	if s.interval == 0 {
		return now, now < s.end
	}
	return s.next, s.next < s.end && now < s.end
}

func (s *schedule) advance() {
	if s.random {
		s.next += time.Duration(rand.ExpFloat64() * float64(s.interval))
		return
	}
	s.next += s.interval
}

// reportUnsent reports all remaining batches to w.
func (s *schedule) reportUnsent(w Workload) {
	for ; s.interval > 0 && s.next < s.end; s.advance() {
		w.Unsent(s.next)
	}
}
