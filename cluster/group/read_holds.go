package group

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// This file is the leader's side of read leases. READS.md has the rules (L1 to L6) and the safety argument.

const (
	// maxReadLease keeps a hold, and so the delay that a dead follower causes, below 200 ms.
	maxReadLease = 150 * time.Millisecond
	// renewableLag is how long a holder may have delayed an entry and still get an extension.
	renewableLag = 10 * time.Millisecond
	// A holder that delays an entry for penaltyLag gets no lease for a period that doubles with each repetition.
	penaltyLag             = 50 * time.Millisecond
	minBackoff, maxBackoff = 2 * time.Second, 64 * time.Second
	// holderLinger is how long a follower stays in the fast path after its hold, in case it renews late.
	holderLinger = 500 * time.Millisecond
	// holderSlack is added to twice the nearest follower's round trip, to give the longest that a holder may have.
	holderSlack    = 3 * time.Millisecond
	unwrittenAfter = time.Second
)

// ReadLease is a leader's grant to a follower.
type ReadLease struct {
	Duration time.Duration // counted from the moment at which the follower sent its request
	Start    uint64        // the last index that did not wait for the follower
	Last     uint64        // the last index that the follower may have been sent
}

// Hold returns how long the leader keeps the lease's promise.
func (l ReadLease) Hold() time.Duration { return l.Duration * 5 / 4 }

// readHolds records the leases that this replica has granted. They outlive its leadership.
type readHolds struct {
	group *Group
	live  atomic.Bool // a hold may not have ended yet

	mu       sync.Mutex // order: fastPath.mu, then this; no other lock is taken under it
	holds    []*readHold
	revoking int           // callers of RevokeReadLeases that have not resumed
	changed  chan struct{} // closed by the next acknowledgement; nil if nobody waits
}

// readHold is the state of one follower.
type readHold struct {
	id    ServerID
	term  uint64
	until time.Duration
	start uint64
	acked uint64

	// silentSince is when the follower began to lack an entry without acknowledging any. It is 0 if it lacks none.
	silentSince time.Duration

	owes      uint64        // the committed index that it has delayed since owesSince
	owesSince time.Duration // 0: it delays nothing

	backoff     time.Duration
	barredUntil time.Duration
}

// GrantReadLease grants or extends the lease of the follower on a node, if that follower is in the given term.
// Before it starts a new hold, it calls fresh, which may refuse and must not block.
func (g *Group) GrantReadLease(node string, term uint64, fresh func() bool) (lease ReadLease, ok bool) {
	if term == 0 || g.Leads() != term || g.opts.Events.Stored == nil {
		return lease, false
	}
	f, eligible := g.eligibleHolder(node, term)
	if !eligible {
		return lease, false
	}
	if lease, ok = g.holds.grant(f.id, term, f.peer.end(), fresh); !ok {
		return lease, false
	}
	if !f.peer.eager.Load() {
		g.chooseQuorumFollowers(term, g.opts.Now())
	}
	// The hold is recorded first, so a vote either sees it or has already ended the leadership (L5).
	return lease, g.LeaseHoldsIn(term, g.opts.Now())
}

// eligibleHolder returns the voter on a node, and whether it is healthy and close enough to wait for.
func (g *Group) eligibleHolder(node string, term uint64) (follower, bool) {
	now := g.opts.Now()
	list, _ := g.followers(term, now)
	// Round trips are measured by appends. Without writes they are outdated, and delay nothing.
	unwritten := now-time.Duration(g.leadership.lastEntryAt.Load()) > unwrittenAfter
	for _, f := range list {
		if f.id.node() == node {
			return f, f.fit && !f.peer.silent.Load() && (unwritten || f.trip <= 2*nearestTrip(list)+holderSlack)
		}
	}
	return follower{}, false
}

// grant records a hold for a follower whose log is known to reach index has.
func (r *readHolds) grant(id ServerID, term, has uint64, fresh func() bool) (lease ReadLease, ok bool) {
	g := r.group
	r.mu.Lock()
	defer r.mu.Unlock()
	now, h := g.opts.Now(), r.holdOf(id)
	lease.Duration = min(maxReadLease, (time.Duration(g.lease.until.Load())-now)/5*4) // L1
	if r.revoking > 0 || lease.Duration <= 0 || now < h.barredUntil {
		return lease, false
	}
	r.live.Store(true) // before fresh and the log are asked, so that they are not overtaken
	lease.Last = g.log.offered.Load()
	switch {
	case now < h.until && (h.term != term || h.owesSince != 0 && now-h.owesSince > renewableLag):
		return lease, false
	case now >= h.until:
		// has can be a heartbeat out of date, whereas acked includes the acknowledgements of the fast path.
		if h.settle(now); now < h.barredUntil || h.term == term && max(has, h.acked) < h.owes || !fresh() {
			return lease, false
		}
		h.term, h.start, h.acked, h.owes, h.silentSince = term, lease.Last, lease.Last, 0, 0
	case h.silentSince != 0:
		// If the majority needs this follower, the commit is late too. That time counts towards the longest delay.
		lease.Duration = min(lease.Duration, maxReadLease-(now-h.silentSince-renewableLag)/5*4)
		if lease.Duration <= 0 {
			return lease, false
		}
	}
	lease.Start, h.until = h.start, max(h.until, now+lease.Hold()) // L2
	return lease, true
}

