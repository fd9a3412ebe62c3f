package clock

import (
	"math"
	"time"
)

// A forward step shortens every TTL that was set after the wall clocks jumped. Writes therefore wait while
// such a step may be coming, and a waiting write cancels stepDelay.

// jumpTimeout is how long writes wait for the peers' readings after this node's wall clock has jumped.
const jumpTimeout = time.Second

// These values of Clock.jumpLimit make Jumped independent of the wall clock.
const (
	alwaysJumped time.Duration = math.MinInt64
	neverJumped  time.Duration = math.MaxInt64
)

// jumpState is the tracker's knowledge of forward jumps.
type jumpState struct {
	judged   time.Duration // how far the wall clock is known to be ahead
	doubted  bool          // it is further ahead, and the peers have yet to reply
	jumpedAt time.Duration // monotonic; when that was noticed
	hurried  bool          // a write is waiting
}

// judgeJump compares the wall clock with its last judged offset.
func (t *tracker) judgeJump(own sample, q Quorum) {
	v := t.view(own, 0)
	if !t.doubted {
		t.jumpedAt = own.sent
	}
	if t.doubted = v.own > t.judged+Bound; t.doubted {
		fresh := t.view(own, t.jumpedAt).walls
		size, _ := agreement(fresh)
		allReplied := len(fresh) > 1 && len(fresh) == len(v.walls)
		t.doubted = size < q.Majority && !allReplied && own.sent-t.jumpedAt < jumpTimeout
	}
	if !t.doubted {
		t.judged = max(v.own, 0)
	}
}

// jumpLimit returns how far the wall clock may be ahead of the node's time before writes wait.
func (t *tracker) jumpLimit() time.Duration {
	switch {
	case !t.status.established:
		return neverJumped
	case t.doubted || t.pending != nil && t.pending.by > 0:
		return alwaysJumped
	}
	return t.judged + Bound
}

// Jumped reports whether the node's time may be about to step forward. now is a recent result of time.Now.
func (c *Clock) Jumped(now time.Time) bool {
	wall := now
	if c.customWall {
		wall, now = c.wall(), time.Now()
	}
	return wall.UnixNano()-int64(c.line.Load().time(now.Sub(c.origin))) > c.jumpLimit.Load()
}

// Hurry makes Update take a forward step as soon as a majority confirms it. Call it for a write that has found Jumped true.
func (c *Clock) Hurry() {
	if !c.hurried.Swap(true) {
		c.RequestUpdate()
	}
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
