package server

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
)

// Now returns the node's time, by which commands run and keys expire. See package clock.
func (srv *Server) Now() time.Time { return srv.clock.Now() }

// Advance moves the node's clock forward, so that tests need not wait for what expires.
func (srv *Server) Advance(d time.Duration) { srv.clock.Advance(d) }

// distrustFor is how long after a backward step a call may still carry a time from before the step.
const distrustFor = time.Minute

// standaloneClock makes the time of a standalone node follow its wall clock.
type standaloneClock struct {
	srv  *Server
	owed atomic.Int64 // ms by which a forward step would shift the deadlines, at most

	mu      sync.Mutex // guards the remaining fields
	setback clock.Setback
	shifted time.Time // when the deadlines were last shifted
}

func newStandaloneClock(srv *Server) *standaloneClock {
	c := &standaloneClock{srv: srv}
	srv.clock.Update(clock.Alone)
	srv.clock.OnStep(c.step)
	return c
}

// millisAt returns the time for an iteration of an event loop, and notices a forward jump of the wall clock.
func (c *standaloneClock) millisAt(t time.Time) int64 {
	if c.srv.clock.WallAhead(t) > clock.Bound {
		c.srv.jumpedClock.Store(c)
	}
	return c.srv.clock.MillisAt(t)
}

// ttlLead returns by how many milliseconds the coming forward step of a standalone node would shorten a new TTL.
func (srv *Server) ttlLead() int64 {
	c := srv.jumpedClock.Load()
	if c == nil || srv.loads() {
		return 0
	}
	lead := srv.clock.WallAhead(time.Now()).Round(time.Millisecond).Milliseconds()
	if !srv.isReplica() {
		lead -= c.owed.Load()
	}
	if lead < clock.Bound.Milliseconds() {
		return 0
	}
	return lead
}

func (c *standaloneClock) tick() {
	if c.srv.loads() {
		return // a step must shift either all the loaded keys or none
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if step := c.srv.clock.Update(clock.Alone); step != 0 {
		c.srv.logger.Warn("the system clock has stepped; this node now follows it", "by", step.Round(time.Millisecond))
	}
	if c.srv.clock.WallAhead(time.Now()) <= clock.Bound {
		c.srv.jumpedClock.Store(nil)
	}
	c.owed.Store(c.setback.Shift(math.MaxInt64))
	if !c.shifted.IsZero() && time.Since(c.shifted) > distrustFor {
		c.shifted = time.Time{}
		c.srv.ks.DistrustTimes(false)
	}
}

// step shifts the deadlines together with the time. A Redis replica keeps the deadlines that its master has set.
func (c *standaloneClock) step(by time.Duration, apply func()) {
	// Rounding down keeps every expired key expired.
	shift := c.setback.Shift((by - time.Millisecond).Milliseconds())
	shifts := shift != 0 && !c.srv.isReplica()
	db := c.srv.ks.View()
	db.LockAll() // no call may combine the earlier time with the later result of ttlLead
	if shifts {
		db.ShiftDeadlines(shift)
		c.srv.ks.DistrustTimes(true)
		c.setback.Record(shift)
	}
	apply()
	c.srv.ks.NoteTime(c.srv.clock.Millis()) // the event loops still have the earlier time
	db.Unlock()
	if !shifts {
		return
	}
	c.shifted = time.Now()
	if c.srv.disk.AppendOnly() {
		if _, err := c.srv.disk.Rewrite(); err != nil {
			c.srv.logger.Warn("cannot rewrite the append-only file after a clock step; run BGREWRITEAOF, or a restart restores the earlier expiry times", "error", err)
		}
	}
}
