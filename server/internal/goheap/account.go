// Package goheap charges the Go heap to maxmemory and paces the garbage collector.
//
// The Go heap holds connections, statistics, client buffers and, in a cluster, Raft logs and messages. It holds
// no values. It counts against maxmemory, so in a full cache every byte of garbage displaces a byte of data.
// Two rules limit that cost:
//
//   - The collector's headroom (the garbage allowed between two collections) shrinks as the cache fills.
//   - Before a larger heap may cause evictions, it is collected and its free pages are returned to the system.
//
// An Account is updated periodically (Update), and when a reservation grows (reclaim.go).
package goheap

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// Log is the replicated log of a cluster node, through which all its evictions pass.
type Log interface {
	// Backlog returns the bytes of writes that wait to be applied.
	Backlog() int64
	// BoundChanged makes the node check whether it must evict.
	BoundChanged()
}

// Account charges the Go heap to a keyspace.
type Account struct {
	// Leak keeps the memory of DEBUG LEAK-HEAP alive. The Account finds it only by measuring the heap.
	Leak atomic.Pointer[[]byte]

	ks      *store.Keyspace
	log     Log          // nil on a standalone node
	started time.Time    // the origin of all times in ms
	offHeap atomic.Int64 // the part of the keyspace's external charges that is not on the Go heap
	binary  binaryPages

	mu             sync.Mutex // guards the following fields, except pacer.charged
	policy, pinned int64      // of the last store.Memory
	postponed      int64      // see postpone
	shortage       int64      // see Squeeze
	skipped        bool       // the last Update left a sudden growth uncharged
	pacer          pacer
	load           loadDetector
}

// NewStandalone returns the Account of a standalone node that started at the given time.
func NewStandalone(ks *store.Keyspace, started time.Time) *Account {
	return &Account{
		ks: ks, started: started,
		pacer: pacer{runtime: newGoRuntime(), maxPercent: collectPercent},
	}
}

// NewClustered returns the Account of a cluster node that started at the given time.
func NewClustered(ks *store.Keyspace, log Log, started time.Time) *Account {
	return &Account{
		ks: ks, log: log, started: started,
		pacer: pacer{runtime: newGoRuntime(), maxPercent: collectPercentCluster, surcharge: clusterSurcharge},
	}
}

// Charged returns the bytes that are currently charged for the Go heap.
func (a *Account) Charged() int64 { return a.pacer.charged.Load() }

// AddOffHeap records that delta bytes, which the caller charges to the keyspace, are not on the Go heap.
func (a *Account) AddOffHeap(delta int64) { a.offHeap.Add(delta) }

// Free returns how many bytes can be allocated without causing evictions.
func (a *Account) Free() int64 {
	limit := a.ks.MaxMemory()
	if limit == 0 {
		return math.MaxInt64
	}
	free := -a.ks.Over() - reserve.NearlyFull.Of(limit)
	if a.log != nil {
		free -= a.log.Backlog()
	}
	return max(free, 0)
}

// Update paces the collector and charges the heap. nowMs is the time since the node started.
func (a *Account) Update(mem store.Memory, nowMs int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.policy, a.pinned, a.postponed = mem.Policy, mem.Pinned, 0
	released := a.ks.Uncollected()
	charge := a.measure(a.Free(), nowMs)
	// A standalone node would evict immediately for an overdraft that is usually garbage by the next update.
	jumped := a.log == nil && charge-a.Charged()-2*reserve.Slack > a.Free()
	if a.skipped = jumped && !a.skipped; !a.skipped {
		a.setCharge(charge)
		a.ks.Collected(released)
	}
}

// Squeeze reduces the garbage and the pooled buffers that the node allows by up to shortage bytes, until the next call.
func (a *Account) Squeeze(shortage int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.shortage = shortage; shortage > 0 {
		a.recharge(0, time.Since(a.started).Milliseconds())
	}
}

// Release collects the garbage now, whatever the pacing, and charges the heap that remains.
func (a *Account) Release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pacer.runtime.Release()
	a.recharge(0, time.Since(a.started).Milliseconds())
}

// StopPacing undoes the low GOGC of a full cache, because a program that embeds the server outlives it.
func (a *Account) StopPacing() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pacer.stop()
}

