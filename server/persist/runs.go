package persist

import (
	"context"
	"errors"
	"time"
)

// runs is what became of the snapshots of one kind: those that are saved, or those that
// the append-only file begins with. Guarded by Disk.mu.
type runs struct {
	running   bool
	scheduled bool // one begins when no other snapshot is being written
	began     time.Time
	took      time.Duration // of the last one in the background; negative: there was none

	count    int64 // good ones
	failures int64 // in a row
	failedAt time.Time
	last     Written // of the last good one
}

// retryAfter is how long an automatic snapshot waits after a failure, as in Redis.
const retryAfter = 5 * time.Second

// unrequestedRetryAfter replaces retryAfter for snapshots that the user has not asked for, which
// must not keep filling a small disk or the log.
const unrequestedRetryAfter = 5 * time.Minute

// never is took before the first run.
const never = -time.Second

// end notes how a run ended. One that was given up, since the node ends, says nothing.
func (r *runs) end(done Written, err error) {
	r.running = false
	switch {
	case err == nil:
		r.count, r.failures, r.last = r.count+1, 0, done
	case !errors.Is(err, context.Canceled):
		r.failures, r.failedAt = r.failures+1, time.Now()
	}
}

func (r *runs) failed() bool { return r.failures > 0 }

// mayRetry tells whether an automatic run may be tried.
func (r *runs) mayRetry(now time.Time, delay time.Duration) bool {
	return !r.failed() || now.Sub(r.failedAt) >= delay
}

// lasting is how long the present run has taken; negative: there is none.
func (r *runs) lasting() time.Duration {
	if !r.running {
		return never
	}
	return time.Since(r.began)
}
