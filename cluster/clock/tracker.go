package clock

import (
	"maps"
	"slices"
	"time"
)

const (
	// sampleLifetime is how long a peer's reading counts after it has arrived.
	sampleLifetime = 5 * time.Second

	// silenceWarning is how long all peers may be silent before they are asked more often, so that
	// a few lost messages do not let the check lapse.
	silenceWarning = 3 * time.Second

	// stepDelay is how long a majority must hold a different time before a checked clock steps to it.
	// It exceeds the interval between updates, so all connected nodes know of a step before any takes it.
	stepDelay = 4 * time.Second

	// majorityWait is how long an unchecked clock waits for a majority before Quorum.Fallback suffices.
	majorityWait = time.Second

	// slewDivisor limits slewing to a tenth of the elapsed time, which exceeds the fastest rate of chrony.
	slewDivisor = 10

	// recoveryBound is the offset below which a wall clock that was off is accepted again. It is less
	// than Bound, so that a clock that drifts past the limit does not move leaders back and forth.
	recoveryBound = Bound * 4 / 5
)

// Quorum says how many clocks must agree, including this node's.
type Quorum struct {
	// Majority is the number that can correct the time.
	Majority int
	// Fallback is the number that can check a new clock if too few members reply for a majority. All
	// replies must then agree. It lets a cluster restart with the fewest nodes that can elect leaders.
	Fallback int
}

// Alone is the quorum of a standalone node or a one-node cluster.
var Alone = Quorum{Majority: 1, Fallback: 1}

// Condition is the verdict on a node's wall clock.
type Condition string

// The conditions. A node must not lead while its clock is Unchecked, and only as a last resort while it is Off.
const (
	Unchecked Condition = "unchecked" // no other clock has confirmed the time recently
	OK        Condition = "ok"
	Off       Condition = "off"      // it differs from the majority, or has stepped and there is no majority
	Disputed  Condition = "disputed" // a peer keeps another time, neither has stepped, and there is no majority
)

// Status is the state of a clock. The zero value is that of a new one.
type Status struct {
	// Behind is how far the wall clock is behind the cluster's time, or behind the peer's in a dispute.
	Behind time.Duration
	// Settled is true if the time is checked, no step is pending, and all peers that reply have the same time.
	Settled bool
	// Urgent is true while the status is about to change, or a missing reply could change it.
	Urgent bool

	condition   Condition
	established bool // the time has been checked at least once
}

// Condition returns the verdict on the wall clock.
func (s Status) Condition() Condition {
	if s.condition == "" {
		return Unchecked
	}
	return s.condition
}

// line maps the monotonic clock to the node's time.
type line struct {
	from, at time.Duration // at monotonic time from, the node's time is at
	slew     time.Duration // the correction to apply gradually after from
	lead     time.Duration // the pending forward step, or 0
}

func (l *line) time(mono time.Duration) time.Duration {
	elapsed := mono - l.from
	most := max(elapsed, 0) / slewDivisor
	return l.at + elapsed + min(max(l.slew, -most), most)
}

// tracker decides on the node's time. It reads no clock.
type tracker struct {
	line    line
	status  Status
	peers   map[string]sample // the latest of each
	pending *pendingStep
	heard   time.Duration // monotonic; when a peer last replied, or no peer was needed

	waiting      bool          // an unchecked clock has the Fallback quorum, but no majority
	waitingSince time.Duration // monotonic

	jumpState
}

// pendingStep is a step that a majority has proposed.
type pendingStep struct {
	since time.Duration // monotonic
	by    time.Duration
}

func (t *tracker) observe(peer string, s sample) {
	if t.peers == nil {
		t.peers = map[string]sample{}
	}
	if old, known := t.peers[peer]; !known || old.sent <= s.sent {
		t.peers[peer] = s
	}
	t.heard = max(t.heard, s.received)
}

// view is the recent readings as offsets from the node's time.
type view struct {
	own   time.Duration // this node's wall clock
	walls []interval    // of all nodes
	times []interval    // of the peers that have an established time
}

