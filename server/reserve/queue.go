package reserve

import (
	"slices"
	"time"
)

// A request waits first for its turn, and then for eviction. Turns limit how much is evicted at once: if fifty
// large requests ran together, a full cache would evict keys for all fifty.
//
// The queue is ordered by age, and has three lanes. A request gets a turn if it is the oldest in its lane, or
// if it fits into the lane's capacity and no older request of the lane is waiting for one.

type lane uint8

const (
	smallLane     lane = iota // requests that fit into the window
	largeLane                 // all others, which therefore run one at a time
	expeditedLane             // see Need.Expedited
	numLanes
)

const (
	// maxTurn is how long a request can hold up others. A slow client then loses its turn, but keeps its memory.
	maxTurn = 500 * time.Millisecond
	// maxPatience is the wait after which progress no longer extends a deadline.
	maxPatience = 30 * time.Second
	// While memory is plentiful, the window is 1/spareDivisor of the spare memory.
	spareDivisor = 8
)

// claim is the state of a reservation between its first use and its release. Pool.mu guards it.
type claim struct {
	size    int64 // bytes that the owner may use
	spent   int64 // the part of size that the keyspace now counts
	charged int64 // at most size - spent
	secured int64 // the part of size that was available when the last wait ended
	starved bool  // a wait has ended without the memory, so further waits are pointless

	buffered int64 // see Need.Buffered
	peak     int64 // the highest sum of size and buffered

	expedited bool
	weight    int64 // bytes that its turn takes from the capacity of its lane; 0 if it has had no turn
	turnEnds  time.Time

	wait *wait // nil unless it is in the queue
}

// wait is a call of Reservation.Request that has not been granted yet.
type wait struct {
	Need
	wake     func()
	began    time.Time
	timeout  time.Duration // from began to the first deadline
	pending  int64         // bytes that eviction must free; 0 while it waits for its turn
	evicting time.Time     // when pending was charged
}

func (c *claim) uncharged() int64 { return c.size - c.spent - c.charged }
func (c *claim) awaitsTurn() bool { return c.wait != nil && c.wait.pending == 0 }
func (c *claim) evicting() bool   { return c.wait != nil && c.wait.pending > 0 }

func (c *claim) hasTurn(now time.Time) bool {
	return c.evicting() || c.wait == nil && now.Before(c.turnEnds)
}

// takeTurn starts a turn or raises its weight. A request that only continues to grow gets no new turn.
func (c *claim) takeTurn(weight int64, waited bool, now time.Time) {
	if c.weight == 0 || waited {
		c.turnEnds = now.Add(maxTurn)
	}
	c.weight = max(c.weight, weight)
}

// lanes is the state of one pass through the queue, from the oldest claim to the newest.
type lanes struct {
	now      time.Time
	window   int64
	free     [numLanes]int64
	occupied [numLanes]bool // an older claim has a turn or waits for one
}

// lanes starts a pass that leaves out the turn of except.
func (p *Pool) lanes(now time.Time, except *claim) lanes {
	limit := p.limit.MaxMemory()
	window := max(Window.Of(limit), p.spare()/spareDivisor)
	l := lanes{now: now, window: window, free: [numLanes]int64{window, window, Eviction.Of(limit)}}
	for _, c := range p.claims {
		if c != except && c.hasTurn(now) {
			l.free[l.of(c, c.weight)] -= c.weight
		}
	}
	return l
}

func (l *lanes) of(c *claim, weight int64) lane {
	switch {
	case weight <= l.window && !c.expedited:
		return smallLane
	case !c.expedited:
		return largeLane
	}
	return expeditedLane
}

func (l *lanes) admits(c *claim, weight int64) bool {
	i := l.of(c, weight)
	return weight <= c.weight || !l.occupied[i] || weight <= l.free[i]
}

// pass moves past a claim.
func (l *lanes) pass(c *claim) {
	if c.awaitsTurn() {
		i := l.of(c, c.wait.weight())
		l.occupied[i], l.free[i] = true, 0
	} else if c.hasTurn(l.now) {
		l.occupied[l.of(c, c.weight)] = true
	}
}

// admits reports whether c can have a turn of the given weight now.
func (p *Pool) admits(c *claim, weight int64, now time.Time) bool {
	l := p.lanes(now, c)
	for _, older := range p.claims[:slices.Index(p.claims, c)] {
		l.pass(older)
	}
	return l.admits(c, weight)
}

// exceedsCap reports whether c has to wait until others release their memory. A claim that has had a turn never
// does, because two such claims could wait for each other.
func (p *Pool) exceedsCap(c *claim, n Need) bool {
	if !n.Patient || c.expedited || c.weight > 0 || n.weight() <= max(Slack, Window.Of(p.limit.MaxMemory()), p.spare()) {
		return false
	}
	limit := Temporary.Of(p.limit.MaxMemory())
	sum, largest := p.charged.Load()-c.charged+n.weight(), n.weight()
	for _, other := range p.claims {
		largest = max(largest, other.charged)
	}
	if largest > limit {
		sum -= largest
	}
	return sum > limit+max(p.spare(), 0)
}

// noteProgress is called when a claim has been released.
func (p *Pool) noteProgress(c *claim, now time.Time) {
	if c.weight > 0 {
		p.extendDeadlines(c, c.weight, now)
	}
}

