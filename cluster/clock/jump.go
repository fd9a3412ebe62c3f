package clock

import (
	"math"
	"time"
)

// A forward step would shorten the TTLs that are set during stepDelay, so they count from the time after the step.
// Writes wait only until the peers' readings show whether a step is pending.

// jumpTimeout is how long writes wait for the peers' readings after this node's wall clock has jumped.
const jumpTimeout = time.Second

// These values of Clock.judged make Jumped independent of the wall clock.
var (
	anyOffset = interval{math.MinInt64, math.MaxInt64}
	noOffset  = interval{math.MaxInt64, math.MinInt64}
)

// jumpState is the tracker's knowledge of forward jumps.
type jumpState struct {
	judged   time.Duration // how far the wall clock is known to be ahead
	doubted  bool          // it has jumped, and the peers have yet to reply
	jumpedAt time.Duration // monotonic; when that was noticed
}

// judgeJump compares the wall clock with its last judged offset.
func (t *tracker) judgeJump(own sample, q Quorum) {
	v := t.view(own, 0)
	if !t.doubted {
		t.jumpedAt = own.sent
	}
	if t.doubted = t.expectedOffsets().distance(v.own) > 0; t.doubted {
		fresh := t.view(own, t.jumpedAt).walls
		size, _ := agreement(fresh)
		allReplied := len(fresh) > 1 && len(fresh) == len(v.walls)
		t.doubted = size < q.Majority && !allReplied && own.sent-t.jumpedAt < jumpTimeout
	}
	if !t.doubted {
		t.judged = max(v.own, 0)
	}
}

// expectedOffsets returns the offsets of the wall clock that are no jump. A backward jump counts only if it may
// cancel a pending forward step.
func (t *tracker) expectedOffsets() interval {
	if t.line.lead > 0 && t.judged > Bound {
		return interval{t.judged - Bound, t.judged + Bound}
	}
	return interval{math.MinInt64, t.judged + Bound}
}

// judgedOffsets returns the offsets of the wall clock from the node's time at which writes need not wait.
func (t *tracker) judgedOffsets() interval {
	switch {
	case !t.status.established:
		return anyOffset
	case t.doubted:
		return noOffset
	}
	return t.expectedOffsets()
}

// Jumped reports whether the wall clock has jumped, and Update has yet to decide whether a forward step is pending.
// now is a recent result of time.Now.
func (c *Clock) Jumped(now time.Time) bool {
	offset, judged := c.WallAhead(now), c.judged.Load()
	return offset < judged.lo || offset > judged.hi
}

// WallAhead returns how far the wall clock is ahead of the node's time. now is a recent result of time.Now.
func (c *Clock) WallAhead(now time.Time) time.Duration {
	wall := now
	if c.customWall {
		wall, now = c.wall(), time.Now()
	}
	return time.Duration(wall.UnixNano()) - c.line.Load().time(now.Sub(c.origin))
}

// StepPending reports whether a majority proposes a forward step that the node has not taken yet.
func (c *Clock) StepPending() bool { return c.line.Load().lead > 0 }

// MillisAfterStep is like Millis, but includes a pending forward step.
func (c *Clock) MillisAfterStep() int64 {
	l := c.line.Load()
	return (int64(l.time(c.monotonic())+l.lead) + c.advanced.Load()) / 1e6
}

// RequestUpdate asks the clock's owner to get new readings and call Update. It does not block.
func (c *Clock) RequestUpdate() {
	select {
	case c.requests <- struct{}{}:
	default:
	}
}

// UpdateRequests returns the channel on which RequestUpdate signals.
func (c *Clock) UpdateRequests() <-chan struct{} { return c.requests }
