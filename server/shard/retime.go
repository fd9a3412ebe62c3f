package shard

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A partition's time never decreases, except by a retime entry. That entry sets the time and shifts all
// deadlines, so keys keep their remaining TTLs and expired keys stay expired. The leader proposes it
// when the partition's time is in the future, or when the node's clock has stepped.

const (
	// futureAfter is how far, in ms, a partition's time may be ahead of the node's before it is
	// repaired. The times of two healthy nodes differ by less.
	futureAfter = 2 * boundMs
	boundMs     = int64(clock.Bound / time.Millisecond)

	// followerHold is how long, in ms, a follower keeps its earlier time while it waits for the leader's entry.
	followerHold = 10_000
	// writerHold is how long, in ms, writes wait for a retime entry that would shorten their TTLs.
	writerHold = 2000
)

// timeState bridges the interval between a step of the node's clock and the partition's retime entry.
type timeState struct {
	// held, if set, replaces the node's time: the partition continues as if the clock had not stepped.
	held atomic.Pointer[heldTime]

	// inStep is set if the partition has had the node's time since its last retime entry or restore.
	// It then cannot contain the entry for a step that the node has yet to take.
	inStep atomic.Bool

	// expiryMu keeps background expiration from comparing shifted deadlines with the earlier time.
	// It is taken after applyMu, and before the stripes and timeMu.
	expiryMu sync.Mutex

	timeMu  sync.Mutex // orders steps of the clock with retime entries
	setback clock.Setback

	awaitsClock atomic.Bool // the queue waits for a possible forward step

}

// heldTime says that the partition's time was at when clock.Steady returned since.
type heldTime struct {
	at, since int64
	shortens  bool // the retime entry will move the time further than the deadlines
}

// clockTime returns the node's time, or the held time.
func (pt *partition) clockTime() int64 {
	if h := pt.held.Load(); h != nil {
		return h.at + clock.Steady() - h.since
	}
	return pt.log.host.Clock.Millis()
}

// readTime returns the time for a read that arrived at the node's time now.
func (pt *partition) readTime(now int64) int64 {
	if pt.held.Load() != nil {
		return pt.now()
	}
	return max(now, pt.latestTime())
}

// isFuture reports whether a partition's time is too far ahead of the node's to be used for another partition.
func isFuture(partitionTime, now int64) bool { return partitionTime-now > futureAfter }

// shareTime returns the time that the partition may adopt from a transaction's home. That is the home's
// time, unless it is in the future.
func (pt *partition) shareTime(home int64) int64 {
	if home <= pt.latestTime() {
		return home
	}
	if own := pt.now(); isFuture(home, own) {
		return own
	}
	return home
}

// TimeAhead returns how far the time of a partition is in the future, or 0 if it needs no repair.
func (l *Log) TimeAhead(p int) time.Duration {
	if at, now := l.parts[p].now(), l.host.Clock.Millis(); isFuture(at, now) {
		return time.Duration(at-now) * time.Millisecond
	}
	return 0
}

// clockSteps keeps the partitions on their present time while the node's clock steps.
func (l *Log) clockSteps(by time.Duration, apply func()) {
	step := func() {
		for p := range l.parts {
			l.parts[p].hold(l.host.Clock.Millis() + by.Milliseconds())
		}
		apply()
	}
	if by > 0 && l.host.Up() { // the step could pass the horizon of a read lease
		l.host.Cluster.WithoutReadLeases(step)
		return
	}
	step()
}

// hold is called before the node's time steps to next.
func (pt *partition) hold(next int64) {
	pt.timeMu.Lock()
	defer pt.timeMu.Unlock()
	at := pt.clockTime()
	// A follower may already have applied the leader's entry for this step.
	back := at-next > boundMs && (pt.Leads() || pt.inStep.Load() || pt.latestEntryTime.Load()-next > boundMs)
	undoesSetback := next-at > boundMs && pt.setback.Shift(next-at) > 0
	if back || undoesSetback {
		pt.held.Store(&heldTime{at: at, since: clock.Steady(), shortens: next-at-pt.setback.Shift(next-at) > futureAfter})
	} else {
		pt.held.Store(nil)
	}
}

// waitsForClock reports whether writes must wait, because a forward step would shorten the TTLs that they set.
// checkTime then retries.
func (pt *partition) waitsForClock() bool {
	if c := pt.log.host.Clock; c.Jumped(time.Now()) {
		c.Hurry()
	} else if h := pt.held.Load(); h == nil || !h.shortens || clock.Steady()-h.since > writerHold {
		return false
	}
	pt.awaitsClock.Store(true)
	return true
}

