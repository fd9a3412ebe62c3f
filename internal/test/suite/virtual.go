package suite

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Virtual runs test in virtual time. Use it instead of [synctest.Test].
//
// Under the race detector, GOMAXPROCS is 1 while any such test runs. Go 1.26 fires all timers of a
// bubble in one race detector context (see timer.unlockAndRun in the runtime), and crashes if two
// threads use that context at once. This happens whenever two goroutines select on timers that
// are already due, which hashicorp/raft does. Races are still reported, because the detector
// looks for missing synchronization rather than for simultaneous accesses.
func Virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if raceDetector {
		singleThread.acquire()
		defer singleThread.release()
	}
	synctest.Test(t, test)
}

var singleThread threadLimit

// threadLimit keeps GOMAXPROCS at 1 while it has at least one holder.
type threadLimit struct {
	mu       sync.Mutex
	holders  int
	previous int // the value of GOMAXPROCS to restore
}

func (l *threadLimit) acquire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holders == 0 {
		l.previous = runtime.GOMAXPROCS(1)
	}
	l.holders++
}

func (l *threadLimit) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holders--
	if l.holders == 0 {
		runtime.GOMAXPROCS(l.previous)
	}
}