// view returns the readings that were requested at or after the monotonic time since.
func (t *tracker) view(own sample, since time.Duration) view {
	mono := own.received
	now := t.line.time(mono)
	self := own.offset(own.wall, mono, now)
	v := view{own: self.nearest(0), walls: []interval{self}}
	for _, peer := range slices.Sorted(maps.Keys(t.peers)) {
		s := t.peers[peer]
		if s.sent < since {
			continue
		}
		v.walls = append(v.walls, s.offset(s.wall, mono, now))
		if s.established {
			v.times = append(v.times, s.offset(s.time, mono, now))
		}
	}
	return v
}

// update takes a new reading of this node's wall clock, and returns the status and the step that it took.
func (t *tracker) update(own sample, q Quorum) (status Status, step time.Duration) {
	mono := own.received
	maps.DeleteFunc(t.peers, func(_ string, s sample) bool { return mono-s.received > sampleLifetime })
	t.line = line{from: mono, at: t.line.time(mono)}
	if q.Fallback == 1 {
		t.heard = mono
	}
	if t.status.established {
		step = t.correct(own, q)
	} else if step, t.status.established = t.establish(own, q); !t.status.established {
		t.status.Urgent = true
		return t.status, 0
	}
	t.line.at += step
	t.status = t.judge(t.view(own, 0), q, mono-t.heard)
	t.judgeJump(own, q)
	t.status.Urgent = t.status.Urgent || t.doubted
	return t.status, step
}

// establish looks for the first trustworthy time, and returns its offset.
func (t *tracker) establish(own sample, q Quorum) (step time.Duration, found bool) {
	v := t.view(own, 0)
	size, median := agreement(v.walls)
	if size >= q.Majority {
		return median.nearest(v.own), true
	}
	if len(v.times) > 0 { // a running node has kept its time by the monotonic clock
		_, median = agreement(v.times)
		return median.nearest(v.own), true
	}
	enough := size == len(v.walls) && size >= q.Fallback
	if enough && !t.waiting {
		t.waitingSince = own.received
	}
	t.waiting = enough
	return median.nearest(v.own), enough && own.received-t.waitingSince >= majorityWait
}

// correct follows the majority. It starts to slew, or returns the step that is due.
func (t *tracker) correct(own sample, q Quorum) (step time.Duration) {
	v := t.view(own, 0)
	size, median := agreement(v.walls)
	if size < q.Majority {
		t.pending = nil
		return 0
	}
	if median.distance(0) <= Bound {
		t.pending, t.line.slew = nil, median.nearest(0)
		return 0
	}
	step = median.nearest(v.own)
	if t.pending == nil || median.distance(t.pending.by) > Bound {
		t.pending = &pendingStep{since: own.sent, by: step}
	}
	// A peer that has taken the step has already waited.
	taken := slices.ContainsFunc(v.times, func(i interval) bool { return i.distance(step) <= Bound && i.distance(0) > Bound })
	if !taken && !t.confirmed(own, q) {
		t.line.lead = max(step, 0)
		return 0
	}
	t.pending = nil
	return step
}

// confirmed reports whether a majority still proposes the pending step in readings taken after stepDelay.
func (t *tracker) confirmed(own sample, q Quorum) bool {
	due := t.pending.since + stepDelay
	size, median := agreement(t.view(own, due).walls)
	return own.sent >= due && size >= q.Majority && median.distance(t.pending.by) <= Bound
}

// judge returns the status of an established clock whose peers have been silent for the given time.
func (t *tracker) judge(v view, q Quorum, silence time.Duration) Status {
	size, reference := agreement(v.walls)
	majority := size >= q.Majority
	if !majority {
		reference = interval{} // the node's time, which no step has affected
	}
	differs := slices.IndexFunc(v.times, func(i interval) bool { return i.distance(0) > Bound })
	s := Status{condition: OK, established: true, Behind: reference.nearest(v.own) - v.own}
	limit := Bound
	if t.status.condition == Off {
		limit = recoveryBound
	}
	switch {
	case silence > sampleLifetime: // the cluster may have stepped without this node
		s.condition = Unchecked
	case s.Behind.Abs() > limit && !majority && differs >= 0:
		return Status{Behind: s.Behind, Urgent: true} // nothing supports this node's time, so it takes the peer's
	case s.Behind.Abs() > limit:
		s.condition = Off
	case !majority && differs >= 0:
		s.condition, s.Behind = Disputed, v.times[differs].middle()
	}
	s.Settled = s.condition != Unchecked && t.pending == nil && differs < 0
	s.Urgent = t.pending != nil || silence > silenceWarning || majority && differs >= 0
	return s
}
