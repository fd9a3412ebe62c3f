package host

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// Rounds implements group commit across the partitions that this node leads. Writes that arrive while a round is in
// flight form the next round, whose entries share their messages and wake-ups. Otherwise, 50 connections over 16
// partitions would need an entry for every one or two writes.
//
// After a round, its clients send their next writes one by one. The next round is delayed briefly until most have
// arrived, because the rest would have to wait behind a small round. There is no delay while CPUs are idle.
//
// If a round takes longer than maxWait, the next one overlaps it. A slow network therefore has several rounds in flight,
// and a partition without a majority delays the others only once.
//
// To avoid contention, the fields are written once per round and partition or per event loop iteration, never per write.
// mu is a leaf lock, and may be taken while a replica's mu is held.
type Rounds struct {
	submitted atomic.Bool   // there was a submission since the last Flush
	enlisted  atomic.Bool   // len(waiting) > 0; loops that only read take no lock to see it
	flushed   atomic.Uint64 // calls of Flush that found a submission

	mu            sync.Mutex
	n             uint64 // number of the current round
	openProposals int    // its unfinished proposals, plus 1 while it is starting
	committed     bool   // an entry of the round has been committed
	began         time.Time
	older         [16]olderRound // indexed by round number, modulo the length
	overlapped    int            // consecutive rounds that a later round overlapped
	ended         time.Time
	size          int           // batches of the round
	want          int           // batches for which the next round waits
	usual         time.Duration // moving average of the round time
	recentMin     time.Duration // recent minimum of the round time
	longTermMin   time.Duration // minimum over thousands of rounds
	waiting       []RoundMember // members with queued batches, without duplicates
	spare         []RoundMember
	alarm         *time.Timer   // nil unless Run is active; no round is delayed without it
	exact         *alarm.Alarm  // replaces alarm if latencyBound; nil in virtual time
	timerDue      time.Time     // if armed
	armed         bool          // a timer is set
	starting      bool          // a goroutine is starting a round
	wake          chan struct{} // wakes Run
	synced        bool          // commits wait for fsync
}

// RoundMember is a queue that proposes in rounds.
type RoundMember interface {
	// Queued returns the number of waiting batches. It must not take a lock.
	Queued() int
	// JoinRound makes the queue propose.
	JoinRound()
}

// olderRound is an unfinished round that a later round overlaps.
type olderRound struct {
	n     uint64
	left  int
	size  int
	began time.Time
}

const (
	// farAway is the minimum round time from which network latency dominates. On one machine, the minimum is 70 to 100 µs
	// under any load.
	farAway = 250 * time.Microsecond
	// farOnDisk replaces farAway if commits wait for fsync, which a round also shares.
	farOnDisk     = 1500 * time.Microsecond
	nearPatience  = 2 * time.Millisecond
	minWait       = 200 * time.Microsecond
	mostGathering = 500 * time.Microsecond
	minOverlapped = 8 // consecutive overlapped rounds that indicate a slow network
	longest       = 100 * time.Millisecond

	farFuture = 1 << 62
)

// latencyBound reports whether network latency dominates the round time. Otherwise overlapping rounds only add CPU load.
func (r *Rounds) latencyBound() bool {
	return r.longTermMin >= farOnDisk || r.longTermMin >= farAway && !r.synced
}

// maxWait returns how long a round in flight may delay the next.
func (r *Rounds) maxWait() time.Duration {
	if r.latencyBound() {
		return max(minWait, r.usual/8)
	}
	return nearPatience
}

// gatherTime returns how long to wait for the clients of the previous round. Waiting pays when CPUs are saturated, which
// shows as rounds that exceed their minimum time. On a slow network it adds latency, so it is kept short.
func (r *Rounds) gatherTime() time.Duration {
	if r.latencyBound() {
		return min(r.usual/16, mostGathering)
	}
	return min(r.usual-r.recentMin, mostGathering)
}

// queued returns the number of batches that wait for the next round. mu must be held.
func (r *Rounds) queued() (n int) {
	for _, member := range r.waiting {
		n += member.Queued()
	}
	return n
}

// NoteSubmitted notes that a session has submitted calls.
func (r *Rounds) NoteSubmitted() {
	if !r.submitted.Load() {
		r.submitted.Store(true)
	}
}

// Enlist adds a member to the next round.
func (r *Rounds) Enlist(member RoundMember) {
	r.mu.Lock()
	r.waiting = append(r.waiting, member)
	r.enlisted.Store(true)
	r.mu.Unlock()
}

// Join adds a proposal to the current round, and returns the round's number.
func (r *Rounds) Join(batches int) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.openProposals++
	r.size += batches
	return r.n
}

// Leave removes a committed proposal from round n. It does nothing if n is 0.
func (r *Rounds) Leave(n uint64) { r.end(n, true) }

// Withdraw is like Leave for an uncommitted proposal, whose duration says nothing about the round trip.
func (r *Rounds) Withdraw(n uint64) { r.end(n, false) }

func (r *Rounds) end(n uint64, committed bool) {
	if n == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if n != r.n {
		r.leaveOlder(n, committed)
		return
	}
	if r.openProposals == 0 {
		return
	}
	r.committed = r.committed || committed
	if r.openProposals--; r.openProposals == 0 && r.committed {
		r.roundDone(time.Now())
	}
}

