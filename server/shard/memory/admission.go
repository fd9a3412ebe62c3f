package memory

import (
	"slices"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/budget"
)

// Write is a write that may have to wait for memory. Its dynamic type must be comparable, and
// should be a pointer so that Admit does not allocate. A wait ends with exactly one of Resume,
// Abandon and a successful Account.Cancel.
type Write interface {
	// Trim refuses the commands that cannot fit even after evictions, and returns the memory that
	// the others need. The controller is locked.
	Trim(Plan) budget.Write
	// Protected reports whether the write names a key that no policy may evict. The controller is locked.
	Protected() bool
	// Resume queues the write. Host.Flush follows.
	Resume(Verdict)
	// Abandon fails the write, which may be retried.
	Abandon()
}

// Verdict is the result of waiting for memory. It is zero if the node no longer leads the partition.
type Verdict struct {
	Admitted budget.Write // the memory that was set aside
	Refused  bool         // there is no memory for the write
}

// waiter is a write that could not be admitted immediately.
type waiter struct {
	write   Write
	account *Account
	need    budget.Write
	since   int64  // ms
	round   uint64 // of the reports that must confirm that it cannot fit; 0: not requested
	verdict Verdict
}

// Admit sets memory aside for a write, and reports whether the write may be queued now.
// Otherwise the write waits, and the controller resumes it later.
func (a *Account) Admit(w Write, need budget.Write) bool {
	if len(need.Prefixes) == 0 && a.spendCredit(need.Bytes) {
		return true
	}
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(need.Prefixes, func(p budget.PrefixBytes) bool { return !c.planner.Knows(c.ks.Group(p.Prefix)) }) {
		c.updatePlanner()
	}
	admitted := c.planner.Admit(need) || c.closed.Load() // nothing would end the wait after Close
	if !admitted && w.Protected() {                      // asked only now, because it parses the commands
		need.Protected = true
		admitted = c.planner.Admit(need)
	}
	if admitted {
		a.renewCredit()
	} else {
		c.waiting = append(c.waiting, &waiter{write: w, account: a, need: need, since: nowMs()})
	}
	if !admitted || c.planner.Tolerance() <= 0 {
		c.wake()
	}
	return admitted
}

// AdmitLocked is Admit for a transaction that has locked other partitions. These cannot evict, so it does not
// wait for evictions: it overdraws, or is abandoned if the shortage is large. It may wait for the reports that
// decide whether it fits without evictions.
func (a *Account) AdmitLocked(w Write, need budget.Write) bool {
	if len(need.Prefixes) == 0 && a.spendCredit(need.Bytes) {
		return true
	}
	c := a.c
	c.mu.Lock()
	repayable := c.planner.Repayable(need)
	admitted := repayable && c.planner.Overdraw(need)
	if repayable && !admitted {
		c.updatePlanner() // the transaction's earlier partitions may have stored less than they were admitted for
		admitted = c.planner.Overdraw(need)
	}
	if c.planner.Tolerance() <= 0 {
		c.wake()
	}
	c.mu.Unlock()
	if !repayable {
		return a.Admit(w, need)
	}
	if !admitted {
		w.Abandon()
	}
	return admitted
}

// Cancel ends the wait of a write without resuming it, and reports whether the write was waiting.
func (a *Account) Cancel(w Write) bool {
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.waiting, func(other *waiter) bool { return other.write == w })
	if i < 0 {
		return false
	}
	c.withdraw(c.waiting[i])
	c.waiting = slices.Delete(c.waiting, i, i+1)
	return true
}

// releaseWaiting removes and returns the writes whose wait is over. It must be called with mu held.
func (c *Controller) releaseWaiting() (released []*waiter) {
	c.waiting = slices.DeleteFunc(c.waiting, func(w *waiter) bool {
		if !c.settle(w) {
			return false
		}
		c.withdraw(w)
		released = append(released, w)
		return true
	})
	return released
}

// abandonWaiting fails all waiting writes.
func (c *Controller) abandonWaiting() {
	c.mu.Lock()
	list := c.waiting
	c.waiting = nil
	c.mu.Unlock()
	for _, w := range list {
		w.write.Abandon()
	}
}

// maxCacheWait is how long, in ms, a write waits for a snapshot before it counts as protected. It holds a sequence
// number and a turn on its client's node, so protected writes may be queued behind it.
const maxCacheWait = 200

