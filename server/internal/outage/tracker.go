// Package outage tracks which partitions have no leader that this node can reach.
//
// A Tracker has two inputs. The cluster's topology reports partitions without an elected leader, and
// the bus's connections reveal a failed leader before the others elect a new one. The results decide
// on readiness and on replies to Redis Cluster clients, and feed the metrics.
package outage

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/internal/membership"
)

// cutOffAfter outlasts most elections.
const cutOffAfter = 500 * time.Millisecond

// An outage is a failure, and not a planned handover or a split, once it has lasted this long.
const (
	failureAfter     = time.Second
	failureAfterLoss = 100 * time.Millisecond // if the leader became unreachable
)

// Log is the replicated log whose partitions are tracked.
type Log interface {
	Layout() *layout.Cluster
	// Up reports whether the log has started.
	Up() bool
}

// Tracker records the outages of a cluster's partitions. The zero value is for a standalone node: it has
// no partitions, and reports no outages.
type Tracker struct {
	log    Log
	member *membership.Membership
	links  links

	leaderlessSince []atomic.Int64 // Unix ns, by partition; 0 if the partition has a leader
	losses          atomic.Uint32

	mu            sync.Mutex              // guards the following fields; taken before links.mu
	leaders       []cluster.NodeID        // the last known leader of each partition
	lost          map[cluster.NodeID]bool // nodes that became unreachable while they were leaders
	failedOver    bool                    // a lost leader was replaced since the last check
	unservedSince []time.Time             // by partition; zero if its leader is reachable
	leaderLost    []bool                  // by partition; its leader was unreachable during the current outage
	total         time.Duration           // of finished outages, summed over partitions
	ended         Ended                   // since the last TakeEnded
}

// Ended summarizes finished failures.
type Ended struct {
	Partitions int
	Longest    time.Duration
}

// New returns a Tracker for the partitions of log.
func New(log Log, member *membership.Membership) *Tracker {
	n := log.Layout().Limit()
	return &Tracker{
		log: log, member: member, leaderlessSince: make([]atomic.Int64, n),
		leaders: make([]cluster.NodeID, n), lost: map[cluster.NodeID]bool{}, unservedSince: make([]time.Time, n), leaderLost: make([]bool, n),
	}
}

// Observe records a new topology. Only one goroutine may call it.
func (t *Tracker) Observe(topology *cluster.Topology) { t.observe(topology, time.Now()) }

func (t *Tracker) observe(topology *cluster.Topology, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, part := range topology.All() {
		leader := part.Leader
		if leader == "" {
			t.leaderlessSince[p].CompareAndSwap(0, now.UnixNano())
			t.begin(p, now)
			continue
		}
		t.leaderlessSince[p].Store(0)
		t.failedOver = t.failedOver || t.leaders[p] != leader && t.lost[t.leaders[p]]
		t.leaders[p] = leader
		if !t.lost[leader] {
			t.end(p, now)
		}
	}
}

// Tick checks which leaders are reachable.
func (t *Tracker) Tick() {
	if t.log == nil || !t.log.Up() {
		return
	}
	self := t.member.Node().ID()
	t.checkLeaders(time.Now(), func(id cluster.NodeID) (linked, known bool) {
		if id == self {
			return true, true
		}
		return t.Link(id)
	})
}

func (t *Tracker) checkLeaders(now time.Time, link func(cluster.NodeID) (linked, known bool)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := t.failedOver
	t.failedOver = false
	for p, id := range t.leaders {
		if id == "" || p > 0 && id == t.leaders[p-1] {
			continue
		}
		linked, known := link(id)
		if !linked && known && !t.lost[id] {
			t.lost[id], changed = true, true
		} else if linked {
			delete(t.lost, id)
		}
	}
	for p, id := range t.leaders {
		if t.lost[id] {
			t.begin(p, now)
			t.leaderLost[p] = true
		} else if id != "" && t.leaderlessSince[p].Load() == 0 {
			t.end(p, now)
		}
	}
	if changed {
		t.CountLoss()
	}
}

// begin starts an outage, unless the partition's leader was never known, as is the case at startup. t.mu must be held.
func (t *Tracker) begin(p int, now time.Time) {
	if t.unservedSince[p].IsZero() && t.leaders[p] != "" {
		t.unservedSince[p] = now
	}
}

// end finishes the partition's outage, if it has one. t.mu must be held.
func (t *Tracker) end(p int, now time.Time) {
	if t.unservedSince[p].IsZero() {
		return
	}
	took := now.Sub(t.unservedSince[p])
	if t.failing(p, now) {
		t.ended = Ended{t.ended.Partitions + 1, max(t.ended.Longest, took)}
	}
	t.unservedSince[p], t.leaderLost[p] = time.Time{}, false
	t.total += took
}

// failing reports whether the partition has an outage that counts as a failure. t.mu must be held.
func (t *Tracker) failing(p int, now time.Time) bool {
	since := t.unservedSince[p]
	return !since.IsZero() && (now.Sub(since) >= failureAfter || t.leaderLost[p] && now.Sub(since) >= failureAfterLoss)
}

// Failing returns the number of ongoing outages that are failures. TakeEnded reports each of them after it ends.
func (t *Tracker) Failing(now time.Time) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.unservedSince {
		if t.failing(p, now) {
			n++
		}
	}
	return n
}

// Losses returns a counter that grows when a leader becomes unreachable, and again when it is replaced.
func (t *Tracker) Losses() uint32 { return t.losses.Load() }

// CountLoss increments Losses.
func (t *Tracker) CountLoss() { t.losses.Add(1) }

// Total returns the duration of all outages, summed over partitions, and the number of ongoing outages.
func (t *Tracker) Total(now time.Time) (sum time.Duration, ongoing int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	sum = t.total
	for _, since := range t.unservedSince {
		if !since.IsZero() {
			sum, ongoing = sum+now.Sub(since), ongoing+1
		}
	}
	return sum, ongoing
}

// TakeEnded returns the failures that have ended since the previous call.
func (t *Tracker) TakeEnded() Ended {
	t.mu.Lock()
	defer t.mu.Unlock()
	ended := t.ended
	t.ended = Ended{}
	return ended
}

// Leaderless reports whether partition p has had no leader for longer than d.
func (t *Tracker) Leaderless(p int, d time.Duration) bool {
	if p >= len(t.leaderlessSince) {
		return true
	}
	since := t.leaderlessSince[p].Load()
	return since != 0 && time.Since(time.Unix(0, since)) > d
}

// LeaderlessSlots returns how many hash slots of a database have had no leader for longer than d.
func (t *Tracker) LeaderlessSlots(db int, d time.Duration) (slots int) {
	l := t.log.Layout().In(db)
	for p := range l.All() {
		if t.Leaderless(p, d) {
			slots += l.Width()
		}
	}
	return slots
}

// CutOff reports whether this node is isolated from the majority of its cluster: the metadata group and at
// least a third of the durable partitions have no reachable leader. If only the metadata group, the cache or a few partitions
// have lost their quorum, other nodes cannot serve more than this one, so it is not cut off. Neither is it
// while the majority elects new leaders. The cluster node must have started.
func (t *Tracker) CutOff() bool {
	node := t.member.Node()
	if node.MetaLeader() != "" || node.ReachesMajority() {
		return false
	}
	lost, topology := 0, node.Topology()
	for p, part := range topology.Durable() {
		leader := part.Leader
		if leader == "" && t.Leaderless(p, cutOffAfter) || leader != "" && leader != node.ID() && !t.Linked(leader) {
			lost++
		}
	}
	return lost > 0 && lost*3 >= len(topology.Durable())
}
