package shard

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/shard/wire"
)

// leaseState is the state of a follower that wants a read lease. It serves one term and one state of the
// replica, and is then replaced.
type leaseState struct {
	epoch, term uint64
	turn        uint64 // of followerState

	uncommitted keyTable     // by log index; a key above the applied index is unreadable here
	scratch     keySet       // used by Stored
	latest      atomic.Int64 // ms; the latest time of an entry

	lease atomic.Pointer[readLease] // nil until the first grant
}

// Stored implements cluster.LogObserver (rule F2 of cluster/group/READS.md).
func (l *Log) Stored(p int, index uint64, raw []byte) {
	pt := l.parts[p]
	t := pt.follower.pending.Load()
	if t == nil {
		return
	}
	defer t.scratch.reset()
	e, err := wire.ReadEntry(raw)
	if t.scratch.all = err != nil; err == nil {
		t.scratch.addEntry(l.host.Table, &e)
	}
	if e.Now > t.latest.Load() || e.Kind == wire.KindRetime {
		t.latest.Store(e.Now)
	}
	applied := max(pt.lastIndex.Load(), 1) - 1
	t.uncommitted.mark(t.scratch, index, applied, maxStoredKeys)
}

// changes reports whether an entry after applied may change the key.
func (t *leaseState) changes(key []byte, applied uint64) bool {
	return t.uncommitted.position(hashKey(key)) > applied
}
