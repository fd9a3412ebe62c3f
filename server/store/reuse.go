package store

import (
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/heap"
)

// A full cache frees a value for each value that it stores. Returning those pages to the system, and faulting them
// back in, would cost more than the rest of the write. The arena therefore retains them in the part of maxmemory that
// nothing else occupies. Runs leave no holes, so a cache of large values can use the share that is left for
// fragmentation. Retained pages never cause an eviction or a compaction.

// freeRun frees a run with a capacity of n bytes, of which held bytes were committed.
func (ks *Keyspace) freeRun(r heap.Run, n int, held int64) {
	if !ks.o.ReuseRuns || n > heap.LargestRetained || held != int64(n) {
		ks.arena.Free(r, n, held)
		return
	}
	ks.arena.Retain(r, n)
	ks.limitRetained(0)
}

// limitRetained releases the retained pages that would exceed maxmemory after coming more bytes.
func (ks *Keyspace) limitRetained(coming int64) {
	if ks.arena.Retained() == 0 {
		return
	}
	room := reserve.RetainedRuns.Max()
	if limit := ks.MaxMemory(); limit > 0 {
		room = min(reserve.RetainedRuns.Of(limit), limit-ks.Resident()-coming)
	}
	ks.arena.TrimRetained(room)
}

// ReleaseIdleRuns returns the retained pages to the system if no write has reused any since its previous call.
func (ks *Keyspace) ReleaseIdleRuns() { ks.arena.TrimIdle() }

// ReleaseRetainedRuns returns all retained pages to the system.
func (ks *Keyspace) ReleaseRetainedRuns() { ks.arena.TrimRetained(0) }
