package tracking

import (
	"bytes"
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/namespace"
)

// Peers carries invalidations to clients of other nodes, which trackers can name in REDIRECT. Its methods are called
// with locks held, and must not wait.
type Peers interface {
	// Reaches reports whether id belongs to another node, and its client is not known to be gone.
	Reaches(id uint64) bool
	// Follow is called when a tracker has begun to redirect to such a client.
	Follow(id uint64)
	// Forward sends the invalidation of a key, or of all keys if key is nil.
	Forward(id uint64, key []byte)
}

func (tab *Table) isRemote(id uint64) bool { return tab.o.Peers != nil && tab.o.Peers.Reaches(id) }

// Connected reports whether id is a client of this node.
func (tab *Table) Connected(id uint64) bool { return tab.o.Find(id) != nil }

// exists reports whether a tracker can redirect to a client.
func (tab *Table) exists(id uint64) bool { return tab.Connected(id) || tab.isRemote(id) }

// forward sends an invalidation to the other node that has the tracker's target.
func (t *Tracker) forward(key []byte) {
	if key != nil { // it may be sent after the caller has reused it
		key = namespace.Qualify(t.client.Scope().Name, bytes.Clone(key))
	}
	t.afterReplies(len(key), func() { t.table.o.Peers.Forward(t.redirect, key) })
}

// Targets returns the IDs of the clients to which trackers redirect, in order.
func (tab *Table) Targets() []uint64 {
	tab.mu.RLock()
	defer tab.mu.RUnlock()

	ids := map[uint64]bool{}
	for _, t := range tab.trackers { // order: sorted below
		if t.redirect != 0 {
			ids[t.redirect] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// Receive gives a local client an invalidation that another node has forwarded.
func (tab *Table) Receive(id uint64, key []byte) {
	space, key := namespace.Split(key)
	m := message{key: key}
	switch to := tab.o.Find(id); {
	case to == nil, key != nil && !to.Scope().Reaches(string(space)):
	case to.Proto() == 3:
		to.Push(m.encoded(3))
	case to.Listens(Channel):
		to.Send(m.encoded(2))
	}
}
