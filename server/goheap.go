package server

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// The Go heap holds connections, statistics, client buffers and, in a cluster, Raft logs and messages. It holds
// no values. It counts against maxmemory, so in a full cache every byte of garbage displaces a byte of data.
// Two rules limit that cost:
//
//   - The collector's headroom (the garbage allowed between two collections) shrinks as the cache fills.
//   - Before a larger heap may cause evictions, it is collected and its free pages are returned to the system.
const (
	// GOGC while memory is plentiful. A cluster node produces garbage many times as fast as a standalone node.
	collectPercent        = 50
	collectPercentCluster = 100
	minCollectPercent     = 5

	// A full cache leaves the collector 1/headroomShare of maxmemory, and at least minHeadroom.
	headroomShare = 80
	minHeadroom   = 2 << 20

	// heapAllowance is the part of the Go heap that is not charged. With the runtime's metadata and the
	// binary's pages it makes up the 24 MiB by which RSS may exceed maxmemory.
	// A cluster node runs more of the binary, and its heap changes faster between two updates.
	heapAllowance    = 6 << 20
	clusterSurcharge = 2 << 20
	// Large values arrive faster than a cluster evicts. For burstPeriod after one, a cluster node
	// keeps 1/burstShare of maxmemory free, and at most maxBurstMargin.
	burstPeriod    = 3000 // ms
	burstShare     = 32
	maxBurstMargin = 4 << 20
	// heapOfTheRest is what the runtime's memory limit allows beyond client buffers.
	heapOfTheRest = 20 << 20

	// The runtime does not collect an idle heap for minutes, so a large one is collected after minIdleWait.
	// The wait doubles while the heap stays idle.
	minIdleWait = 500 // ms
	// After a forced collection, the next one waits for forcedPause times as long as that one took.
	forcedPause = 4
)

// limitHeap sets the runtime's memory limit, unless the environment does. Clients may hold so many bytes;
// 0 is no limit.
func limitHeap(clients int64) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	limit := int64(math.MaxInt64)
	if clients > 0 {
		limit = clients + heapOfTheRest
	}
	debug.SetMemoryLimit(limit)
}

// chargeHeap paces the collector and charges the Go heap to maxmemory. Only cron calls it.
func (srv *Server) chargeHeap(mem store.Memory, nowMs int64) {
	h := &srv.samples.heap
	h.mu.Lock()
	defer h.mu.Unlock()
	h.policy, h.pinned, h.postponed = mem.Policy, mem.Pinned, 0
	srv.updateHeapCharge(srv.freeMemory(), nowMs)
}

// chargeHeapNow is chargeHeap for a command that is about to allocate coming bytes. It takes no stripe, and
// returns the growth of the charge. A large command waits for its own collections, so they need no pause.
func (srv *Server) chargeHeapNow(coming int64) (grown int64) {
	h := &srv.samples.heap
	h.mu.Lock()
	defer h.mu.Unlock()
	before, nextForced := h.charged.Load(), h.nextForced
	h.charged.Add(h.postponed)
	srv.ks.Charge(h.postponed)
	h.postponed = 0
	nowMs := time.Since(srv.started).Milliseconds()
	h.burstUntil, h.burstMargin = nowMs+burstPeriod, srv.burstMargin()
	if coming >= minHeadroom/2 {
		h.nextForced = 0
		defer func() { h.nextForced = nextForced }()
	}
	srv.updateHeapCharge(max(srv.freeMemory()-coming, 0), nowMs)
	return max(h.charged.Load()-before, 0)
}

// burstMargin returns the memory to keep free while large values arrive.
func (srv *Server) burstMargin() int64 {
	if !srv.clustered() || !srv.ks.Evicts() {
		return 0
	}
	return min(srv.ks.MaxMemory()/burstShare, maxBurstMargin)
}

// postponeHeapCharge takes back a charge for which nothing could be evicted. The memory is probably garbage by
// the time that evictions are possible, so the next chargeHeap collects it first.
func (srv *Server) postponeHeapCharge(bytes int64) {
	h := &srv.samples.heap
	h.mu.Lock()
	defer h.mu.Unlock()
	bytes = min(bytes, h.charged.Load())
	h.postponed += bytes
	h.charged.Add(-bytes)
	srv.ks.Charge(-bytes)
}

// updateHeapCharge must be called with heapCharge.mu held.
func (srv *Server) updateHeapCharge(free, nowMs int64) {
	h := &srv.samples.heap
	if h.runtime == nil {
		h.runtime, h.maxPercent = newGoRuntime(), collectPercent
		if srv.clustered() {
			h.maxPercent, h.surcharge = collectPercentCluster, clusterSurcharge
		}
	}
	if h.excess = 0; !srv.ks.Evicts() {
		h.excess = max(srv.ks.Over(), 0)
	}
	charge := h.update(srv.ks.MaxMemory(), free, nowMs, func() int64 {
		// The keyspace already counts its eviction metadata, which is on the Go heap.
		return h.policy + max(0, srv.ks.Charged()-h.charged.Load()-h.pinned-srv.clientMemory.offHeap.Load())
	})
	srv.ks.Charge(charge - h.charged.Swap(charge))
}