// holdOf must be called with mu held. It reuses the record of a follower that has long been gone.
func (r *readHolds) holdOf(id ServerID) *readHold {
	var unused *readHold
	for _, h := range r.holds {
		if h.id == id {
			return h
		}
		if max(h.until, h.barredUntil)+maxBackoff < r.group.opts.Now() {
			unused = h
		}
	}
	if unused == nil {
		unused = new(readHold)
		r.holds = append(r.holds, unused)
	}
	*unused = readHold{id: id}
	return unused
}

// settle ends the delay that a holder is causing, and bars the holder if the delay was long or outlasted the hold.
// A short hold may end while an entry is in flight, which is not the holder's fault.
func (h *readHold) settle(now time.Duration) {
	if lag := now - h.owesSince; h.owesSince != 0 && (lag >= penaltyLag || lag > renewableLag && now >= h.until) {
		if now > h.barredUntil+maxBackoff {
			h.backoff = 0
		}
		h.backoff = min(max(2*h.backoff, minBackoff), maxBackoff)
		h.barredUntil = now + h.backoff
	}
	h.owesSince = 0
}

// expect records that the leader has stored its log up to index, and needs each holder's acknowledgement of it.
func (r *readHolds) expect(index uint64) {
	if !r.live.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range r.holds {
		if h.silentSince == 0 && h.acked < index {
			h.silentSince = r.group.opts.Now()
		}
	}
}

// acknowledge records that a follower has stored the log of a term up to index.
func (r *readHolds) acknowledge(id raft.ServerID, term, index uint64) {
	if !r.live.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range r.holds {
		if h.id != ServerID(id) || h.term != term || index <= h.acked {
			continue
		}
		if h.acked, h.silentSince = index, 0; index < r.group.log.offered.Load() {
			h.silentSince = r.group.opts.Now()
		}
		if h.owesSince != 0 && index >= h.owes {
			h.settle(r.group.opts.Now())
		}
		if r.changed != nil {
			close(r.changed)
			r.changed = nil
		}
	}
}

// applicable returns how much of the committed log may be applied now (L3).
func (r *readHolds) applicable(committed uint64) uint64 {
	if !r.live.Load() {
		return committed
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	index, _ := r.limit(committed)
	return index
}

// limit is applicable with mu held. It also returns how long the first hold that is in the way lasts.
func (r *readHolds) limit(committed uint64) (index uint64, wait time.Duration) {
	now, live := r.group.opts.Now(), false
	index, wait = committed, math.MaxInt64
	for _, h := range r.holds {
		if now >= h.until {
			h.settle(now)
			continue
		}
		if live = true; h.acked >= committed {
			continue
		}
		index, wait = min(index, h.acked), min(wait, h.until-now)
		if h.owesSince == 0 {
			h.owes, h.owesSince = committed, now
		}
	}
	if !live {
		r.live.Store(false)
	}
	return index, wait
}

// await blocks until a committed entry may be applied, and reports whether it had to wait.
func (r *readHolds) await(committed uint64) (waited bool) {
	for ; r.live.Load(); waited = true {
		r.mu.Lock()
		index, wait := r.limit(committed)
		if index == committed {
			r.mu.Unlock()
			break
		}
		if r.changed == nil {
			r.changed = make(chan struct{})
		}
		changed := r.changed
		r.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(wait):
		}
	}
	return waited
}

// remaining returns how long the last hold lasts. It is not positive if all have ended.
func (r *readHolds) remaining() (d time.Duration) {
	if !r.live.Load() {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.group.opts.Now()
	for _, h := range r.holds {
		d = max(d, h.until-now)
	}
	return d
}

// wantsEntries reports whether a follower must receive each entry immediately.
func (r *readHolds) wantsEntries(id ServerID, now time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range r.holds {
		if h.id == id && h.until != 0 {
			return now < h.until || now < h.until+holderLinger && now >= h.barredUntil
		}
	}
	return false
}

// HasReadLeases reports whether a follower may be serving reads under a lease from this replica.
func (g *Group) HasReadLeases() bool { return g.holds.remaining() > 0 }

// RevokeReadLeases stops granting leases until resume is called. Those already granted end within
// the returned time (L6). Writes continue meanwhile.
func (g *Group) RevokeReadLeases() (wait time.Duration, resume func()) {
	r := &g.holds
	r.mu.Lock()
	r.revoking++
	r.mu.Unlock()
	return r.remaining(), func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.revoking--
	}
}

// awaitRevocation is RevokeReadLeases that returns when the leases have ended.
func (g *Group) awaitRevocation() (resume func()) {
	wait, resume := g.RevokeReadLeases()
	for ; wait > 0; wait = g.holds.remaining() {
		time.Sleep(wait)
	}
	return resume
}

// announced limits a commit index to what followers may be told (L4).
func (g *Group) announced(commit uint64) uint64 {
	if g.opts.Events.Stored == nil {
		return commit
	}
	return min(commit, g.Applied())
}

// AnnounceTo sends the commit index to the lease holder on a node, unless the holder already has it.
func (g *Group) AnnounceTo(node string) {
	term := g.Leads()
	if id, ok := g.holds.holderOn(node, term); ok {
		if p := g.peers.get(raft.ServerID(id), term); p.committed.Load() < g.announced(g.committed()) {
			g.tell(p, term)
		}
	}
}

// holderOn returns the follower on a node, if it holds a lease from the given term.
func (r *readHolds) holderOn(node string, term uint64) (id ServerID, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range r.holds {
		if h.term == term && h.id.node() == node && r.group.opts.Now() < h.until {
			return h.id, true
		}
	}
	return "", false
}