// Reset takes back the charge. If runtime is not nil, it is measured from now on in place of the
// process's heap. Reset is for tests, whose own allocations would otherwise be charged.
func (a *Account) Reset(runtime Runtime) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ks.Charge(reserve.Heap, -a.pacer.charged.Swap(0))
	if runtime != nil {
		a.pacer.runtime = runtime
	}
}

// chargeNow is Update for a command that is about to allocate coming bytes. It takes no stripe, and
// returns the growth of the charge. A large command waits for its own collections, so they need no pause.
// burst starts a burstPeriod, for memory that nothing is evicted for in advance.
func (a *Account) chargeNow(coming int64, burst bool) (grown int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	p := &a.pacer
	before, nextForced := p.charged.Load(), p.nextForced
	p.charged.Add(a.postponed)
	a.ks.Charge(reserve.Heap, a.postponed)
	a.postponed = 0
	nowMs := time.Since(a.started).Milliseconds()
	if burst {
		p.burstUntil, p.burstMargin = nowMs+burstPeriod, a.burstMargin()
	}
	if coming >= reserve.GCHeadroom.Min()/2 {
		p.nextForced = 0
		defer func() { p.nextForced = nextForced }()
	}
	a.recharge(max(a.Free()-coming, 0), nowMs)
	return max(p.charged.Load()-before, 0)
}

// burstMargin returns the memory to keep free while large values arrive.
func (a *Account) burstMargin() int64 {
	if a.log == nil || !a.ks.Evicts() {
		return 0
	}
	return reserve.Burst.Of(a.ks.MaxMemory())
}

// postpone takes back a charge for which nothing could be evicted. The memory is probably garbage by
// the time that evictions are possible, so the next Update collects it first.
func (a *Account) postpone(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	bytes = min(bytes, a.pacer.charged.Load())
	a.postponed += bytes
	a.pacer.charged.Add(-bytes)
	a.ks.Charge(reserve.Heap, -bytes)
}

// measure paces the collector, and returns the charge that is due. It must be called with a.mu held.
func (a *Account) measure(free, nowMs int64) int64 {
	p := &a.pacer
	if p.excess = a.shortage; !a.ks.Evicts() {
		p.excess = max(a.ks.Over(), 0)
	}
	p.reserved = a.ks.Reservations().Granted()
	bufpool.SetLimit(max(a.poolLimit(free), reserve.PooledBuffers.Min()))
	return p.update(a.ks.MaxMemory(), free, nowMs, func() int64 {
		// The keyspace already counts its eviction metadata, which is on the Go heap.
		return a.policy + max(0, a.ks.Charged()-a.ks.ChargedTo(reserve.Requests)-p.charged.Load()-a.pinned-a.offHeap.Load())
	})
}

// poolLimit returns how many bytes of free buffers may be kept. A full node gives them up before it refuses writes, or
// evicts keys for slow clients or large requests.
func (a *Account) poolLimit(free int64) int64 {
	if a.ks.MaxMemory() == 0 {
		return reserve.PooledBuffers.Max()
	}
	share := reserve.PooledBuffers.Of(a.ks.MaxMemory())
	if !a.ks.Evicts() {
		return min(share, free)
	}
	temporary := a.ks.ChargedTo(reserve.Requests) + a.ks.ChargedTo(reserve.Clients) + a.ks.ChargedTo(reserve.Feeds) + a.ks.ChargedTo(reserve.Snapshots)
	if a.log != nil { // a cluster copies its input, so it makes clients wait at half the size
		temporary += a.ks.ChargedTo(reserve.Clients)
	}
	usual := reserve.BuffersWhenFull.Of(a.ks.MaxMemory())
	return max(share-max(temporary-usual-free, 0)-a.shortage, 0)
}

// recharge measures the heap and charges the result. It must be called with a.mu held.
func (a *Account) recharge(free, nowMs int64) {
	released := a.ks.Uncollected()
	a.setCharge(a.measure(free, nowMs))
	a.ks.Collected(released)
}

func (a *Account) setCharge(charge int64) {
	a.ks.Charge(reserve.Heap, charge-a.pacer.charged.Swap(charge))
}
