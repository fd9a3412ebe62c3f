package group

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// lease is the leader's right to serve reads without asking, and the meeting
// point of barriers.
//
// A heartbeat (no entries, no previous entry) sent at s and answered with
// success in this term by a quorum of voters, this one among them, gives the
// lease until s + Lease. It is right because each who answers promises, when
// the heartbeat arrives, to vote for nobody else for VoteLease (vote_lease.go), and
// Lease*5/4 <= VoteLease: no other leader can be elected before the lease ends, as
// long as clocks of two machines do not differ in rate by more than a quarter.
// Both clocks count through suspend.
//
// A change of the voters suspends the lease until it is committed, so that the
// quorum is always of the configuration in force. Once this leader has asked
// another to take over, that one may be elected against all promises: the lease
// is void for the rest of the term, unless that replica refuses.
//
// A barrier asks no clock but the order of two readings of this machine's: it
// ends when a quorum has answered heartbeats sent after it began.
type lease struct {
	group *Group
	until atomic.Int64 // on the clock Options.Now; 0: none

	mu        sync.Mutex
	term      uint64 // 0: not leading
	sent      map[ServerID]time.Duration
	suspended int // changes of voters on their way, and orders to take over that were not refused
	waiting   []waiter
	probing   map[ServerID]bool
}

type waiter struct {
	since time.Duration
	done  func(error)
}

const forever = time.Duration(1<<63 - 1)

func (l *lease) begin(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term, l.suspended = term, 0
	l.sent = map[ServerID]time.Duration{}
	l.probing = map[ServerID]bool{}
	l.update()
}

func (l *lease) end() {
	l.mu.Lock()
	l.term = 0
	l.until.Store(0)
	waiting := l.waiting
	l.waiting = nil
	l.mu.Unlock()
	for _, w := range waiting {
		w.done(ErrNotLeader)
	}
}

// answered counts a heartbeat that was answered with success.
func (l *lease) answered(peer ServerID, term uint64, sent time.Duration) {
	l.mu.Lock()
	if term == l.term && term != 0 && sent > l.sent[peer] {
		l.sent[peer] = sent
	}
	freed := l.update()
	l.mu.Unlock()
	for _, w := range freed {
		w.done(nil)
	}
}

// update brings the lease up to date and returns the barriers that are through.
// It must be called with mu held.
func (l *lease) update() []waiter {
	if l.term == 0 {
		return nil
	}
	quorum := l.quorumSent()
	if l.suspended == 0 && !l.group.opts.Strict && quorum > 0 {
		until := forever
		if quorum != forever {
			until = quorum + l.group.opts.Timings.Lease
		}
		l.until.Store(int64(until))
	}
	n := 0
	for n < len(l.waiting) && l.waiting[n].since < quorum {
		n++
	}
	freed := append([]waiter(nil), l.waiting[:n]...)
	clear(l.waiting[:n]) // the array must not keep their callbacks alive
	l.waiting = l.waiting[n:]
	return freed
}

// quorumSent returns the latest time such that a quorum of the voters answered
// heartbeats sent at it or later; 0: none.
func (l *lease) quorumSent() time.Duration {
	var times []time.Duration
	for _, s := range l.group.voters() {
		if s == l.group.opts.Local {
			times = append(times, forever)
		} else {
			times = append(times, l.sent[s])
		}
	}
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// voters returns the voters of the latest configuration, committed or not.
func (g *Group) voters() []ServerID {
	var ids []ServerID
	for _, s := range g.raft().GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, ServerID(s.ID))
		}
	}
	return ids
}

// suspend ends the lease until resume.
func (l *lease) suspend() {
	l.mu.Lock()
	l.suspended++
	l.until.Store(0)
	l.mu.Unlock()
}

func (l *lease) resume(term uint64) {
	l.mu.Lock()
	if l.term == term && l.suspended > 0 {
		l.suspended--
	}
	l.mu.Unlock()
}

// LeaseHolds says, after a read, that nobody else could have acknowledged a write before it ended.
func (g *Group) LeaseHolds() bool { return g.LeaseHoldsIn(g.leadership.openTerm.Load(), g.opts.Now()) }

// LeaseHoldsIn is LeaseHolds for a reader that asked Leads before its read and
// Now after it: the term rules out that leadership went and came back in
// between, and one reading of the clock serves many groups.
func (g *Group) LeaseHoldsIn(term uint64, now time.Duration) bool {
	// While Raft leads in the term it has voted for nobody else, and the others'
	// promises hold until the time that was set in this term.
	return term != 0 && term == g.leadership.openTerm.Load() &&
		now < time.Duration(g.lease.until.Load()) && g.current(term) && !g.broken.Load()
}

// Barrier calls done(nil) once a quorum has confirmed, after the call began,
// that this replica leads: a read of the machine that starts after done is
// linearizable, whatever clocks do. Barriers that wait share a round. done is
// called from any goroutine, perhaps before Barrier returns.
func (g *Group) Barrier(done func(error)) {
	if g.Leads() == 0 {
		done(g.notLeading())
		return
	}
	l := &g.lease
	l.mu.Lock()
	if l.term == 0 {
		l.mu.Unlock()
		done(ErrNotLeader)
		return
	}
	l.waiting = append(l.waiting, waiter{since: g.opts.Now(), done: done})
	freed := l.update() // a single voter waits for nobody
	l.probe()
	l.mu.Unlock()
	for _, w := range freed {
		w.done(nil)
	}
}

// probe sends a heartbeat to each voter that has none on its way. It must be called with mu held.
func (l *lease) probe() {
	if len(l.waiting) == 0 {
		return
	}
	for _, id := range l.group.voters() {
		if id != l.group.opts.Local && !l.probing[id] {
			l.probing[id] = true
			l.group.background.Add(1)
			go l.askVoter(id, l.term)
		}
	}
}

// askVoter sends heartbeats to a voter as long as barriers wait for it.
func (l *lease) askVoter(id ServerID, term uint64) {
	defer l.group.background.Done()
	for l.group.current(term) {
		began := l.group.opts.Now()
		_, err := l.group.wire.ownHeartbeat(id, term)
		l.mu.Lock()
		wanted := l.term == term && len(l.waiting) > 0
		if !wanted && l.term == term {
			l.probing[id] = false
		}
		l.mu.Unlock()
		if !wanted {
			return
		}
		if err != nil {
			time.Sleep(probeBackoff)
		} else if l.group.opts.Now() == began { // only a heartbeat with a later time can end a barrier
			time.Sleep(time.Microsecond)
		}
	}
	l.mu.Lock()
	if l.term == term {
		l.probing[id] = false
	}
	l.mu.Unlock()
}

const probeBackoff = 10 * time.Millisecond
