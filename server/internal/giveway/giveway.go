// Package giveway frees other memory when the data has reached its floor, below which nothing is evicted.
// [Guard.Run] lists the steps in order. server/MEMORY.md explains the design.
package giveway

import (
	"context"
	"log/slog"
	"time"

	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/store"
)

const (
	// Interval is how often Run should be called during a shortage.
	Interval = 20 * time.Millisecond
	// settleTime lets the memory of one step be collected before another step frees more.
	settleTime = 100 * time.Millisecond
	// briefStall replaces a snapshot's own stall timeout if it holds flushed data, or if clients would be closed.
	briefStall = time.Second
	// feedPatience is how long feeds and Redis replicas have to catch up, unless clients would be closed meanwhile.
	feedPatience = 2 * time.Second
	// reliefDelay is how long a node is overfull before it gives up its leaders, and again before it gives up replicas.
	reliefDelay = 1500 * time.Millisecond
	// logInterval limits how often a step that continues is logged.
	logInterval = 10 * time.Second
	// negligible is the memory for which aborting a snapshot or a feed is not worthwhile.
	negligible = 1 << 20
)

// Node is the part of a node that a Guard measures and frees.
type Node interface {
	// Pressure measures the shortage.
	Pressure() budget.Pressure
	// Accounts returns the memory beside the data by owner.
	Accounts() reserve.Balances
	// Clients returns the clients, and the size of the largest message that waits for subscribers.
	Clients() (clients []Client, message int64)
	// FixedBytes estimates the memory of the handshakes, and that which all connections hold while they are idle.
	FixedBytes() int64

	// Squeeze reduces garbage and pools by up to the given bytes, until the next call.
	Squeeze(bytes int64)
	// Collect returns when the garbage has been collected, so that Pressure omits it.
	Collect()
	// ShedFeeds ends change feeds and Redis replicas that hold more than limit, and returns the bytes that this frees.
	ShedFeeds(limit int64) int64
	// Restrict replaces the restrictions.
	Restrict(Restrictions)
}

// Restrictions are the measures that last until a shortage ends.
type Restrictions struct {
	SmallTables bool // the waits and subscriptions of a client are limited to SmallTable
	Relief      placement.Relief
}

// Guard ends the shortages of one node. It is not safe for concurrent use.
type Guard struct {
	node Node
	ks   *store.Keyspace
	log  *slog.Logger

	now      time.Time // of the current run
	pressure budget.Pressure
	clients  census

	smallTables int64     // at the last census
	countedAt   time.Time // the last census
	forLeader   int64     // the part of a leader's shortage for which waits were closed within leaderCollectTime
	forLeaderAt time.Time // the first of those closings

	restrictions Restrictions
	shortAt      time.Time // the last run that found a shortage
	freedAt      time.Time // the last step that aborted or closed something

	exhausted, overfull, blocked stopwatch

	snapshots map[*store.Snapshot]progress
	logged    map[string]time.Time
}

// New returns the guard of a node.
func New(node Node, ks *store.Keyspace, log *slog.Logger) *Guard {
	return &Guard{node: node, ks: ks, log: log, logged: map[string]time.Time{}}
}

// Run makes other memory give way to the data, and reports whether it should be called again after Interval.
func (g *Guard) Run(now time.Time) (again bool) {
	if now.Sub(g.now) < Interval/2 {
		return g.short()
	}
	g.now = now
	g.watchSnapshots()
	g.measure()

	g.dropGarbage()
	// The next steps cost a user something, so they wait until garbage has proved not to be the cause.
	exhausted := g.exhausted.run(g.pressure.Blocked || g.excess() > reserve.Slack, now) > 0
	// No client is closed only because writes wait for a snapshot.
	crowded := exhausted && (g.excess() > reserve.Slack || g.ks.SnapshotCopies() <= negligible)
	clientsAreNext := crowded && g.clients.bytes > g.modest()
	if g.pressure.Shortage > 0 && g.settled() {
		g.abortSnapshots(exhausted, clientsAreNext)
	}
	if g.settled() && (g.exhausted.elapsed > feedPatience || clientsAreNext) {
		g.endFeeds()
	}
	g.limitTables()
	if g.settled() {
		g.closeClients(crowded)
	}
	g.shedReplicas()
	g.warnOfBlockedWrites()

	g.node.Restrict(g.restrictions)
	return g.short()
}

