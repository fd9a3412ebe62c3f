package replica

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

const (
	lookLeaderTimeout = 2 * time.Second        // for a majority, if the lease of an idle partition has expired
	lookCommitTimeout = 100 * time.Millisecond // for runs to commit; short, because the caller has other partitions to read
)

// Look calls look to read keys through db, which holds no lock. It returns false if this node does not lead or the data
// may be uncommitted. look may be called twice and on another goroutine; the last call counts.
func (r *Replica) Look(db *store.DB, keys KeySet, look func()) bool {
	try := func() bool {
		gate, admitted := r.admitKeys(keys, false)
		if !admitted || !r.Leads() || !r.Settled() || !r.host.Cluster.Readable(r.p) {
			return false
		}
		db.Begin(r.Clock.Now(), true)
		look()
		return r.gate.Load() == gate
	}
	if !try() && (r.Undecided() || !r.tryWhenReadable(keys, try)) {
		return false
	}
	if r.host.Cluster.LeaseHolds(r.p) {
		return true
	}
	ctx, stop := context.WithTimeout(context.Background(), lookLeaderTimeout)
	defer stop()
	return r.host.ConfirmLeader(ctx, r.p) == nil
}

// tryWhenReadable calls try when keys hold committed values, unless that takes longer than lookCommitTimeout.
func (r *Replica) tryWhenReadable(keys KeySet, try func() bool) bool {
	var claimed atomic.Bool
	tried := make(chan bool, 1)
	r.whenReadable(keys, false, func() {
		if !claimed.Swap(true) {
			tried <- try()
		}
	})
	late := time.NewTimer(lookCommitTimeout)
	defer late.Stop()
	select {
	case ok := <-tried:
		return ok
	case <-late.C:
		return claimed.Swap(true) && <-tried
	}
}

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

// guardTerm identifies this node's leadership. It includes the epoch, because terms start again in a new one, and
// the version of the rules, because the key may have moved.
func (r *Replica) guardTerm() uint64 {
	return r.host.Stamp(0) + r.host.Cluster.Epoch(r.p)<<40 + r.Term()
}

// watchNow is like Watch, but returns nil instead of waiting.
func (r *Replica) watchNow(db *store.DB, key []byte, keys KeySet) *engine.Guard {
	gate, admitted := r.admitKeys(keys, true)
	term := r.guardTerm()
	if !r.Leads() || !r.Settled() || !admitted || !r.host.Cluster.Readable(r.p) {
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
