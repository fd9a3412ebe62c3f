package group

import "time"

// What a leader's log in memory keeps for its followers. An entry is applied as soon as a majority has it. If it
// were dropped then, a follower that is a little behind, by a burst or one long value, would need a snapshot of the
// whole partition. So it depends on how far each follower was sent the log:
//
//	it goes on             what it was not sent stays; when the log is full, writes wait for it
//	it has stood still     for followerPatience, or does not answer: the log keeps half of its limit, and no write waits
//	                       for holdStalls, or the entries it needs are gone: nothing is kept for it
//
// No write waits for an expendable follower either, whether it is catching up or resyncing. Such a follower
// is on a slow node, and no majority needs it. No new resync starts for it (snapshot_retake.go).

// followerPatience is how long writes may wait for a follower that no majority needs.
const followerPatience = 200 * time.Millisecond

// retention is what followers need of a log.
type retention struct {
	from    uint64 // entries from here on were not sent to one that goes on; 0: there is none
	stalled bool   // one stands still, and can still catch up from the log
}

// retention looks at the followers of a log that begins at first, and is applied so far.
func (p *peers) retention(first, applied uint64) (r retention) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// order: the least of all.
	for _, q := range p.known {
		sent := q.sent.Load()
		if sent == 0 || sent+1 < first || sent >= applied {
			continue
		}

		// Until it has acknowledged an entry of this leader, sent is Raft's guess. A fenced replica lacks more than that.
		still := q.stillFor(sent, p.group.opts.Now())
		r.stalled = r.stalled || still <= holdStalls && q.committed.Load() == 0

		switch {
		case still > holdStalls:
		case still > followerPatience || q.silent.Load() || q.expendable.Load():
			r.stalled = true
		case r.from == 0 || sent < r.from:
			r.from = sent + 1
		}
	}
	return r
}

// stillFor is for how long a peer has been seen to lack entries without being sent any. It must be called
// with the mu of peers held.
func (p *peer) stillFor(sent uint64, now time.Duration) time.Duration {
	if sent != p.stoodAt {
		p.stoodAt, p.stoodSince = sent, now
	}
	return now - p.stoodSince
}

// updateExpendable is called after the quorum followers have been chosen.
func (g *Group) updateExpendable(p *peer) {
	expendable := g.opts.Slow != nil && g.opts.Slow(p.id)
	if expendable {
		s, _ := g.Configuration().Find(p.id)
		expendable = !s.Voter || p.lazy.Load()
	}
	p.expendable.Store(expendable)
}

// noteSent records that a peer has all up to an entry, or that it is on its way there. Writes that wait for it may go on.
func (g *Group) noteSent(p *peer, index uint64) {
	p.sent.Store(index)
	g.proposals.room()
}
