// Package clock keeps the time by which a node expires keys.
//
// That time starts at the wall clock and then advances by the monotonic clock. The wall clocks of
// the cluster's members, including this node's, only vote on corrections. A difference of up to
// [Bound] from the majority is slewed away. A larger one is applied as a step, once the majority has
// held it for several seconds. New TTLs allow for a pending forward step (jump.go). A standalone node
// is a majority of one.
//
// The rules are a pure state machine in tracker.go and agreement.go. The caller exchanges the
// readings with other nodes, and calls [Clock.Update] periodically.
package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// Bound is the largest difference at which two clocks agree.
const Bound = 500 * time.Millisecond

// Clock is a node's time. Its methods are safe for concurrent use.
type Clock struct {
	wall     func() time.Time
	origin   time.Time // the zero point of the monotonic readings
	line     atomic.Pointer[line]
	status   atomic.Pointer[Status]
	advanced atomic.Int64 // ns; see Advance

	customWall bool                     // wall is not time.Now
	judged     atomic.Pointer[interval] // see tracker.judgedOffsets
	requests   chan struct{}

	updating sync.Mutex // serializes Update, and guards onStep
	onStep   func(by time.Duration, apply func())

	mu      sync.Mutex
	tracker tracker // guarded by mu
}

// New returns an unchecked clock that starts at the wall clock. If wall is nil, it uses time.Now.
func New(wall func() time.Time) *Clock {
	c := &Clock{wall: wall, origin: time.Now(), customWall: wall != nil, requests: make(chan struct{}, 1)}
	if wall == nil {
		c.wall = time.Now
	}
	c.judged.Store(&anyOffset)
	own := c.readWall()
	start := line{from: own.received, at: own.wall}
	c.tracker.line = start
	c.line.Store(&start)
	c.status.Store(&Status{})
	return c
}

func (c *Clock) monotonic() time.Duration { return time.Since(c.origin) }

func (c *Clock) readWall() sample {
	s := sample{sent: c.monotonic()}
	s.wall = time.Duration(c.wall().UnixNano())
	s.received = c.monotonic()
	return s
}

func (c *Clock) at(mono time.Duration) int64 {
	return int64(c.line.Load().time(mono)) + c.advanced.Load()
}

// Now returns the node's time. The result has no monotonic reading, so do not measure durations with it.
func (c *Clock) Now() time.Time { return time.Unix(0, c.at(c.monotonic())) }

// Millis returns the node's time in Unix milliseconds.
func (c *Clock) Millis() int64 { return c.at(c.monotonic()) / 1e6 }

// MillisAt is like Millis for a recent result of time.Now. It reads no clock.
func (c *Clock) MillisAt(t time.Time) int64 { return c.at(t.Sub(c.origin)) / 1e6 }

// Advance moves the time forward, for tests of expiry. Other nodes do not see the change.
func (c *Clock) Advance(d time.Duration) { c.advanced.Add(int64(d)) }

// Status returns the result of the last Update.
func (c *Clock) Status() Status { return *c.status.Load() }

// OnStep sets the function that Update calls to step a checked clock. The time changes when f calls
// apply, which it must do exactly once, so f can hold locks across the step.
func (c *Clock) OnStep(f func(by time.Duration, apply func())) {
	c.updating.Lock()
	defer c.updating.Unlock()
	c.onStep = f
}

// Reading is what one node reports to another about its clocks.
type Reading struct {
	Wall time.Time
	Time time.Time // the node's time; zero if it has never been checked, or the node does not report it
}

// Read returns this node's reading.
func (c *Clock) Read() Reading {
	r := Reading{Wall: c.wall()}
	if c.Status().established {
		r.Time = time.Unix(0, int64(c.line.Load().time(c.monotonic())))
	}
	return r
}

// Observe records a reading that has just arrived from a peer. sent is the result of time.Now when
// the request was sent.
func (c *Clock) Observe(peer string, sent time.Time, r Reading) {
	s := sample{sent: sent.Sub(c.origin), received: c.monotonic(), wall: time.Duration(r.Wall.UnixNano())}
	if !r.Time.IsZero() {
		s.time, s.established = time.Duration(r.Time.UnixNano()), true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tracker.observe(peer, s)
}

// Update reads the wall clock and compares it with the peers' recent readings. It corrects the time if
// a majority agrees, and returns the size of the step that it took, or 0.
func (c *Clock) Update(q Quorum) (step time.Duration) {
	c.updating.Lock()
	defer c.updating.Unlock()
	c.mu.Lock()
	status, step := c.tracker.update(c.readWall(), q)
	next, judged := c.tracker.line, c.tracker.judgedOffsets()
	c.mu.Unlock()
	if step > Bound {
		c.judged.Store(&noOffset) // onStep may wait before it applies the step
	}
	apply := func() {
		c.line.Store(&next)
		c.status.Store(&status)
		c.judged.Store(&judged)
	}
	if step != 0 && c.onStep != nil && c.Status().established {
		c.onStep(step, apply)
	} else {
		apply()
	}
	return step
}

var processStart = time.Now()

// Steady returns milliseconds on a scale that no step of any clock affects. Use it for timeouts
// that are stored as integers. The scale starts at the Unix time of the process's start, so it is never 0.
func Steady() int64 { return (processStart.UnixNano() + int64(time.Since(processStart))) / 1e6 }

// SteadyAt converts a result of time.Now, or a time derived from one, to the scale of Steady.
func SteadyAt(t time.Time) int64 { return (processStart.UnixNano() + int64(t.Sub(processStart))) / 1e6 }
