package engine

import (
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

const (
	// copySlack is how far a snapshot's copies may take the node over maxmemory.
	copySlack = 1 << 20
	// snapshotStall is how long a write waits for a snapshot.
	snapshotStall = 5 * time.Second
)

// PaceEvictions makes eviction keep pace with a snapshot until stop is called; see reserve.Pacer.
// Call it before reading the snapshot.
func (e *Engine) PaceEvictions(sn *store.Snapshot) (stop func()) {
	return e.PaceEvictionsWithin(sn, nil, nil)
}

// PaceEvictionsWithin is PaceEvictions, but calls abort if a stalled snapshot needs more memory than room returns.
// If room is nil, a stalled snapshot continues without pacing. Neither function may block.
func (e *Engine) PaceEvictionsWithin(sn *store.Snapshot, room func() int64, abort func()) (stop func()) {
	sn.DrainAt = copySlack / 2
	r := reserve.Reader{Copies: sn.Copies, Limit: func() int64 { return copySlack }, Timeout: snapshotStall}
	if room != nil {
		r.LastLimit, r.Abort = room, abort
	}
	return e.ks.Pacer().Add(r)
}

// EvictionPaused reports whether PerformEvictions returns EvictRunning without evicting, because
// a snapshot must release its copies or flushed keys first.
func (e *Engine) EvictionPaused() bool {
	status, paced := e.pace()
	return paced && status == EvictRunning
}

// pace reports whether a snapshot ends the current step of eviction, and with which status.
func (e *Engine) pace() (status EvictStatus, paced bool) {
	if e.AwaitsFlushed() {
		return EvictRunning, true
	}
	if !e.ks.Pacer().Active() || !e.ks.Evicts() {
		return EvictOK, false
	}
	copies, paused := e.ks.Pacer().State()
	if e.ks.Over() <= min(copies, copySlack) {
		return EvictOK, true
	}
	return EvictRunning, paused
}

// AwaitsFlushed reports whether a node that cannot evict will have room once a snapshot has read the flushed keys.
func (e *Engine) AwaitsFlushed() bool {
	held := e.ks.FlushedInSnapshots()
	if held == 0 || e.ks.Evicts() {
		return false
	}
	over := e.ks.Over()
	return over > 0 && over <= held && !e.ks.Pacer().Stalled(held, snapshotStall)
}
