package goheap

import (
	"runtime"
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

const (
	// A command waits for a cluster's evictions in steps of EvictionPoll, at most MaxEvictionPolls times.
	EvictionPoll     = 5 * time.Millisecond
	MaxEvictionPolls = 200 // see EvictionPoll
	// It gives up after maxStalledPolls without progress. That outlasts the time after which other partitions
	// evict in place of the command's own.
	maxStalledPolls = 50

	// Running commands evict only while the heap that they share is below 1/workingShare of maxmemory,
	// or below MinWorkingMemory.
	workingShare = 4
	// MinWorkingMemory is the heap that running commands may use however low maxmemory is.
	MinWorkingMemory = 16 << 20
	// toleratedExcess is how far a running command may take the node above maxmemory without waiting.
	toleratedExcess = 512 << 10
	// lockAttempts is how often a standalone node tries the stripes, which other commands lock briefly.
	lockAttempts = 8
	// maxCompactionSteps bounds the compaction, because concurrent writes create new holes.
	maxCompactionSteps = 1024
	// compactionSlice is how long an event loop may compact before it serves other clients.
	compactionSlice = time.Millisecond
)

// MakeRoom makes room for a running command that is about to allocate coming bytes, and returns the bytes that
// are still missing. It collects garbage, charges the remaining heap and, if mayEvict is true, evicts until the
// bytes fit. A cluster node evicts only if the command can wait. The caller may hold stripes.
func (a *Account) MakeRoom(coming int64, mayEvict, wait bool) (missing int64) {
	evicts := a.ks.Evicts() && mayEvict && a.evictor.available(wait)
	grown := a.chargeNow(coming)
	missing = a.ks.Over() + coming
	if heap := a.Charged() - a.burstMargin(); missing > 0 && heap > max(a.ks.MaxMemory()/workingShare, MinWorkingMemory) {
		a.postpone(min(grown, missing))
		return heap + coming // earlier evictions must not hide the shortage
	}
	if evicts && missing > 0 {
		missing = a.evict(coming, grown)
	}
	a.compact(coming)
	if missing <= toleratedExcess {
		return 0
	}
	a.postpone(min(grown, missing))
	return missing
}

// evict evicts until coming more bytes fit, and returns the bytes that are still missing.
func (a *Account) evict(coming, grown int64) (missing int64) {
	a.chargeOffHeap(coming)
	defer a.chargeOffHeap(-coming)
	a.evictor.evict(coming + grown)
	return a.ks.Over()
}

// compact returns freed memory to the system until coming more bytes fit. Deleted and evicted keys
// count as free immediately, so their pages may still be resident when a command is admitted in their place.
func (a *Account) compact(coming int64) {
	for i := 0; i < maxCompactionSteps && a.ks.CompactUnlocked(coming); i++ {
	}
}

// CompactBriefly returns freed memory to the system for up to compactionSlice, without waiting for a lock.
// It reports whether the node is still above maxmemory and a later call may release more.
func (a *Account) CompactBriefly() (pending bool) {
	end := time.Now().Add(compactionSlice)
	for range maxCompactionSteps {
		if more, skipped := a.ks.TryCompact(-toleratedExcess); !more {
			return skipped
		}
		if time.Now().After(end) {
			break
		}
	}
	return true
}

func (a *Account) chargeOffHeap(delta int64) {
	a.AddOffHeap(delta)
	a.ks.Charge(reserve.Requests, delta)
}

// An evictor evicts keys on behalf of a running command.
type evictor interface {
	// available reports whether evict may be called for a command that can, or cannot, wait.
	available(wait bool) bool
	// evict tries to bring the node back to maxmemory, which it exceeds by up to the given bytes.
	evict(bytes int64)
	// backlog returns the bytes of writes that were accepted but are not in the keyspace yet.
	backlog() int64
}

// localEvictor evicts directly from the keyspace of a standalone node.
type localEvictor struct{ ks *store.Keyspace }

func (localEvictor) available(bool) bool { return true }
func (localEvictor) backlog() int64      { return 0 }

func (e localEvictor) evict(bytes int64) {
	for i := 0; i < lockAttempts && e.ks.Over() > 0; i++ {
		e.ks.EvictUnlocked(bytes)
		runtime.Gosched()
	}
}

// leaderEvictor leaves evictions to the leaders of a cluster's partitions.
type leaderEvictor struct {
	ks  *store.Keyspace
	log Log
}

func (e leaderEvictor) available(wait bool) bool { return wait && e.log.Partitions() > 1 }
func (e leaderEvictor) backlog() int64           { return e.log.Backlog() }

// evict waits until the leaders have brought this node back to maxmemory, or have stopped evicting.
func (e leaderEvictor) evict(int64) {
	least := e.ks.Over()
	for polls, stalled := 0, 0; least > toleratedExcess && polls < MaxEvictionPolls && stalled < maxStalledPolls; polls++ {
		e.log.BoundChanged()
		time.Sleep(EvictionPoll)
		stalled++
		if over := e.ks.Over(); over < least {
			least, stalled = over, 0
		}
	}
}
