package watch

import (
	"testing"
	"time"
)

func TestLapsesAreStallsAndSilences(t *testing.T) {
	const tick = 100 * time.Millisecond
	var l lapseWatch
	now := time.Hour

	// run checks once per tick. A deaf node has heard nobody since the call.
	run := func(d time.Duration, deaf bool) {
		for since := tick; since <= d; since += tick {
			now += tick
			if deaf {
				l.check(now, since, minLapse)
			} else {
				l.check(now, 0, minLapse)
			}
		}
	}
	expect := func(when string, count int, lasted time.Duration) {
		t.Helper()
		if len(l.ends) != count || count > 0 && (l.ends[count-1] != now || now-l.began != lasted) {
			t.Fatalf("%s: at %s, the lapses end at %v and the last began at %s; want %d, the last of %s", when, now, l.ends, l.began, count, lasted)
		}
	}

	run(time.Second, false)
	run(minLapse-tick, true)
	run(time.Second, false)
	expect("after a short silence", 0, 0)

	run(3*time.Second, true)
	run(tick, false)
	expect("after a long silence", 1, 3*time.Second+tick)

	now += time.Second
	run(tick, false)
	expect("after a stall", 2, time.Second+tick)

	run(lapseMemory, false)
	run(time.Second, true)
	expect("long afterwards", 1, time.Second)
	if want := 4*time.Second + 2*tick; l.earlier != want {
		t.Errorf("the earlier lapses have lasted %s, want %s", l.earlier, want)
	}
}