func (g *Guard) short() bool { return g.pressure.Shortage > 0 || g.pressure.LeaderShortage > 0 }

func (g *Guard) settled() bool { return g.now.Sub(g.freedAt) >= settleTime }

// measure finds the shortage that remains after the largest request has had its exemption.
func (g *Guard) measure() {
	g.lowerFloor()
	g.pressure = g.node.Pressure()
	recount := g.smallTables > 0 && g.now.Sub(g.countedAt) >= recountInterval
	if !g.short() && g.clients.exempt == 0 && !recount {
		g.clients = census{}
		return
	}

	before := g.clients
	g.clients = takeCensus(g.node.Clients())
	g.smallTables, g.countedAt = g.clients.smallTables, g.now
	if g.clients.exempt != before.exempt || g.clients.smallTables != before.smallTables {
		g.ks.ExemptRequest(g.clients.exempt)
		g.lowerFloor()
		g.pressure = g.node.Pressure()
	}
	if g.short() {
		g.shortAt = g.now
	}
}

// excess returns the memory in use above maxmemory that no eviction will free.
func (g *Guard) excess() int64 {
	return min(g.pressure.Shortage, g.ks.Over()-g.ks.Reservations().Pending())
}

func (g *Guard) dropGarbage() {
	if g.node.Squeeze(g.pressure.Shortage); g.pressure.Shortage > 0 {
		g.logRarely(slog.LevelInfo, "releasing garbage and pooled buffers")
	}
}

// shedReplicas asks the cluster for relief if nothing else helps, unless the cause is temporary or affects most nodes.
func (g *Guard) shedReplicas() {
	p := g.pressure
	temporary := !g.settled() || g.ks.Exemption() > 0 || g.ks.SnapshotCopies() > negligible && g.excess() <= 2*reserve.Slack
	overfull := p.Misfit || p.Outlier && !temporary && (p.Blocked || g.excess() > 2*reserve.Slack)
	switch elapsed := g.overfull.run(overfull, g.now); {
	case elapsed >= 2*reliefDelay:
		g.restrictions.Relief = placement.ShedReplicas
		g.logRarely(slog.LevelWarn, "giving up the replicas that do not fit, unless a quorum needs them")
	case elapsed >= reliefDelay:
		g.restrictions.Relief = placement.ShedLeaders
		g.logRarely(slog.LevelWarn, "handing over the leadership of all partitions")
	default:
		g.restrictions.Relief = placement.NoRelief
	}
}

func (g *Guard) warnOfBlockedWrites() {
	if g.blocked.run(g.pressure.Blocked, g.now) > time.Second {
		g.logRarely(slog.LevelWarn, "writes wait or fail until memory is freed. Raise maxmemory")
	}
}

// logRarely is logStep for a step that repeats.
func (g *Guard) logRarely(level slog.Level, step string, args ...any) {
	if g.now.Sub(g.logged[step]) >= logInterval {
		g.logged[step] = g.now
		g.logStep(level, step, args...)
	}
}

func (g *Guard) logStep(level slog.Level, step string, args ...any) {
	accounts, largest := g.node.Accounts(), reserve.Class(0)
	for class, bytes := range accounts {
		if bytes > accounts[largest] {
			largest = reserve.Class(class)
		}
	}
	cause := []any{"cause", largest.String(), "cause_bytes", accounts[largest], "missing_bytes", g.pressure.Shortage}
	if g.pressure.Misfit {
		cause = []any{"cause", "maxmemory is too small for the replicas"}
	} else if g.pressure.Shortage == 0 {
		cause = []any{"cause", "a leader is short of memory"}
	}
	g.log.Log(context.Background(), level, "memory is short, and keys below the floor are not evicted: "+step, append(cause, args...)...)
}

// stopwatch measures how long a condition has held without interruption.
type stopwatch struct {
	since   time.Time
	elapsed time.Duration
}

func (s *stopwatch) run(holds bool, now time.Time) time.Duration {
	switch {
	case !holds:
		*s = stopwatch{}
	case s.since.IsZero():
		s.since = now
	default:
		s.elapsed = now.Sub(s.since)
	}
	return s.elapsed
}
