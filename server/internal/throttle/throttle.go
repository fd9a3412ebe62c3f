// Package throttle limits the client work that a cluster node has in flight.
//
// Go's scheduler has no priorities. Heartbeats and replication stay timely only if the work that competes
// with them is limited, so the excess has to wait in the clients' sockets.
package throttle

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
)

const (
	// checkEvery is how often a full gate looks for work that is stuck.
	checkEvery = 50 * time.Millisecond
	// generationSpan is the length of a generation. Work stops counting after two of them, because it then
	// waits for something other than CPU time, such as a lock.
	generationSpan = 500 * time.Millisecond
	// standingAfter is admit.Queue.Standing.
	standingAfter = 250 * time.Millisecond
	// longRunQueue is the wait for a processor which shows that the work in flight is computing.
	longRunQueue = 10 * time.Millisecond
	// maxDoublings limits the growth of the limit on an idle node, because work in flight also needs memory.
	maxDoublings = 3
)

// Gate counts the cost of the work in flight, and queues clients while it exceeds a limit.
// Its methods may be called concurrently.
type Gate struct {
	// Limit returns the cost at which the gate is full.
	Limit func() int
	// Outage reports whether work may be waiting for a failover. Such work must not delay other clients.
	Outage func() bool
	// Overloaded is called repeatedly while the gate is full for lack of CPU time.
	Overloaded func()
	// Idle reports whether the CPUs were mostly idle since its last call. The work in flight then waits for a disk,
	// a peer or a lock, so the gate raises its limit. Calls do not overlap.
	Idle func() bool

	full atomic.Bool

	mu         sync.Mutex // guards the fields below, and all Turns
	cost       [2]int     // of the current and the previous generation
	generation uint32
	checks     int
	doublings  int // of Limit
	checking   bool
	queue      admit.Queue
	granted    int64
}

// Stats describes the queue of a Gate.
type Stats struct {
	Waiting int   // clients that are queued and not deferred
	Granted int64 // total of turns that went to queued clients
}

// Stats returns the current statistics.
func (g *Gate) Stats() Stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	return Stats{Waiting: g.queue.Len(), Granted: g.granted}
}

// Turn is one client's share of a Gate. The zero value holds nothing.
type Turn struct {
	ticket     *admit.Ticket // nil once it has a cost
	cost       int32
	generation uint32
}

// Full reports whether new work has to wait.
func (g *Gate) Full() bool { return g.full.Load() }

// Wait queues a client. When its turn comes, t holds cost and wake is called, which must not block.
func (g *Gate) Wait(t *Turn, cost int, wake func()) *admit.Ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.queue.Lock == nil {
		g.queue.Lock, g.queue.Standing, g.queue.Fits = &g.mu, standingAfter, func(int64) bool { return g.hasRoom() }
	}
	g.set(t, 0)
	ticket := g.queue.Add(int64(cost), func(s admit.State) {
		if s == admit.Granted {
			g.set(t, cost)
			g.granted++
			wake()
		}
	})
	t.ticket = ticket
	g.admit()
	return ticket
}

// Defer moves a client behind all clients that are not deferred, including later ones. It returns false if
// limit clients are already deferred. It does nothing if t is deferred or has its turn.
func (g *Gate) Defer(t *Turn, limit int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.queue.Demote(t.ticket, limit)
}

// Hold replaces the cost of t without waiting, and removes t from the queue. A cost of 0 ends the turn.
func (g *Gate) Hold(t *Turn, cost int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.set(t, cost)
	g.admit()
}

func (g *Gate) set(t *Turn, cost int) {
	g.queue.Cancel(t.ticket)
	if age := g.generation - t.generation; age < uint32(len(g.cost)) {
		g.cost[age] -= int(t.cost)
	}
	*t = Turn{cost: int32(cost), generation: g.generation}
	g.cost[0] += cost
}

func (g *Gate) hasRoom() bool { return g.cost[0]+g.cost[1] < g.Limit()<<g.doublings }

// admit wakes clients until the gate is full.
func (g *Gate) admit() {
	g.queue.Dispatch()
	full := !g.hasRoom()
	if full != g.full.Load() {
		g.full.Store(full)
	}
	if (full || g.doublings > 0) && !g.checking {
		g.checking = true
		time.AfterFunc(checkEvery, g.check)
	}
}

// check reports overload, adjusts the limit, and stops counting work that is stuck.
func (g *Gate) check() {
	began := time.Now()
	if runtime.Gosched(); time.Since(began) >= longRunQueue {
		g.Overloaded()
	}
	outage, idle := g.Outage(), g.Idle()
	g.mu.Lock()
	defer g.mu.Unlock()
	if idle && g.Full() {
		g.doublings = min(g.doublings+1, maxDoublings)
	} else if !idle || g.cost[0]+g.cost[1] < g.Limit() {
		g.doublings = max(g.doublings-1, 0)
	}
	if g.checks++; outage || g.checks >= int(generationSpan/checkEvery) {
		g.generation++
		g.checks, g.cost = 0, [2]int{0, g.cost[0]}
	}
	g.checking = false
	g.admit()
}
