package host

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
)

// Rounds has the partitions that this node leads propose together. What comes while a
// round of entries is in flight waits, whatever its partition, and makes up the next
// round: so messages to a follower, its answers and the wake-ups on the way are shared
// by all entries of a round. (50 connections over 16 partitions, else: an entry for
// every one or two writes, each with four wake-ups on three nodes.)
//
// When a round is through, its clients hear of it and send again, one after the other.
// The first of them would make up a small round, which all others wait for; so it is
// held back until about as many have come as there were, but never for long, and not
// at all where processors are idle.
//
// A round that lasts longer than maxWait holds up nobody: the next one begins beside
// it. So where the round trip is long several are in flight, and a partition that has
// lost its majority delays the others once, and not for long.
//
//	left is 0, or the round of number n is in flight: so many of its proposals are not
//	through, and 1 while it is being started
//	older[n%len(older)] is the same of round n, when another was begun beside it
//
// A write touches its own partition alone. What is here is written once a round and partition, and once an
// iteration of a loop.
//
// mu is a leaf; a partition's mu may be held when it is taken.
type Rounds struct {
	submitted atomic.Bool   // there was a submission since the last Flush
	enlisted  atomic.Bool   // len(waiting) > 0; loops that only read take no lock to see it
	flushed   atomic.Uint64 // Flushes that found one

	mu            sync.Mutex
	n             uint64
	openProposals int
	committed     bool // an entry of the round has been committed
	began         time.Time
	older         [16]olderRound
	beside        int // rounds in a row that had a younger one beside them
	ended         time.Time
	size          int           // batches of the round
	want          int           // batches that make it worth while to begin the next one
	usual         time.Duration // how long rounds take, on average
	recentMin     time.Duration // how long short ones took of late
	longTermMin   time.Duration // how long the shortest of the last thousands took
	waiting       []RoundMember // their queues are not empty; each once
	spare         []RoundMember
	alarm         *time.Timer   // nil: not running, so nothing is held back
	exact         *alarm.Alarm  // instead, where the way is long; nil in virtual time
	rings         time.Time     // if armed
	armed         bool          // alarm will ring
	starting      bool          // somebody starts a round
	wake          chan struct{} // of whoever starts rounds for those that do not
	synced        bool          // disks are waited for
}

// RoundMember is a queue that proposes in rounds.
type RoundMember interface {
	// Queued returns the number of waiting batches. It must not take a lock.
	Queued() int
	// JoinRound makes the queue propose.
	JoinRound()
}

// olderRound is a round that lasts, and has a younger one beside it.
type olderRound struct {
	n     uint64
	left  int
	size  int
	began time.Time
}

const (
	// farAway is how long the shortest of very many rounds takes where it is the way that takes
	// time. On one machine it is 70 to 100 us, however busy that is.
	farAway = 250 * time.Microsecond
	// farOnDisk is the same where rounds wait for disks, which are shared as messages are.
	farOnDisk     = 1500 * time.Microsecond
	nearPatience  = 2 * time.Millisecond
	leastPatience = 200 * time.Microsecond
	mostGathering = 500 * time.Microsecond
	noneThrough   = 8 // rounds in a row: it is the way that is long, and no accident
	longest       = 100 * time.Millisecond

	farFuture = 1 << 62
)

// latencyBound tells whether it is the way to the followers that takes time, and not work: rounds beside
// each other would make more of that.
func (r *Rounds) latencyBound() bool {
	return r.longTermMin >= farOnDisk || r.longTermMin >= farAway && !r.synced
}

// maxWait is how long a round is waited for.
func (r *Rounds) maxWait() time.Duration {
	if r.latencyBound() {
		return max(leastPatience, r.usual/8)
	}
	return nearPatience
}

// gatherTime is how long those are waited for who had answers from the round before. It
// is worth while where there is more work than processors: rounds take longer then than
// they need. Where it is the way that takes time it adds to that: there, those who had their
// answers together are to come together again, and to wait for no more than that takes.
func (r *Rounds) gatherTime() time.Duration {
	if r.latencyBound() {
		return min(r.usual/16, mostGathering)
	}
	return min(r.usual-r.recentMin, mostGathering)
}

// queued is how many batches wait for the next round. It must be called with mu held.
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

// Enlist has a partition propose with the next round.
func (r *Rounds) Enlist(member RoundMember) {
	r.mu.Lock()
	r.waiting = append(r.waiting, member)
	r.enlisted.Store(true)
	r.mu.Unlock()
}

// Join adds a proposal of so many batches to the round in flight, whose number it returns.
func (r *Rounds) Join(batches int) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.openProposals++
	r.size += batches
	return r.n
}

// Leave takes a committed proposal off its round; 0 is of none.
func (r *Rounds) Leave(n uint64) { r.end(n, true) }

// Withdraw is leave for a proposal that was not committed, whose duration says nothing about the round trip.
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

// leaveOlder is leave of a round that has a younger one beside it. Where the way is
// longer than maxWait these are all there are to learn from.
func (r *Rounds) leaveOlder(n uint64, committed bool) {
	o := &r.older[n%uint64(len(r.older))]
	if o.n != n || o.left == 0 {
		return
	}
	if o.left--; o.left > 0 || !committed {
		return
	}
	if r.beside >= noneThrough {
		r.addRoundTime(time.Since(o.began))
	}
	r.expect(o.size, time.Now())
}

// roundDone learns from a round. Whoever waited for it may come again, beside those who
// wait already.
func (r *Rounds) roundDone(now time.Time) {
	r.addRoundTime(now.Sub(r.began))
	r.beside = 0
	r.expect(r.size, now)
}

// expect notes that so many batches were answered, whose clients may send the next ones now.
func (r *Rounds) expect(size int, now time.Time) {
	r.ended = now
	r.want = size + r.queued()
	r.want -= r.want / 8
}

// addRoundTime takes note of how long a round took. One that lasted for ever, as for a partition
// without a majority, must not have others wait as long.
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

// next takes the partitions of the round that begins now; nil: none does.
func (r *Rounds) next() (list []RoundMember, n uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 || r.starting {
		return nil, 0 // who starts looks again
	}
	now := time.Now()
	if r.hold(now) {
		return nil, 0
	}
	list, r.waiting = r.waiting, r.spare
	r.enlisted.Store(false)
	if r.openProposals > 0 {
		r.older[r.n%uint64(len(r.older))] = olderRound{r.n, r.openProposals, r.size, r.began}
		r.beside++
	}
	r.n++
	r.committed = false
	r.openProposals, r.size, r.began, r.starting = 1, 0, now, true
	return list, r.n
}

// hold tells whether the next round is not to begin yet; then the alarm rings when it is.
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
	if !r.armed || till.Before(r.rings) {
		r.armed, r.rings = true, till
		r.setTimer(till.Sub(now))
	}
	return true
}

// setTimer has onTimer called after a time. A runtime's timer may come a millisecond late: that is nothing
// beside the work of a round, but half of a short way.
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

// Soon has a round begun when whoever runs now has done what it has at hand.
func (r *Rounds) Soon() { Signal(r.wake) }

func (r *Rounds) Open(synced bool) { r.wake, r.synced = make(chan struct{}, 1), synced }

// Run starts rounds for those that have no iterations.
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

// Flush proposes what was submitted in this iteration of a thread. It returns a number that grows
// while there are submissions, which others than sessions' threads complete.
func (r *Rounds) Flush() (submitted uint64) {
	if r.submitted.Load() && r.submitted.Swap(false) {
		r.flushed.Add(1)
	}
	r.Start()
	return r.flushed.Load()
}