// settle admits or refuses a waiting write. It returns false if the write must continue to wait.
func (c *Controller) settle(w *waiter) bool {
	if !w.account.part.Leads() {
		return true // the partition passes it on to the next leader
	}
	if !c.planner.Feasible(w.need) {
		c.withdraw(w)
		if c.awaitsDeletion(w) || c.awaitsOwnReservation(w) {
			w.round = 0
			return false
		}
		if w.round == 0 {
			w.round = c.planner.Ask()
		}
		if !c.planner.Answered(w.round) {
			return false
		}
		protected := w.need.Protected
		w.need = w.write.Trim(c.planner)
		w.need.Protected = protected
	}
	if c.pausedAt-w.since > maxCacheWait && !w.need.Protected {
		w.need.Protected = true
		c.withdraw(w) // to announce it again
	}

	switch {
	case c.announced == w && c.planner.AdmitAnnounced(), c.planner.Admit(w.need):
		w.verdict.Admitted = w.need
		return true
	case !c.planner.Feasible(w.need), c.overdue(w):
		w.verdict.Refused = true
		return true
	case c.announced == nil, w.need.Protected && !c.announced.need.Protected && c.pausedAt >= w.since:
		c.announced = w
		c.planner.Announce(w.need, w.since)
	}
	return false
}

// routineCopies is the size of the old values that short transactions may hold at any time.
const routineCopies = 64 << 10

// awaitsDeletion reports whether a write that does not fit should wait for the deletion of expired keys, of
// flushed or evicted keys that a snapshot holds, or of flushed keys that still count against a quota.
func (c *Controller) awaitsDeletion(w *waiter) bool {
	now := nowMs()
	flushed := c.ks.FlushedInSnapshots() > w.need.Bytes || len(w.need.Prefixes) > 0 && c.ks.HasGarbage()
	evicted := c.ks.Evicts() && w.need.Bytes > c.planner.MaxWrite(w.need.Partition, "") &&
		c.ks.ChargedTo(reserve.Snapshots) > w.need.Bytes+routineCopies
	return now-w.since < c.o.MaxWait.Milliseconds() && (flushed || evicted || c.o.Host.ExpiryFreesMemory(now))
}

// reservationLag is how long, in ms, reports may still count a reservation that its request has spent.
const reservationLag = 1000

// awaitsOwnReservation reports whether a large write may fail to fit only because the node that forwarded it had
// reserved memory for it. The write can overtake the report in which that node releases the memory.
func (c *Controller) awaitsOwnReservation(w *waiter) bool {
	return w.need.Bytes > reserve.Slack && c.ks.Evicts() && nowMs()-w.since < min(reservationLag, c.o.MaxWait.Milliseconds()) &&
		c.planner.FitsBelowFloors(w.need)
}

// slowEvictionFactor multiplies MaxWait for a write that only waits for evictions, if it is small or they were paused.
const slowEvictionFactor = 8

// overdue reports whether a write has waited too long. Evictions are slow on an overloaded node, where OOM would
// wrongly tell the client that nothing is evictable.
func (c *Controller) overdue(w *waiter) bool {
	now, limit := nowMs(), c.o.MaxWait.Milliseconds()
	if now-w.since <= limit {
		return false
	}
	awaitsEvictions := (w.need.Bytes <= reserve.InFlight.Min() || c.pausedAt >= w.since) && c.ks.Evicts() && c.planner.Repayable(w.need)
	return !awaitsEvictions || now-w.since > slowEvictionFactor*limit
}

// withdraw cancels the announcement of a write, if it has one.
func (c *Controller) withdraw(w *waiter) {
	if c.announced == w {
		c.announced = nil
		c.planner.Withdraw()
	}
}

// AnyFull reports whether any partition would refuse a write that needs memory.
func (c *Controller) AnyFull() bool {
	if c.ks.Evicts() || !c.started.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	full := func() bool {
		for p := range c.ks.Layout().All() {
			if c.planner.MaxWrite(p, "") <= 0 {
				return true
			}
		}
		return false
	}
	if !full() {
		return false
	}
	c.updatePlanner() // keys may have been deleted since the last update
	return full() && !c.o.Host.ExpiryFreesMemory(nowMs())
}
