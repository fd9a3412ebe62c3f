package group

import (
	"sync"
	"time"
)

// voteLease is a follower's side of the lease: having heard a heartbeat of a
// leader, it grants no vote to anybody else for Timings.VoteLease.
//
// It is kept here and not left to Raft, whose memory of its leader is wiped by
// several paths. It counts from the heartbeat's arrival, before Raft sees it,
// which is after its sending; and it is asked when a grant is about to leave,
// which is after Raft has moved to the new term, so that a heartbeat that comes
// later is refused by Raft. A replica that has just come back from disk has
// forgotten its promises, so it begins with one to everybody.
type voteLease struct {
	mu     sync.Mutex
	term   uint64
	leader ServerID // "": whoever it was
	until  time.Duration
	// heard is how far the leader had committed at a heartbeat, and when that arrived.
	heard  commitObservation
	served commitObservation // the last one that was met by what is applied here
	// transfer is the term whose leader told this replica to take over.
	transfer uint64
}

type commitObservation struct {
	commit uint64
	at     time.Duration
}

// grant records a heartbeat of a leader of term.
func (p *voteLease) grant(term uint64, leader ServerID, now, length time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if term >= p.term {
		p.term, p.leader, p.until = term, leader, now+length
	}
}

// forbids reports whether a vote for a candidate in a term would break the
// promise. A candidate that the leader itself has sent (transfer) may be given
// the vote: its leader has no lease any more.
func (p *voteLease) forbids(candidate ServerID, term uint64, transfer bool, now time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now < p.until && candidate != p.leader && !transfer
}

// holds reports whether a vote is promised to anybody.
func (p *voteLease) holds(now time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now < p.until
}

// observe records how far the leader had committed.
func (p *voteLease) observe(commit, applied uint64, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serve(applied)
	p.heard = commitObservation{commit, now}
	p.serve(applied)
}

func (p *voteLease) serve(applied uint64) {
	// A leader that has just restarted sends 0 until it knows the commit index.
	if p.heard.at > 0 && p.heard.commit > 0 && applied >= p.heard.commit {
		p.served = p.heard
	}
}

// behind returns the time since which the state here may lack writes.
func (p *voteLease) behind(applied uint64) (since time.Duration, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serve(applied)
	return p.served.at, p.served.at > 0
}

// lastHeard is when the last heartbeat came; 0: none did.
func (p *voteLease) lastHeard() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heard.at
}

// noteTimeoutNow records that the leader of a term told this replica to take over.
func (p *voteLease) noteTimeoutNow(term uint64) {
	p.mu.Lock()
	p.transfer = max(p.transfer, term)
	p.mu.Unlock()
}

func (p *voteLease) toldToCampaign() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.transfer
}
