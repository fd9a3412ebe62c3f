package engine

import (
	"slices"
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
	sn.DrainAt = copySlack / 2
	sn.SetStallTimeout(snapshotStall)
	return e.ks.Pacer().Add(reserve.Reader{Copies: sn.Copies, Limit: func() int64 { return copySlack }, Timeout: snapshotStall})
}

// EvictionPaused reports whether PerformEvictions returns EvictRunning without evicting, because
// a snapshot must release memory first.
func (e *Engine) EvictionPaused() bool {
	if status, paced := e.pace(); paced {
		return status == EvictRunning
	}
	return e.ks.AwaitsSnapshots()
}

// IsProtected reports whether a call names a key that no policy may evict. For EXEC, the database's default applies.
func (e *Engine) IsProtected(c *Call) bool {
	keys := c.Cmd.KeysOf(c.Args, nil)
	if len(keys) == 0 {
		return e.ks.Protects(c.DB.Index(), nil)
	}
	return slices.ContainsFunc(keys, func(key []byte) bool { return e.ks.Protects(c.DB.Index(), key) })
}

// MayOverdraw reports whether a protected write may run although the node is above maxmemory.
func (e *Engine) MayOverdraw() bool {
	return e.ks.Evicts() && e.EvictionPaused() && e.ks.Over() <= reserve.ProtectedOverdraft.Of(e.ks.MaxMemory())+copySlack
}

// statusAtFloor returns the status of a node that is above maxmemory, but may not evict.
func (e *Engine) statusAtFloor() EvictStatus {
	if e.ks.AwaitsSnapshots() {
		return EvictRunning
	}
	return EvictOK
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
