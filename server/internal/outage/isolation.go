package outage

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// An isolated node disconnects its clients, because an error reply does not make them look for another node.
// It repeats that, because a load balancer may send them back before its health check fails. The node cannot know
// whether any other node has a quorum, so the interval doubles each time to prevent a reconnect storm.
const (
	// IsolatedAfter is the shortest time for which a node, other than the Sentinel master, is cut off before it is isolated.
	IsolatedAfter = 3 * time.Second

	minDisconnectInterval = 100 * time.Millisecond
	maxDisconnectInterval = 30 * time.Second
)

// Isolation decides when a node that is cut off disconnects its clients. One goroutine calls Update, and any may
// call the other methods.
type Isolation struct {
	since    atomic.Pointer[time.Time] // nil unless the node is cut off
	active   atomic.Bool
	next     time.Time // of the next disconnection
	interval time.Duration
}

// Update records whether the node is cut off, and reports whether to disconnect the clients now. That first happens
// when the node has been cut off for delay without interruption.
func (i *Isolation) Update(now time.Time, cutOff bool, delay time.Duration) (disconnect bool) {
	if !cutOff {
		i.since.Store(nil)
		i.active.Store(false)
		return false
	}
	if i.since.Load() == nil {
		since := now
		i.since.Store(&since)
		i.next, i.interval = now.Add(delay), delay
	}
	if now.Before(i.next) {
		return false
	}
	i.active.Store(true)
	i.interval = min(max(2*i.interval, minDisconnectInterval), maxDisconnectInterval)
	i.next = now.Add(i.interval)
	return true
}

// Active reports whether the node has disconnected its clients and is still cut off.
func (i *Isolation) Active() bool { return i.active.Load() }

// Duration returns how long the node has been cut off, or 0.
func (i *Isolation) Duration() time.Duration {
	if since := i.since.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// ReachesLeader reports whether the leader of any partition responds. The cluster node must have started.
func (t *Tracker) ReachesLeader() bool {
	node := t.member.Node()
	return node.Topology().Any(func(p cluster.Partition) bool {
		return p.Leader != "" && node.Responds(p.Leader)
	})
}
