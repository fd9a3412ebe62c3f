package goheap

import "runtime"

// This file frees memory for reservations.

const (
	// lockAttempts is how often a standalone node tries the stripes, which other commands lock briefly.
	lockAttempts = 8
	// evictionStep is how many bytes a standalone node evicts between two checks of the queue.
	evictionStep = 1 << 20
	// maxCompactionSteps bounds the compaction, because concurrent writes create new holes.
	maxCompactionSteps = 1024
	// toleratedHoles is how far resident pages may exceed maxmemory when a wait ends.
	toleratedHoles = 512 << 10
)

// Reclaim implements reserve.Reclaimer. A cluster evicts through its logs, so only a standalone node can
// evict immediately.
func (a *Account) Reclaim(coming int64, evict bool) {
	grown := a.chargeNow(coming, !evict)
	if evict && a.log == nil {
		a.evictLocally(coming+grown+evictionStep, coming)
	}
	a.compact(coming)
	a.postpone(max(min(grown, a.ks.Over()+coming), 0))
}

// Collect implements reserve.Reclaimer.
func (a *Account) Collect() {
	if a.chargeNow(a.ks.Reservations().Pending(), false); a.log != nil {
		a.log.BoundChanged()
	}
}

// Evict implements reserve.Reclaimer. In a cluster, the leaders evict once Collect has reported the shortage.
func (a *Account) Evict() (again bool) {
	return a.log == nil && a.evictLocally(evictionStep, 0) > 0
}

// Compact implements reserve.Reclaimer.
func (a *Account) Compact() (done bool) { return a.compact(-toleratedHoles) }

// evictLocally evicts up to limit bytes so that coming more bytes fit, and returns the bytes that it has freed.
func (a *Account) evictLocally(limit, coming int64) (freed int64) {
	for i := 0; i < lockAttempts && freed < limit && a.ks.Over()+coming > 0; i++ {
		freed += a.ks.EvictUnlocked(limit-freed, coming)
		runtime.Gosched()
	}
	return freed
}

// compact returns freed memory to the system until coming more bytes fit. Deleted and evicted keys count as
// free immediately, so their pages may still be resident. It returns false if it had to skip a locked stripe.
func (a *Account) compact(coming int64) (done bool) {
	for range maxCompactionSteps {
		if more, skipped := a.ks.TryCompact(coming); !more {
			return !skipped
		}
	}
	return true
}
