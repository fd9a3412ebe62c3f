package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
)

// now returns the node's time, by which commands run and keys expire. See package clock.
func (srv *Server) now() time.Time { return srv.clock.Now() }

// Now is the node's clock.
func (srv *Server) Now() time.Time { return srv.now() }

// Advance moves the node's clock forward, so that tests need not wait for what expires.
func (srv *Server) Advance(d time.Duration) { srv.clock.Advance(d) }

// distrustFor is how long after a backward step a call may still carry a time from before the step.
const distrustFor = time.Minute

// stepPoll is how often a waiting write checks whether the deadlines have been shifted.
const stepPoll = 10 * time.Millisecond

// standaloneClock makes the time of a standalone node follow its wall clock.
type standaloneClock struct {
	srv      *Server
	mayShift atomic.Bool // a forward step would shift the deadlines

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
	if c.srv.clock.Jumped(t) {
		c.srv.jumpedClock.Store(c)
	}
	return c.srv.clock.MillisAt(t)
}

// stepBefore takes a forward step before a command that may set a TTL. It returns false if the session must wait.
func (c *standaloneClock) stepBefore(s *session, cmd *command.Command) (ready bool) {
	if !cmd.Is(command.Write) && !runsScript(cmd) && cmd.Name != "EXEC" || c.srv.loads() {
		return true
	}
	if c.srv.clock.Hurry(); !c.mayShift.Load() {
		c.tick()
		return true
	}
	c.srv.cron.wakeNow() // an event loop must not wait for all stripes
	s.congested = true   // the command still runs if the client hangs up
	s.conn.Park()
	time.AfterFunc(stepPoll, s.conn.Wake)
	return false
}

func (c *standaloneClock) tick() {
	if c.srv.loads() {
		return // a step must shift either all the loaded keys or none
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if step := c.srv.clock.Update(clock.Alone); step != 0 {
		c.srv.ks.NoteTime(c.srv.clock.Millis()) // the event loops still have the earlier time
		c.srv.logger.Warn("the system clock has stepped; this node now follows it", "by", step.Round(time.Millisecond))
	}
	if !c.srv.clock.Jumped(time.Now()) {
		c.srv.jumpedClock.Store(nil)
	}
	c.mayShift.Store(c.setback.Shift(1) > 0)
	if !c.shifted.IsZero() && time.Since(c.shifted) > distrustFor {
		c.shifted = time.Time{}
		c.srv.ks.DistrustTimes(false)
	}
}

// step shifts the deadlines together with the time. A Redis replica keeps the deadlines that its master has set.
func (c *standaloneClock) step(by time.Duration, apply func()) {
	// Rounding down keeps every expired key expired.
	shift := c.setback.Shift((by - time.Millisecond).Milliseconds())
	if shift == 0 || c.srv.isReplica() {
		apply()
		return
	}
	c.mayShift.Store(true)
	db := c.srv.ks.View()
	db.LockAll()
	db.ShiftDeadlines(shift)
	c.srv.ks.DistrustTimes(true)
	apply()
	db.Unlock()
	c.setback.Record(shift)
	c.shifted = time.Now()
	if c.srv.disk.AppendOnly() {
		if _, err := c.srv.disk.Rewrite(); err != nil {
			c.srv.logger.Warn("cannot rewrite the append-only file after a clock step; run BGREWRITEAOF, or a restart restores the earlier expiry times", "error", err)
		}
	}
}