// freeMemory returns how many bytes can be allocated without causing evictions. It leaves out the last
// thirty-second of maxmemory, because a cluster starts evicting before it reaches the limit.
func (srv *Server) freeMemory() int64 {
	limit := srv.ks.MaxMemory()
	if limit == 0 {
		return math.MaxInt64
	}
	free := -srv.ks.Over() - limit/32
	if srv.shards != nil {
		free -= srv.shards.Backlog()
	}
	return max(0, free)
}

// heapCharge decides how much of the Go heap is charged, and when the heap is collected.
type heapCharge struct {
	charged atomic.Int64 // any goroutine may read it

	mu                  sync.Mutex // guards the following fields
	policy, pinned      int64      // of the last store.Memory
	postponed           int64      // see postponeHeapCharge
	excess              int64      // bytes above maxmemory that no eviction will free
	runtime             heapRuntime
	percent, maxPercent int64
	surcharge           int64 // subtracted from heapAllowance
	burstUntil          int64 // ms; see burstPeriod
	burstMargin         int64 // charged until then
	cycles              int64 // heapStats.cycles at the last update
	idleSince, idleWait int64 // ms
	nextForced          int64 // ms; no collection is forced earlier
}

// update returns the new charge. buffers returns the bytes of the heap that their owners have charged already.
func (h *heapCharge) update(maxMemory, free, nowMs int64, buffers func() int64) int64 {
	stats, charged := h.runtime.read(), h.charged.Load()
	if stats.cycles != h.cycles || h.idleWait == 0 {
		h.cycles, h.idleSince, h.idleWait = stats.cycles, nowMs, minIdleWait
	}
	// The cost of a collection grows with the memory to scan, so the headroom does too.
	headroom := max(minHeadroom, maxMemory/headroomShare, stats.scanned/2)
	// If keys cannot make room for the garbage, the collector runs up to four times as often instead.
	headroom = max(headroom-h.excess, headroom/4)
	h.pace(stats.live, max(headroom, free/2))

	allowance := heapAllowance - h.surcharge
	if nowMs < h.burstUntil {
		allowance -= h.burstMargin
	}
	due := stats.held - buffers() - allowance
	tolerated := headroom + headroom/4 // free pages are fragmented
	evicts := due-charged >= free || free == 0
	wasteful := due > charged+headroom/2 || due > 0 && stats.garbage > 2*headroom
	idle := due > 3*headroom && nowMs-h.idleSince >= h.idleWait
	if (evicts && wasteful || idle) && nowMs >= h.nextForced {
		h.nextForced = nowMs + forcedPause*h.runtime.release().Milliseconds()
		h.idleSince = nowMs
		if idle {
			h.idleWait *= 2
		}
		stats = h.runtime.read()
		due = min(due, stats.held+tolerated-buffers()-allowance)
	}
	// A small drop is followed slowly, because the heap is likely to grow back before the next update.
	return max(0, due, min(charged-headroom/64, due+headroom))
}

// pace sets GOGC so that the heap grows by about headroom between collections. It skips small changes,
// because each one stops the world.
func (h *heapCharge) pace(live, headroom int64) {
	percent := min(max(100*min(headroom, live+1)/(live+1), minCollectPercent), h.maxPercent)
	if change := max(percent-h.percent, h.percent-percent); change > h.percent/8 {
		h.percent = percent
		h.runtime.setPercent(int(percent))
	}
}

// stopPacing undoes the low GOGC of a full cache, because a program that embeds the server outlives it.
func (h *heapCharge) stopPacing() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.runtime != nil && h.percent < h.maxPercent {
		h.runtime.setPercent(int(h.maxPercent))
	}
}

// heapRuntime is the part of the Go runtime that heapCharge uses.
type heapRuntime interface {
	read() heapStats
	setPercent(int)
	// release collects garbage, returns free pages to the system, and reports how long that took.
	release() time.Duration
}

// heapStats describes the Go heap. Sizes are in bytes.
type heapStats struct {
	held    int64 // taken from the system, including stacks
	live    int64 // reachable at the last collection, including roots: the base of GOGC
	garbage int64 // free pages, and objects allocated since the last collection
	scanned int64 // may contain pointers
	cycles  int64 // collections that the runtime started by itself
}

// goRuntime is the heapRuntime of this process.
type goRuntime []metrics.Sample

func newGoRuntime() goRuntime {
	return goRuntime{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/scan/heap:bytes"},
		{Name: "/gc/scan/total:bytes"},
		{Name: "/gc/cycles/automatic:gc-cycles"},
	}
}

func (r goRuntime) read() heapStats {
	metrics.Read(r)
	at := func(i int) int64 { return int64(r[i].Value.Uint64()) }
	objects, unused, free, stacks := at(0), at(1), at(2), at(3)
	live, scanned, roots := at(4), at(5), at(6)-at(5)
	return heapStats{
		held: objects + unused + free + stacks, live: live + roots, garbage: objects + free - live,
		scanned: min(scanned, live), cycles: at(7),
	}
}

func (goRuntime) setPercent(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

func (goRuntime) release() time.Duration {
	began := time.Now()
	debug.FreeOSMemory()
	return time.Since(began)
}