// extendDeadlines restarts the deadlines of the patient claims that wait for a turn in the lane of c.
func (p *Pool) extendDeadlines(c *claim, weight int64, now time.Time) {
	l := p.lanes(now, nil)
	for _, other := range p.claims {
		w := other.wait
		if other.awaitsTurn() && w.Patient && now.Sub(w.began) < maxPatience && l.of(other, w.weight()) == l.of(c, weight) {
			w.Deadline = now.Add(w.timeout)
		}
	}
}

// fund resizes a claim that has its turn. It returns the bytes that it has charged if they must be evicted first.
func (p *Pool) fund(c *claim, n Need) (pending int64) {
	p.resize(c, n.Bytes, 0)
	spare := p.spare()
	available := c.uncharged() <= min(spare, p.limit.MaxMemory()-p.limit.Resident())
	if available || n.weight() <= Slack && !n.Exact || c.starved {
		p.charge(c, max(min(c.uncharged(), spare), 0))
		c.secured = c.charged
		return 0
	}
	pending = p.obtainable(c)
	if p.charge(c, pending); pending == 0 {
		p.settle(c)
	}
	return pending
}

// settle records how much memory c has obtained.
func (p *Pool) settle(c *claim) {
	missing := p.missing(c)
	c.secured, c.starved = c.size-missing, missing > 0
}

// awaitEviction starts the second part of a wait.
func (p *Pool) awaitEviction(c *claim, pending int64, now time.Time) {
	c.wait.pending, c.wait.evicting, p.collect = pending, now, true
	p.pending.Add(pending)
	p.signal()
}

// endWait removes c from the queue and wakes its owner.
func (p *Pool) endWait(c *claim, now time.Time) {
	w := c.wait
	if c.wait = nil; w.pending > 0 {
		p.pending.Add(-w.pending)
		c.turnEnds = c.turnEnds.Add(now.Sub(w.evicting))
	}
	w.wake()
}

// assignTurns gives a turn to every waiting claim that can have one.
func (p *Pool) assignTurns(now time.Time) {
	l := p.lanes(now, nil)
	for _, c := range p.claims {
		if c.awaitsTurn() && l.admits(c, c.wait.weight()) && !p.exceedsCap(c, c.wait.Need) {
			c.takeTurn(c.wait.weight(), true, now)
			l.free[l.of(c, c.weight)] -= c.weight
			if pending := p.fund(c, c.wait.Need); pending > 0 {
				p.awaitEviction(c, pending, now)
			} else {
				p.endWait(c, now)
			}
		}
		l.pass(c)
	}
}

// evicted reports whether eviction has freed enough for a waiting claim.
func (p *Pool) evicted(c *claim) bool { return c.evicting() && p.over()+c.wait.pending <= tolerance }

// expire ends a wait at its deadline. The memory that is still missing becomes an overdraft.
func (p *Pool) expire(c *claim, now time.Time) {
	p.timeouts++
	w := c.wait
	p.resize(c, w.Bytes, 0)
	p.charge(c, -max(min(p.over()+w.pending, w.pending), 0))
	p.endWait(c, now)
	c.weight, c.starved = max(c.weight, w.weight()), true
}

// Wake makes the queue check the free memory. The node calls it after it has evicted or deleted keys.
func (p *Pool) Wake() {
	if p.pending.Load() > 0 {
		p.signal()
	}
}

func (p *Pool) signal() {
	select {
	case p.wakeup <- struct{}{}:
	default:
	}
}

// serve runs while the queue is not empty.
func (p *Pool) serve() {
	timer := time.NewTimer(maxTurn)
	defer timer.Stop()
	for {
		next := p.advance(p.reclaim())
		if next.IsZero() {
			return
		}
		timer.Reset(time.Until(next))
		select {
		case <-p.wakeup:
		case <-timer.C:
		}
	}
}

// reclaim frees memory for the waiting claims, and reports whether one of them can be granted.
func (p *Pool) reclaim() (ready bool) {
	p.mu.Lock()
	collect := p.collect
	p.collect = false
	p.mu.Unlock()
	if collect {
		p.reclaimer.Collect()
	}
	if p.pending.Load() > 0 && p.reclaimer.Evict() {
		p.signal()
	}
	p.mu.Lock()
	ready = slices.ContainsFunc(p.claims, p.evicted)
	p.mu.Unlock()
	return ready && p.reclaimer.Compact()
}

// advance ends the waits that are over. It returns the next deadline or end of a turn, or the zero time if
// the queue is empty.
func (p *Pool) advance(ready bool) (next time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, c := range p.claims {
		if ready && p.evicted(c) {
			p.endWait(c, now)
			c.secured = c.charged
			p.settle(c)
		} else if c.wait != nil && !now.Before(c.wait.Deadline) {
			if c.awaitsTurn() && c.wait.Patient && p.admits(c, c.wait.weight(), now) {
				// Only slow clients are in its way. An overdraft would displace as many keys, and raise RSS too.
				p.extendDeadlines(c, c.wait.weight(), now)
				c.wait.Patient = false
			} else {
				p.expire(c, now)
			}
		}
	}
	p.assignTurns(now)
	p.serving, next = false, now.Add(maxTurn)
	for _, c := range p.claims {
		at := c.turnEnds
		if c.wait != nil {
			p.serving, at = true, c.wait.Deadline
		}
		if at.After(now) && at.Before(next) {
			next = at
		}
	}
	if !p.serving {
		return time.Time{}
	}
	return next
}
