package outage

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
)

// linksTTL is how long the state of the bus's connections is cached.
const linksTTL = 20 * time.Millisecond

// links caches which nodes this node is connected to.
type links struct {
	mu      sync.Mutex // guards the following fields
	updated time.Time
	nodes   map[cluster.NodeID]bool // true: connected; false: was connected earlier
}

// Linked reports whether this node is connected to another. The cluster node must have started.
func (t *Tracker) Linked(id cluster.NodeID) bool {
	linked, _ := t.Link(id)
	return linked
}

// Link is like Linked, and also reports whether the node is known from a current or an earlier connection.
func (t *Tracker) Link(id cluster.NodeID) (linked, known bool) {
	l := &t.links
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.updated) > linksTTL {
		l.updated = now
		next := t.member.Node().Linked()
		for id := range l.nodes {
			if !next[id] {
				next[id] = false
			}
		}
		l.nodes = next
	}
	linked, known = l.nodes[id]
	return linked, known
}
