package server

import (
	"runtime"
	"time"
)

const (
	// Running commands evict only while the heap that they share is below 1/workingShare of maxmemory.
	workingShare = 4
	// toleratedExcess is how far a running command may take the node above maxmemory without waiting.
	toleratedExcess = 512 << 10
	// A command waits for a cluster's evictions for at most maxEvictionPolls, and at most maxStalledPolls without
	// progress. That outlasts the time after which other partitions evict in place of the command's own.
	maxStalledPolls = 50
	// lockAttempts is how often a standalone node tries the stripes, which other commands lock briefly.
	lockAttempts = 8
	// maxCompactionSteps bounds the compaction, because concurrent writes create new holes.
	maxCompactionSteps = 1024
)

// makeWorkingRoom implements command.Budget.MakeRoom. It collects garbage, charges the remaining heap and the
// coming bytes, and evicts until they fit. The caller may hold stripes.
func (srv *Server) makeWorkingRoom(coming int64, wait bool) (missing int64) {
	if srv.loads() || srv.isReplica() {
		return 0
	}
	evicts := srv.ks.Evicts() && !srv.pauses.active(time.Now()) &&
		(srv.shards == nil || wait && srv.shards.Partitions() > 1)
	grown := srv.chargeHeapNow(coming)
	missing = srv.ks.Over() + coming
	if heap := srv.samples.heap.charged.Load() - srv.burstMargin(); missing > 0 && heap > max(srv.ks.MaxMemory()/workingShare, minScriptMemory) {
		srv.postponeHeapCharge(min(grown, missing))
		return heap + coming // earlier evictions must not hide the shortage
	}
	if evicts && missing > 0 {
		missing = srv.evictForWork(coming, grown)
	}
	srv.compactForWork(coming)
	if missing <= toleratedExcess {
		return 0
	}
	srv.postponeHeapCharge(min(grown, missing))
	return missing
}

// evictForWork evicts until coming more bytes fit, and returns the bytes that are still missing.
func (srv *Server) evictForWork(coming, grown int64) (missing int64) {
	srv.chargeOffHeap(coming)
	defer srv.chargeOffHeap(-coming)
	if srv.shards != nil {
		srv.awaitEvictions()
	} else {
		for i := 0; i < lockAttempts && srv.ks.Over() > 0; i++ {
			srv.ks.EvictUnlocked(coming + grown)
			runtime.Gosched()
		}
	}
	return srv.ks.Over()
}

// compactForWork returns freed memory to the system until coming more bytes fit. Deleted and evicted keys
// count as free immediately, so their pages may still be resident when a command is admitted in their place.
func (srv *Server) compactForWork(coming int64) {
	for i := 0; i < maxCompactionSteps && srv.ks.CompactUnlocked(coming); i++ {
	}
}

// chargeOffHeap charges bytes that are not part of the Go heap.
func (srv *Server) chargeOffHeap(delta int64) {
	srv.clientMemory.offHeap.Add(delta)
	srv.ks.Charge(delta)
}

// awaitEvictions waits until the leaders have brought this node back to maxmemory, or have stopped evicting.
func (srv *Server) awaitEvictions() {
	least := srv.ks.Over()
	for polls, stalled := 0, 0; least > toleratedExcess && polls < maxEvictionPolls && stalled < maxStalledPolls; polls++ {
		srv.shards.BoundChanged()
		time.Sleep(evictionPoll)
		stalled++
		if over := srv.ks.Over(); over < least {
			least, stalled = over, 0
		}
	}
}
