package engine

import "github.com/cachedserver/cached/server/store"

// copySlack is how far a snapshot's copies may take the node over maxmemory.
const copySlack = 1 << 20

// PaceEvictions makes eviction keep pace with a snapshot; nil ends that. Call it before reading
// the snapshot.
//
// Evicting a key that the snapshot has not read yet only turns the key into a copy. Eviction is
// faster than the reader, so it would empty the keyspace without freeing memory. Paced eviction
// counts up to copySlack of copies as freed, and pauses beyond that until the reader catches up.
func (e *Engine) PaceEvictions(sn *store.Snapshot) {
	if sn != nil {
		sn.DrainAt = copySlack / 2
	}
	e.pacer.Store(sn)
}

// EvictionPaused reports whether PerformEvictions returns EvictRunning without evicting, because
// a snapshot must release its copies first.
func (e *Engine) EvictionPaused() bool {
	status, paced := e.pace()
	return paced && status == EvictRunning
}

// pace reports whether a snapshot ends the current step of eviction, and with which status.
func (e *Engine) pace() (status EvictStatus, paced bool) {
	sn := e.pacer.Load()
	if sn == nil || !e.ks.Evicts() {
		return EvictOK, false
	}
	copies := sn.Copies()
	if e.ks.Over() <= min(copies, copySlack) {
		return EvictOK, true
	}
	return EvictRunning, copies > copySlack
}
