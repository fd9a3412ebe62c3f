package health

import (
	"cmp"
	"time"
)

// baselinePeriod is much longer than Window, so that a passing network problem does not become the baseline.
const baselinePeriod = 5 * time.Minute

// baseline is the fastest round trip to a peer in the current and the previous baselinePeriod.
// Older round trips are forgotten, because the route may have changed.
type baseline struct {
	current, previous time.Duration
	since             time.Duration // the start of the current period
}

func (b *baseline) add(now, roundTrip time.Duration) {
	roundTrip = max(roundTrip, 1)
	if b.current == 0 || now-b.since >= baselinePeriod {
		*b = baseline{current: roundTrip, previous: cmp.Or(b.current, roundTrip), since: now}
	}
	b.current = min(b.current, roundTrip)
}

// value returns 0 before the first round trip.
func (b *baseline) value() time.Duration { return min(b.current, b.previous) }
