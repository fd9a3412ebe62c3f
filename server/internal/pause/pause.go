// Package pause suspends clients until they may run their next command.
//
// A suspended client's command stays in its input buffer, so the command is checked again when the
// client resumes. Gate holds the state of CLIENT PAUSE, and WaitList holds the suspended clients.
package pause

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
)

// Gate delays all commands, or only writes, until a deadline. The zero value delays nothing.
type Gate struct {
	until atomic.Int64 // by clock.Steady; 0 if there is no pause
	all   atomic.Bool  // reads are delayed too

	mu        sync.Mutex
	suspended WaitList // guarded by mu
}

// On reports whether a command may have to wait. It is called for every command and must stay inlinable.
func (g *Gate) On() bool { return g.until.Load() != 0 }

// Holds reports whether a command with the given flags must wait at the given time.
func (g *Gate) Holds(flags command.Flags, now time.Time) bool {
	return clock.SteadyAt(now) < g.until.Load() && (g.all.Load() || flags&(command.Write|command.MayReplicate) != 0)
}

// Active reports whether a pause is in effect at the given time.
func (g *Gate) Active(now time.Time) bool { return clock.SteadyAt(now) < g.until.Load() }

// Begin starts a pause. As in Redis, it can extend or widen a running pause, but never reduces it.
func (g *Gate) Begin(now time.Time, d time.Duration, all bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	running := g.until.Load() > clock.SteadyAt(now)
	g.all.Store(all || running && g.all.Load())
	if end := clock.SteadyAt(now.Add(d)); end > g.until.Load() {
		g.until.Store(end)
		g.suspended.SetTimeout(d, g.expire)
	}
}

// expire ends the pause unless it has been extended.
func (g *Gate) expire() {
	if clock.Steady() >= g.until.Load() {
		g.End()
	}
}

// End ends the pause and resumes all clients.
func (g *Gate) End() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.until.Store(0)
	g.all.Store(false)
	g.suspended.ResumeAll()
}

// Add registers a suspended client. If the pause has just ended, it resumes the client immediately.
func (g *Gate) Add(w Waiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.until.Load() == 0 {
		w.Resume()
		return
	}
	g.suspended.Add(w)
}

// Remove forgets a client that has disconnected.
func (g *Gate) Remove(w Waiter) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.suspended.Remove(w)
}

// Len returns the number of suspended clients.
func (g *Gate) Len() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.suspended.waiters)
}
