package goheap

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/reserve"
)

const (
	// GOGC while memory is plentiful. A cluster node produces garbage many times as fast as a standalone node.
	collectPercent        = 50
	collectPercentCluster = 100
	minCollectPercent     = 5

	// Allowance is the part of the Go heap that is not charged. With the runtime's metadata and the
	// binary's pages it makes up the 24 MiB by which RSS may exceed maxmemory.
	// A cluster node runs more of the binary, and its heap changes faster between two updates.
	Allowance        = 6 << 20
	clusterSurcharge = 2 << 20
	// Large values arrive faster than a cluster evicts. For burstPeriod after one, a cluster node
	// keeps reserve.Burst free.
	burstPeriod = 3000 // ms
	// heapOfTheRest is what the runtime's memory limit allows beyond client buffers.
	heapOfTheRest = 20 << 20

	// The runtime does not collect an idle heap for minutes, so a large one is collected after minIdleWait.
	// The wait doubles while the heap stays idle. It is at most excessIdleWait while the node is above maxmemory,
	// because writes fail until a collection shows that the heap has shrunk.
	minIdleWait    = 500  // ms
	excessIdleWait = 1000 // ms
	// After a forced collection, the next one waits for forcedPause times as long as that one took.
	forcedPause = 4
	// The pause ends early when the heap has grown by urgentGrowth times the headroom. A collection takes long on a
	// busy machine, and keys would be evicted for all the garbage of the pause.
	urgentGrowth = 2
)

// pacer decides how much of the Go heap is charged, and when the heap is collected.
type pacer struct {
	charged atomic.Int64 // any goroutine may read it

	excess              int64 // bytes above maxmemory that no eviction will free
	reserved            int64 // bytes that requests have reserved
	prepaid             int64 // the part of the heap that those reservations pay for
	runtime             Runtime
	percent, maxPercent int64
	surcharge           int64 // subtracted from Allowance
	burstUntil          int64 // ms; see burstPeriod
	burstMargin         int64 // charged until then
	cycles              int64 // Stats.Cycles at the last update
	idleSince, idleWait int64 // ms
	nextForced          int64 // ms; see forcedPause
	lowestDue           int64 // since the last forced collection
}

// update returns the new charge. buffers returns the bytes of the heap that their owners have charged already.
func (p *pacer) update(maxMemory, free, nowMs int64, buffers func() int64) int64 {
	stats, charged := p.runtime.Read(), p.charged.Load()+min(p.prepaid, p.reserved)
	if stats.Cycles != p.cycles || p.idleWait == 0 {
		p.cycles, p.idleSince, p.idleWait = stats.Cycles, nowMs, minIdleWait
	}
	if p.excess > 0 {
		p.idleWait = min(p.idleWait, excessIdleWait)
	}
	// The cost of a collection grows with the memory to scan, so the headroom does too.
	headroom := max(reserve.GCHeadroom.Of(maxMemory), stats.Scanned/2)
	// If keys cannot make room for the garbage, the collector runs up to four times as often instead.
	headroom = max(headroom-p.excess, headroom/4)
	// GOGC is relative, so a burst that enlarges the live heap before the next update enlarges the garbage too.
	afterBurst := stats.Live + reserve.ReturnAhead.Of(maxMemory)
	p.pace(stats.Live, max(headroom, int64(float64(free/2)*float64(stats.Live)/float64(afterBurst+1))))

	allowance := Allowance - p.surcharge
	if nowMs < p.burstUntil {
		allowance -= max(p.burstMargin-p.excess, 0)
	}
	owned := buffers()
	due := stats.Held - owned - allowance
	tolerated := headroom + headroom/4 // free pages are fragmented
	evicts := due-charged >= free || free == 0
	wasteful := due > charged+headroom/2 || due > 0 && stats.Garbage > 2*headroom
	idle := due > 3*headroom && nowMs-p.idleSince >= p.idleWait
	p.lowestDue = max(min(p.lowestDue, due), 0)
	urgent := due > max(charged, p.lowestDue+urgentGrowth*headroom)
	if (evicts && wasteful || idle) && (nowMs >= p.nextForced || urgent) {
		p.nextForced = nowMs + forcedPause*p.runtime.Release().Milliseconds()
		p.idleSince = nowMs
		if idle {
			p.idleWait *= 2
		}
		// Buffers that were freed during the collection have survived it, but are garbage.
		p.lowestDue = p.runtime.Read().Held - max(owned, buffers()) - allowance
		due = min(due, p.lowestDue+tolerated)
	}
	// A small drop is followed slowly, because the heap is likely to grow back before the next update.
	due = max(0, due, min(charged-headroom/64, due+headroom))
	// Reservations pay only for growth, because their owners may not have allocated yet.
	p.prepaid = min(max(due-p.charged.Load(), 0), p.reserved)
	return due - p.prepaid
}

// pace sets GOGC so that the heap grows by about headroom between collections. It skips small changes,
// because each one stops the world.
func (p *pacer) pace(live, headroom int64) {
	percent := min(max(100*min(headroom, live+1)/(live+1), minCollectPercent), p.maxPercent)
	if change := max(percent-p.percent, p.percent-percent); change > p.percent/8 {
		p.percent = percent
		p.runtime.SetPercent(int(percent))
	}
}

// stop restores the highest GOGC, if pace has lowered it.
func (p *pacer) stop() {
	if p.percent != 0 && p.percent < p.maxPercent {
		p.runtime.SetPercent(int(p.maxPercent))
	}
}
