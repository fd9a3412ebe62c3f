package replica

import (
	"slices"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

// Watch guards a key on the leader and calls done once, with nil on failure. Like a read, it waits while the key has an
// uncommitted change.
func (r *Replica) Watch(db *store.DB, key []byte, done func(*engine.Guard)) {
	keys := KeySetOf(key)
	if g := r.watchNow(db, key, keys); g != nil {
		done(g)
		return
	}
	key = slices.Clone(key)
	r.whenReadable(keys, true, func() { done(r.watchNow(db, key, keys)) })
}

// guardTerm identifies this node's leadership. It includes the epoch, because terms start again in a new one.
func (r *Replica) guardTerm() uint64 { return r.host.Cluster.Epoch(r.p)<<40 + r.Term() }

// watchNow is like Watch, but returns nil instead of waiting.
func (r *Replica) watchNow(db *store.DB, key []byte, keys KeySet) *engine.Guard {
	gate, admitted := r.admitKeys(keys, true)
	term := r.guardTerm()
	if !r.Leads() || !admitted || !r.host.Cluster.Readable(r.p) {
		return nil
	}
	g := r.host.Engine.Watch(db, r.Clock.Now(), key)
	g.Home, g.Term = r.host.Origin(), term
	if r.gate.Load() == gate && r.host.Cluster.LeaseHolds(r.p) {
		return &g
	}
	r.host.Engine.Unwatch(1)
	return nil
}

// HasStaleGuards reports whether one of the guards was taken under another leadership.
func (r *Replica) HasStaleGuards(guards []engine.Guard) bool {
	return slices.ContainsFunc(guards, func(g engine.Guard) bool { return g.Home != r.host.Origin() || g.Term != r.guardTerm() })
}
