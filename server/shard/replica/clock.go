package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
)

const (
	// futureAfter is how far, in ms, a partition's time may be ahead of the node's before it is
	// repaired. The times of two healthy nodes differ by less.
	futureAfter = 2 * ClockBoundMs
	// ClockBoundMs is clock.Bound in milliseconds.
	ClockBoundMs = int64(clock.Bound / time.Millisecond)

	// followerHold is how long, in ms, a follower keeps its earlier time while it waits for the leader's entry.
	followerHold = 10_000
)

// Clock bridges the interval between a step of the node's clock and the partition's retime entry.
type Clock struct {
	host          *host.Host
	p             int
	machine       *fsm.Machine
	latestRunTime atomic.Int64 // highest time of a run, which may have deleted what had expired by then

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
}

// Committed returns the highest time of a committed entry.
func (clk *Clock) Committed() int64 { return clk.machine.Time() }

// Now returns the partition's time.
func (clk *Clock) Now() int64 { return max(clk.clockTime(), clk.latestTime()) }

// latestTime is the highest Now of an entry or a run.
func (clk *Clock) latestTime() int64 {
	return max(clk.Committed(), clk.latestRunTime.Load())
}

// clockTime returns the node's time, or the held time.
func (clk *Clock) clockTime() int64 {
	if h := clk.held.Load(); h != nil {
		return h.at + clock.Steady() - h.since
	}
	return clk.host.Clock.Millis()
}

// ReadTime returns the time for a read that arrived at the node's time now.
func (clk *Clock) ReadTime(now int64) int64 {
	if clk.held.Load() != nil {
		return clk.Now()
	}
	return max(now, clk.latestTime())
}

// IsFuture reports whether a partition's time is too far ahead of the node's to be used for another partition.
func IsFuture(partitionTime, now int64) bool { return partitionTime-now > futureAfter }

// shareTime returns the time that the partition may adopt from a transaction's home. That is the home's
// time, unless it is in the future.
func (clk *Clock) shareTime(home int64) int64 {
	if home <= clk.latestTime() {
		return home
	}
	if own := clk.Now(); IsFuture(home, own) {
		return own
	}
	return home
}

// Ahead returns how far the time of a partition is in the future, or 0 if it needs no repair.
func (clk *Clock) Ahead() time.Duration {
	if at, now := clk.Now(), clk.host.Clock.Millis(); IsFuture(at, now) {
		return time.Duration(at-now) * time.Millisecond
	}
	return 0
}

// Hold keeps the partition on its current time if necessary. It is called before the node's time steps to next.
func (clk *Clock) Hold(next int64, leads bool) {
	clk.timeMu.Lock()
	defer clk.timeMu.Unlock()
	at := clk.clockTime()
	// A follower may already have applied the leader's entry for this step.
	back := at-next > ClockBoundMs && (leads || clk.inStep.Load() || clk.Committed()-next > ClockBoundMs)
	undoesSetback := next-at > ClockBoundMs && clk.setback.Shift(next-at) > 0
	if back || undoesSetback {
		clk.held.Store(&heldTime{at: at, since: clock.Steady()})
	} else {
		clk.held.Store(nil)
	}
}

// waitsForClock reports whether writes must wait, because it is unknown whether a forward step is pending.
// checkTime then retries.
func (clk *Clock) waitsForClock() bool {
	if !clk.host.Clock.Jumped(time.Now()) {
		return false
	}
	if !clk.awaitsClock.Swap(true) {
		clk.host.Clock.RequestUpdate()
	}
	return true
}

// ttlStart returns the time from which a TTL that is set at the partition's time now must count to outlast a coming
// forward step. It returns 0 if no step would shorten the TTL.
func (clk *Clock) ttlStart(now int64) int64 {
	step := clk.host.Clock.MillisAfterStep() - now
	if step < ClockBoundMs {
		return 0
	}
	clk.timeMu.Lock()
	defer clk.timeMu.Unlock()
	if lead := step - clk.setback.Shift(step); lead >= ClockBoundMs {
		return now + lead
	}
	return 0
}

// lengthensTTLs reports whether ttlStart applies to new writes.
func (clk *Clock) lengthensTTLs() bool {
	return (clk.host.Clock.StepPending() || clk.held.Load() != nil) && clk.ttlStart(clk.Now()) != 0
}

func (clk *Clock) noteInStep() {
	if clk.inStep.Load() {
		return
	}
	clk.timeMu.Lock()
	defer clk.timeMu.Unlock()
	ahead := clk.Committed() - clk.host.Clock.Millis()
	clk.inStep.Store(max(ahead, -ahead) <= ClockBoundMs)
}

// forgetTime resets the time of a partition whose state is replaced.
func (clk *Clock) forgetTime() {
	clk.timeMu.Lock()
	defer clk.timeMu.Unlock()
	clk.latestRunTime.Store(0)
	clk.held.Store(nil)
	clk.inStep.Store(false)
	clk.setback = clock.Setback{}
}

// MustCommitTimeFirst reports whether a read at the time now may meet an uncommitted expiry, and must not
// run to find out. A discarded read would already have published its keymiss event.
func (clk *Clock) MustCommitTimeFirst(now int64) bool {
	return clk.host.Engine.Hears(command.NotifyKeyMiss) && clk.mayMeetUncommittedExpiry(now)
}

func (clk *Clock) mayMeetUncommittedExpiry(now int64) bool {
	return max(clk.host.Keyspace.DueIn(clk.p), clk.Committed()) < now
}

// HasExpired reports whether data may have expired by the committed time. In newer entry versions, a key still exists
// in the millisecond of its deadline.
func (clk *Clock) HasExpired() bool {
	return clk.host.Keyspace.DueIn(clk.p) < clk.Committed()
}
