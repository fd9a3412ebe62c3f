package reserve

import (
	"slices"
	"sync/atomic"
	"time"
)

// Reservation is the temporary memory of one request. It is empty after Init and after Release, and costs
// nothing while it is empty. One goroutine at a time may grow it, and any may release it.
type Reservation struct {
	pool  *Pool
	claim atomic.Pointer[claim] // written with pool.mu held; nil while the reservation is empty
}

// Init connects the reservation to a pool, and returns the reservation.
func (r *Reservation) Init(p *Pool) *Reservation {
	r.pool = p
	return r
}

// Need describes the memory that a request waits for.
type Need struct {
	// Bytes is the new size of the reservation. It may be smaller than the current size.
	Bytes int64
	// Peak is the size by which the queue judges the request, if that is more than Bytes.
	Peak int64
	// Buffered is the memory that the request already takes in the buffers of its client.
	Buffered int64
	// Deadline ends the wait. The memory that is missing at that time becomes an overdraft.
	Deadline time.Time
	// Expedited requests do not wait behind ordinary ones. A request that has a turn on another node must be
	// expedited, or two nodes could wait for each other. The reservation keeps this property.
	Expedited bool
	// Patient is for a request that no other node waits for. It gets no turn while that would exceed Temporary,
	// and its deadline restarts whenever a request of its lane finishes, for up to maxPatience.
	Patient bool
	// Exact evicts for the bytes even if they are within Slack, because they will be stored.
	Exact bool
}

func (n Need) weight() int64 { return max(n.Bytes, n.Peak) }

// Deadline returns the usual deadline of a wait for the given number of bytes.
func Deadline(bytes int64) time.Time {
	const base, perMiB = 3 * time.Second, 20 * time.Millisecond
	return time.Now().Add(base + time.Duration(bytes/mib)*perMiB)
}

// lock locks the pool and returns the claim, which it creates if the reservation is empty.
func (r *Reservation) lock() (*Pool, *claim) {
	p := r.pool
	p.mu.Lock()
	c := r.claim.Load()
	if c == nil {
		c = new(claim)
		r.claim.Store(c)
		p.claims = append(p.claims, c)
	}
	return p, c
}

// Acquire waits until the reservation has the memory, or until the deadline. The caller must hold no lock.
func (r *Reservation) Acquire(n Need) {
	done := make(chan struct{})
	if !r.Request(n, func() { close(done) }) {
		<-done
	}
}

// Request is like Acquire, but returns false instead of blocking. It then calls wake once, when the wait is
// over. wake must not block or use the pool. The reservation must not be waiting already.
func (r *Reservation) Request(n Need, wake func()) (granted bool) {
	if r.pool.limit.MaxMemory() == 0 {
		return true
	}
	p, c := r.lock()
	defer p.mu.Unlock()
	now := time.Now()
	c.expedited, c.buffered = c.expedited || n.Expedited, max(c.buffered, n.Buffered)
	var pending int64
	if c.starved || n.weight() <= c.weight || p.admits(c, n.weight(), now) && !p.exceedsCap(c, n) {
		c.takeTurn(n.weight(), false, now)
		if pending = p.fund(c, n); pending == 0 {
			return true
		}
	}
	p.waits++
	if c.wait = (&wait{Need: n, wake: wake, began: now, timeout: n.Deadline.Sub(now)}); pending > 0 {
		p.awaitEviction(c, pending, now)
	}
	if p.signal(); !p.serving {
		p.serving = true
		go p.serve()
	}
	return false
}

// Grow raises the reservation to size bytes without waiting, so the caller may hold locks. spent of them are
// in the keyspace already. It returns the bytes that are not available.
func (r *Reservation) Grow(size, spent int64) (missing int64) {
	p, c := r.lock()
	defer p.mu.Unlock()
	return p.grow(r, c, size, spent)
}

// TryGrow is like Grow, but returns false if the caller should release its locks and call Acquire instead.
func (r *Reservation) TryGrow(size, spent int64) (missing int64, ok bool) {
	p, c := r.lock()
	defer p.mu.Unlock()
	if size <= c.secured+Slack || size-c.secured <= p.spare()/2 || c.starved {
		return p.grow(r, c, size, spent), true
	}
	now := time.Now()
	if !p.admits(c, size, now) {
		return size - c.secured, false
	}
	c.takeTurn(size, false, now)
	missing = p.grow(r, c, size, spent)
	return missing, missing <= Slack || p.evictable(c) == 0
}

// grow implements Grow. It unlocks the pool while it reclaims memory.
func (p *Pool) grow(r *Reservation, c *claim, size, spent int64) (missing int64) {
	p.resize(c, max(size, c.size), max(spent, c.spent))
	coming := c.uncharged()
	evict := coming > p.spare() && p.evictable(c) > 0
	p.mu.Unlock()
	p.reclaimer.Reclaim(coming, evict)
	if p.mu.Lock(); r.claim.Load() != c {
		return 0 // it was released meanwhile
	}
	p.charge(c, max(min(p.obtainable(c), -p.over()), 0))
	return p.missing(c)
}

// Spend hands a part of the reservation over to the keyspace, which is about to store that many bytes.
func (r *Reservation) Spend(bytes int64) {
	r.inspect(func(c *claim) { r.pool.resize(c, c.size, c.spent+bytes) })
}

// Release returns the memory, and ends a wait. The reservation may be used again.
func (r *Reservation) Release() {
	r.inspect(func(c *claim) {
		p := r.pool
		r.claim.Store(nil)
		p.claims = slices.DeleteFunc(p.claims, func(other *claim) bool { return other == c })
		if c.peak > 0 && c.peak == p.largest.Load() {
			p.findLargest()
		}
		if p.charge(c, -c.charged); c.wait != nil {
			p.endWait(c, time.Now())
		}
		if p.serving {
			p.noteProgress(c, time.Now())
			p.assignTurns(time.Now())
			p.signal()
		}
	})
}

// Held reports whether the reservation has been used since its last release.
func (r *Reservation) Held() bool { return r.claim.Load() != nil }

// Waiting reports whether the reservation is in the queue.
func (r *Reservation) Waiting() (waiting bool) {
	r.inspect(func(c *claim) { waiting = c.wait != nil })
	return waiting
}

// Size returns the reserved bytes, including an overdraft.
func (r *Reservation) Size() (bytes int64) {
	r.inspect(func(c *claim) { bytes = c.size })
	return bytes
}

// Charged returns the reserved bytes that count against maxmemory.
func (r *Reservation) Charged() (bytes int64) {
	r.inspect(func(c *claim) { bytes = c.charged })
	return bytes
}

// inspect calls f with the pool locked, unless the reservation is nil or empty.
func (r *Reservation) inspect(f func(*claim)) {
	if r == nil || !r.Held() {
		return
	}
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	if c := r.claim.Load(); c != nil {
		f(c)
	}
}