// checkTime asks the queue for a retime entry if the partition needs one. now is the node's time.
func (pt *partition) checkTime(now int64) {
	if pt.awaitsClock.Swap(false) {
		pt.advanceLater()
	}
	pt.noteInStep()
	h := pt.held.Load()
	switch {
	case h == nil && !isFuture(pt.latestTime(), now):
	case !pt.Leads():
		if h != nil && clock.Steady()-h.since > followerHold {
			pt.held.CompareAndSwap(h, nil)
		}
	case pt.log.host.MayRetime():
		pt.transition(onRetimeNeeded)
		pt.advanceLater()
	}
}

func (pt *partition) noteInStep() {
	if pt.inStep.Load() {
		return
	}
	pt.timeMu.Lock()
	defer pt.timeMu.Unlock()
	ahead := pt.latestEntryTime.Load() - pt.log.host.Clock.Millis()
	pt.inStep.Store(max(ahead, -ahead) <= boundMs)
}

// awaitsRetime reports whether other partitions may have shifted their deadlines for a step, while this one has not.
// A cross-partition transaction is then retried, because a deadline that it copies would be off by the step.
// No partition is retimed before all nodes have stepped, so it suffices to check once all partitions are locked.
func (pt *partition) awaitsRetime() bool {
	l := pt.log
	if pt.ReadOnly() {
		return false
	}
	if h := pt.held.Load(); h != nil {
		return l.host.MayRetime() || clock.Steady()-h.since < followerHold && l.host.Supports(meta.FeatureRelease7)
	}
	return isFuture(pt.latestTime(), l.host.Clock.Millis()) && l.host.MayRetime()
}

// proposeRetime proposes the entry. Nothing else is in flight until it is applied, so no entry
// with the earlier time can follow it.
func (pt *partition) proposeRetime(pr *proposal) {
	e := pt.head(wire.KindRetime, pr.proposalID)
	pt.timeMu.Lock()
	from := e.Now
	e.Now = pt.log.host.Clock.Millis()
	shift := pt.setback.Shift(e.Now - from)
	pt.timeMu.Unlock()
	pr.entry = binary.AppendVarint(e.AppendHead(nil), shift)
	pt.propose(pr, nil)
}

// retime applies the entry. It must be called with applyMu held.
func (pt *partition) retime(e *wire.Entry, d *pack.Reader) {
	shift, n := binary.Varint(d.Rest)
	if n <= 0 {
		d.Fail()
		return
	}
	// No read may combine the earlier time with the shifted deadlines, or the reverse.
	pt.mu.Lock()
	pt.shutGate(ranAhead)
	pt.mu.Unlock()
	defer pt.openGate(ranAhead)
	pt.follower.redoing.Add(1)
	defer pt.follower.redoing.Add(1)

	pt.expiryMu.Lock()
	defer pt.expiryMu.Unlock()
	pt.begin(e)
	pt.db.LockAll()
	pt.db.ShiftDeadlines(shift)
	pt.duty.shift(shift)
	pt.db.Unlock()
	pt.log.shiftWaits(pt, shift)

	pt.timeMu.Lock()
	pt.setback.Record(shift)
	pt.inStep.Store(false)
	pt.latestEntryTime.Store(e.Now)
	pt.latestRunTime.Store(0)
	pt.held.Store(nil)
	pt.timeMu.Unlock()
	if e.Proposer == pt.log.host.Origin() {
		pt.log.host.Logger.Warn("corrected the time of a partition; its keys keep their remaining TTLs", "partition", pt.p, "by", time.Duration(shift)*time.Millisecond)
	}
}

// shiftWaits moves the timeouts of the calls that are blocked in a partition. Their timers are unaffected.
func (l *Log) shiftWaits(pt *partition, by int64) {
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	// order: each call is shifted independently
	for _, x := range l.blocked.byID {
		if x.part == pt {
			x.shift.Add(by)
		}
	}
}

// till returns when the call times out by the partition's time, or 0 if it never does.
func (x *blockedCall) till() int64 {
	if till := x.waiter.Till(); till != 0 {
		return till + x.shift.Load()
	}
	return 0
}

// forgetTime resets the time of a partition whose state is replaced.
func (pt *partition) forgetTime() {
	pt.duty.clear()
	pt.timeMu.Lock()
	defer pt.timeMu.Unlock()
	pt.latestEntryTime.Store(0)
	pt.latestRunTime.Store(0)
	pt.held.Store(nil)
	pt.inStep.Store(false)
	pt.setback = clock.Setback{}
}
