package suite

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With synctest.Test instead of Virtual, this test crashes under the race detector.
func TestVirtualSurvivesOverdueTimersInManyGoroutines(t *testing.T) {
	const rounds = 5000
	before := runtime.GOMAXPROCS(0)
	Virtual(t, func(t *testing.T) {
		start := time.Now()
		var wg sync.WaitGroup
		for range 16 {
			wg.Go(func() {
				for range rounds {
					overdue := time.After(time.Millisecond)
					time.Sleep(time.Second)
					<-overdue
				}
			})
		}
		wg.Wait()
		if got := time.Since(start); got != rounds*time.Second {
			t.Errorf("virtual time advanced by %v, want %v", got, rounds*time.Second)
		}
	})
	if got := runtime.GOMAXPROCS(0); got != before {
		t.Errorf("GOMAXPROCS = %d after the test, want %d", got, before)
	}
}
