package reserve

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"
)

const (
	// Slack is the memory that a request may use on a full node without evicting anything. It is part of
	// the constant by which RSS may exceed maxmemory.
	Slack = 2 << 20
	// tolerance is how far above maxmemory a node may be when a wait ends.
	tolerance = 512 << 10
)

// Limit is the memory limit from which a Pool reserves. The pool is locked during every call.
type Limit interface {
	// MaxMemory returns the limit, or 0 if there is none.
	MaxMemory() int64
	// Over returns the bytes by which the limit is exceeded. It is negative while memory is free.
	Over() int64
	// Resident returns the bytes in use, including the pages of deleted keys, which Over counts as free.
	Resident() int64
	// Charge adds to the memory that counts against the limit.
	Charge(class Class, delta int64)
}

// Reclaimer frees memory for a Pool. No method waits for a lock of the keyspace, or for another node.
type Reclaimer interface {
	// Evictable returns the bytes that may be evicted. The pool may be locked.
	Evictable() int64
	// Reclaim frees what it can immediately, so that coming more bytes fit. Unless evict is set, it frees
	// only garbage.
	Reclaim(coming int64, evict bool)
	// Collect frees garbage, and charges the rest of the Go heap.
	Collect()
	// Evict starts or continues the eviction that brings the node back to its limit. If it returns false,
	// Pool.Wake announces further progress. Otherwise it should be called again.
	Evict() (again bool)
	// Compact returns the pages of deleted keys to the system. If it returns false, Pool.Wake follows.
	Compact() (done bool)
}

// Pool holds the reservations of one node. It is safe for concurrent use.
type Pool struct {
	limit     Limit
	reclaimer Reclaimer
	wakeup    chan struct{}

	// These are written with mu held.
	charged atomic.Int64
	pending atomic.Int64 // the part of charged that eviction has yet to free
	largest atomic.Int64 // see LargestRequest

	mu       sync.Mutex
	claims   []*claim // oldest first
	serving  bool     // serve is running
	collect  bool     // a wait for eviction has begun since the last Reclaimer.Collect
	waits    int64
	timeouts int64

	replies replyLanes
}

// NewPool returns a pool that reserves only free memory until SetReclaimer is called.
func NewPool(limit Limit) *Pool {
	p := &Pool{limit: limit, reclaimer: noReclaimer{}, wakeup: make(chan struct{}, 1)}
	p.replies.init()
	p.SetPeerRoom(math.MaxInt64)
	return p
}

// SetReclaimer sets the reclaimer, or removes it if r is nil. It must be called before the pool is used.
func (p *Pool) SetReclaimer(r Reclaimer) { p.reclaimer = cmp.Or[Reclaimer](r, noReclaimer{}) }

// Overdraw prepares for an allocation that cannot wait or fail, such as a committed entry. Its memory was
// reserved or admitted elsewhere, so Overdraw frees only garbage.
func (p *Pool) Overdraw(bytes int64) { p.reclaimer.Reclaim(bytes, false) }

// Granted returns the reserved bytes that their owners may use.
func (p *Pool) Granted() int64 { return max(p.charged.Load()-p.pending.Load(), 0) }

// Pending returns the reserved bytes whose owners still wait for eviction.
func (p *Pool) Pending() int64 { return p.pending.Load() }

// Stats describes the state of a Pool.
type Stats struct {
	Reservations int   // that are not released, including those that wait
	Waiting      int   // reservations in the queue
	Overdraft    int64 // bytes that are reserved but were not available
	Waits        int64 // since the start
	Timeouts     int64 // waits that ended at their deadline
}

// Stats returns the current statistics.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := Stats{Reservations: len(p.claims), Waits: p.waits, Timeouts: p.timeouts}
	for _, c := range p.claims {
		if c.wait != nil {
			s.Waiting++
		}
		s.Overdraft += c.uncharged()
	}
	return s
}

// over is Limit.Over without the reservations that still wait, because their memory is not in use.
func (p *Pool) over() int64 { return p.limit.Over() - p.pending.Load() }

// spare returns the memory that can be reserved without causing evictions or refusals. It may be negative.
func (p *Pool) spare() int64 { return -p.limit.Over() - NearlyFull.Of(p.limit.MaxMemory()) }

// evictable returns the bytes that may be evicted for c. Stalled clients keep their reservations, and
// would empty the cache if there were no limit on the sum.
func (p *Pool) evictable(c *claim) int64 {
	if p.charged.Load()-c.charged > AllReservations.Of(p.limit.MaxMemory()) {
		return 0
	}
	return p.reclaimer.Evictable()
}

// obtainable returns how many of the uncharged bytes of c can be charged if keys are evicted for them.
// The charge never fills a node that cannot evict, because other writes would then be refused.
func (p *Pool) obtainable(c *claim) int64 {
	bytes, spare := c.uncharged(), p.spare()
	if bytes > max(spare, 0) {
		spare += p.evictable(c)
	}
	return max(min(bytes, spare), 0)
}

func (p *Pool) charge(c *claim, delta int64) {
	if delta != 0 {
		c.charged += delta
		p.charged.Add(delta)
		p.limit.Charge(Requests, delta)
	}
}

// resize sets the size of c, and returns any excess charge.
func (p *Pool) resize(c *claim, size, spent int64) {
	c.size, c.spent, c.secured = size, min(spent, size), min(c.secured, size)
	p.charge(c, min(c.uncharged(), 0))
	c.peak = max(c.peak, c.size+c.buffered)
	p.largest.Store(max(p.largest.Load(), c.peak))
}

// missing returns the bytes by which c takes the node above its limit. A shortage that has arisen since
// c waited for its memory does not count, because it has another cause.
func (p *Pool) missing(c *claim) int64 {
	if bytes := min(p.over()+c.uncharged(), c.size-c.secured); bytes > tolerance {
		return bytes
	}
	return 0
}

type noReclaimer struct{}

func (noReclaimer) Evictable() int64    { return 0 }
func (noReclaimer) Reclaim(int64, bool) {}
func (noReclaimer) Collect()            {}
func (noReclaimer) Evict() bool         { return false }
func (noReclaimer) Compact() bool       { return true }
