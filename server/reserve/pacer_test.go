package reserve

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacerResumesEviction(t *testing.T) {
	const soon, timeout = recheckInterval / 10, time.Second
	for event, want := range map[string]time.Duration{"release": soon, "remove": soon, "stall": timeout + recheckInterval} {
		synctest.Test(t, func(t *testing.T) {
			var p Pacer
			var copies atomic.Int64
			copies.Store(2)
			aborted := false
			remove := p.Add(Reader{Copies: copies.Load, Limit: func() int64 { return 1 }, Timeout: timeout, Abort: func() { aborted = true }})
			p.Delay(time.Now())
			for range 10 { // time without a waiting eviction does not count
				time.Sleep(timeout / 2)
				p.State()
			}
			time.AfterFunc(soon, func() {
				switch event {
				case "release":
					copies.Store(1)
					p.Released()
				case "remove":
					remove()
				}
			})
			start := time.Now()
			for _, paused := p.State(); paused && time.Since(start) < time.Minute; _, paused = p.State() {
				p.Wait()
			}
			if got := time.Since(start); got != want || aborted != (event == "stall") {
				t.Errorf("%s: waited %v, want %v; aborted = %v", event, got, want, aborted)
			}
		})
	}
}

func TestReaderIsAbortedOnlyAfterItsProgressStops(t *testing.T) {
	var p Pacer
	var elapsed time.Duration
	p.Add(Reader{
		Copies: func() int64 { return 2 }, Limit: func() int64 { return 1 }, Timeout: 2 * time.Second,
		Progress: func() int64 { return int64(min(elapsed, time.Minute).Seconds()) },
	})
	for start := time.Now(); elapsed < time.Hour && p.Delay(start.Add(elapsed)); {
		elapsed += recheckInterval
	}
	if elapsed.Round(time.Second) != time.Minute+2*time.Second {
		t.Errorf("eviction resumed after %v", elapsed)
	}
}
