package alarm

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestUntilNextEndsAtAMultipleOfThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // its clock begins at a full second
		const period = 100 * time.Millisecond
		for _, step := range []struct{ sleep, want time.Duration }{
			{0, period}, {1, period - 1}, {period - 2, 1}, {1, period}, {230 * time.Millisecond, 70 * time.Millisecond},
		} {
			time.Sleep(step.sleep)
			if got := UntilNext(period); got != step.want {
				t.Errorf("at %v: %v, want %v", time.Now(), got, step.want)
			}
		}
	})
}

func TestLastTickWithinIsNeverLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		time.Sleep(30 * ms)
		for d, want := range map[time.Duration]time.Duration{-ms: -ms, 69 * ms: 69 * ms, 70 * ms: 70 * ms, 169 * ms: 70 * ms, 2000 * ms: 1970 * ms} {
			if got := LastTickWithin(d); got != want {
				t.Errorf("within %v: %v, want %v", d, got, want)
			}
		}
	})
}