// leaveOlder removes a proposal from an overlapped round. If the round trip exceeds maxWait, only such rounds can be timed.
func (r *Rounds) leaveOlder(n uint64, committed bool) {
	o := &r.older[n%uint64(len(r.older))]
	if o.n != n || o.left == 0 {
		return
	}
	if o.left--; o.left > 0 || !committed {
		return
	}
	if r.overlapped >= minOverlapped {
		r.addRoundTime(time.Since(o.began))
	}
	r.expect(o.size, time.Now())
}

// roundDone updates the statistics after the current round has committed.
func (r *Rounds) roundDone(now time.Time) {
	r.addRoundTime(now.Sub(r.began))
	r.overlapped = 0
	r.expect(r.size, now)
}

// expect sets the target size of the next round after size batches were answered.
func (r *Rounds) expect(size int, now time.Time) {
	r.ended = now
	r.want = size + r.queued()
	r.want -= r.want / 8
}

// addRoundTime records the duration of a round. It caps outliers, so that a stalled partition does not slow the others.
func (r *Rounds) addRoundTime(took time.Duration) {
	if r.recentMin == 0 {
		r.usual, r.recentMin, r.longTermMin = took, took, took
	}
	r.usual += (min(took, longest) - r.usual) / 8
	r.recentMin = min(took, r.recentMin+r.recentMin/64+1)
	r.longTermMin = min(took, r.longTermMin+r.longTermMin/2048+1)
}

// Start begins a round if there is something to propose and it is time.
func (r *Rounds) Start() {
	for r.enlisted.Load() {
		list, n := r.next()
		if list == nil {
			return
		}
		for _, member := range list {
			member.JoinRound()
		}
		clear(list)
		r.mu.Lock()
		r.spare, r.starting = list[:0], false
		r.mu.Unlock()
		r.Withdraw(n)
	}
}

// next begins a round and returns its members, or nil if no round is due.
func (r *Rounds) next() (list []RoundMember, n uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 || r.starting {
		return nil, 0 // the goroutine that is starting a round checks again
	}
	now := time.Now()
	if r.hold(now) {
		return nil, 0
	}
	list, r.waiting = r.waiting, r.spare
	r.enlisted.Store(false)
	if r.openProposals > 0 {
		r.older[r.n%uint64(len(r.older))] = olderRound{r.n, r.openProposals, r.size, r.began}
		r.overlapped++
	}
	r.n++
	r.committed = false
	r.openProposals, r.size, r.began, r.starting = 1, 0, now, true
	return list, r.n
}

// hold reports whether the next round must wait, and sets the timer if so.
func (r *Rounds) hold(now time.Time) bool {
	var till time.Time
	if r.openProposals > 0 {
		till = r.began.Add(r.maxWait())
	}
	if gathered := r.ended.Add(r.gatherTime()); gathered.After(till) && (r.openProposals == 0 || r.latencyBound()) && r.queued() < r.want {
		till = gathered
	}
	if !till.After(now) || r.alarm == nil {
		return false
	}
	if !r.armed || till.Before(r.timerDue) {
		r.armed, r.timerDue = true, till
		r.setTimer(till.Sub(now))
	}
	return true
}

// setTimer schedules onTimer. Go's timers can be a millisecond late, which matters only if latency dominates.
func (r *Rounds) setTimer(d time.Duration) {
	if r.exact != nil && r.latencyBound() {
		r.exact.Set(d)
		return
	}
	r.alarm.Reset(d)
}

func (r *Rounds) onTimer() {
	r.mu.Lock()
	r.armed = false
	r.mu.Unlock()
	r.Start()
}

// Soon makes Run call Start.
func (r *Rounds) Soon() { Signal(r.wake) }

// Open initializes r. synced is true if commits wait for fsync.
func (r *Rounds) Open(synced bool) { r.wake, r.synced = make(chan struct{}, 1), synced }

// Run starts the rounds that no event loop starts, until h is closed. exact allows the operating system's timers.
func (r *Rounds) Run(h *Host, exact bool) {
	var ringing sync.WaitGroup
	defer ringing.Wait()
	r.mu.Lock()
	r.alarm = time.NewTimer(farFuture)
	due := r.alarm.C
	if exact {
		a := alarm.New()
		defer a.Close()
		r.exact = a
		ringing.Go(func() {
			for a.Wait() {
				h.Run(r.onTimer)
			}
		})
	}
	r.mu.Unlock()
	for {
		select {
		case <-r.wake:
			r.Start()
		case <-due:
			r.onTimer()
		case <-h.Quit:
			r.mu.Lock()
			r.alarm.Stop()
			r.alarm, r.exact = nil, nil
			r.mu.Unlock()
			return
		}
	}
}

// Flush proposes the submissions of an event loop iteration. It returns a counter that grows while sessions submit
// calls, which other threads complete.
func (r *Rounds) Flush() (submitted uint64) {
	if r.submitted.Load() && r.submitted.Swap(false) {
		r.flushed.Add(1)
	}
	r.Start()
	return r.flushed.Load()
}
