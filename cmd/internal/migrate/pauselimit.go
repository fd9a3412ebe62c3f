package migrate

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// pauseLimit enforces --max-pause from the start of the pause until the target is handed over. At
// the deadline it releases the source from its own goroutine, because the cutover may be waiting
// for a stalled target.
type pauseLimit struct {
	maxPause time.Duration
	deadline time.Time

	// stop cancels the release, and reports whether it was called before the deadline. If the
	// release has begun, stop waits for it. Later calls return the first result.
	stop func() (inTime bool)
}

func limitPause(f *fence, maxPause time.Duration) *pauseLimit {
	if !f.m.blocksWrites(f.source) { // the operator has stopped the writers, so an abort would not help them
		maxPause = max(maxPause, compareTimeout)
	}
	// The last tenth is left for the release. The paused writes would fail if the source ended
	// the pause before the fence was undone.
	l := &pauseLimit{maxPause: maxPause, deadline: time.Now().Add(maxPause - maxPause/10)}
	released := make(chan struct{})
	timer := time.AfterFunc(l.left(), func() {
		defer close(released)
		f.undo() //nolint:errcheck // the cutover calls undo again and reports the error
		f.unpause()
	})
	l.stop = sync.OnceValue(func() bool {
		if !timer.Stop() {
			<-released
		}
		return l.inTime()
	})
	return l
}

func (l *pauseLimit) left() time.Duration { return time.Until(l.deadline) }

// inTime reports whether the deadline is still ahead, in which case the source has not been released.
func (l *pauseLimit) inTime() bool { return l.left() > 0 }

// explain stops the limit. If the deadline has passed, it returns that as the cause of err.
func (l *pauseLimit) explain(err error) error {
	if l.stop() || isPermanent(err) {
		return err
	}
	const text = "the target was not ready within --max-pause (%v)"
	if errors.Is(err, errBehind) || errors.Is(err, errUndone) {
		return fmt.Errorf(text+". Retry when there are fewer writes, or raise --max-pause", l.maxPause)
	}
	return fmt.Errorf(text+": %w", l.maxPause, err)
}
