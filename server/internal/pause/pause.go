// Package pause holds the state of CLIENT PAUSE.
package pause

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admit"
)

// Gate delays all commands, or only writes, until a deadline. The zero value delays nothing.
type Gate struct {
	until atomic.Int64 // by clock.Steady; 0 if there is no pause
	all   atomic.Bool  // reads are delayed too

	mu      sync.Mutex
	timer   *time.Timer   // guarded by mu
	barrier admit.Barrier // opened and closed with mu held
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
		g.barrier.Close(0)
		g.until.Store(end)
		g.stopTimer()
		g.timer = time.AfterFunc(d, g.expire)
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
	g.stopTimer()
	g.barrier.Open()
}

func (g *Gate) stopTimer() {
	if g.timer != nil {
		g.timer.Stop()
	}
}

// Wait returns a ticket that is granted when the pause ends, or immediately if it has ended.
func (g *Gate) Wait(wake func(admit.State)) *admit.Ticket { return g.barrier.Wait(wake) }

// Len returns the number of waiting clients.
func (g *Gate) Len() int { return g.barrier.Len() }
