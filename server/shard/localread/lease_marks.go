package localread

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// leaseState is the state of a follower that wants a read lease. It serves one term and one state of the
// replica, and is then replaced.
type leaseState struct {
	epoch, term uint64
	turn        uint64 // Replica.Generation

	uncommitted replica.KeyTable // by log index; a key above the applied index is unreadable here
	scratch     replica.KeySet   // used by Stored
	latest      atomic.Int64     // ms; the latest time of an entry

	lease atomic.Pointer[readLease] // nil until the first grant

	stall commitStall
}

// Stored implements cluster.LogObserver (rule F2 of cluster/group/READS.md).
func (r *Reader) Stored(p int, index uint64, raw []byte) {
	src := r.sources[p]
	t := src.pending.Load()
	if t == nil {
		return
	}
	defer t.scratch.Reset()
	e, err := wire.ReadEntry(raw)
	if err != nil {
		t.scratch.Merge(replica.EveryKey)
	} else {
		t.scratch.AddEntry(r.host.Table, &e)
	}
	if e.Now > t.latest.Load() || e.Kind == wire.KindRetime {
		t.latest.Store(e.Now)
	}
	applied := max(src.LastIndex(), 1) - 1
	limit := replica.MaxStoredKeys
	if r.host.Layout().Central(p) {
		limit = replica.MaxStoredKeysSingle
	}
	t.uncommitted.Mark(t.scratch, index, applied, limit)
}

// changes reports whether an entry after applied may change the key.
func (t *leaseState) changes(key []byte, applied uint64) bool {
	return t.uncommitted.Position(replica.HashKey(key)) > applied
}
