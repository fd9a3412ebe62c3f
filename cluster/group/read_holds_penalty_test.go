package group

import (
	"testing"
	"time"
)

func TestHolderIsBarredOnlyForADelayThatItCaused(t *testing.T) {
	const now = time.Minute
	for _, c := range []struct {
		lag, left time.Duration // of the entry, and of the hold
		barred    bool
	}{
		{time.Millisecond, 0, false},
		{2 * renewableLag, time.Millisecond, false},
		{2 * renewableLag, 0, true},
		{penaltyLag, time.Millisecond, true},
	} {
		h := readHold{until: now + c.left, owesSince: now - c.lag}
		if h.settle(now); (h.barredUntil > now) != c.barred {
			t.Errorf("after a delay of %s with %s of the hold left, barred is %t", c.lag, c.left, !c.barred)
		}
	}
}
