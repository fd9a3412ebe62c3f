package group

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// caughtUp is the lag, in entries, up to which a learner may be given a vote.
	caughtUp = 64
	// holdStalls is how long the log is held for a filled replica that makes no progress.
	holdStalls = 10 * time.Second
)

// Peer is what a leader knows of another replica.
type Peer struct {
	Server
	Index    uint64        // of the last entry it is known to have
	Lag      uint64        // entries that it was behind this leader's log when it last answered
	Contact  time.Duration // since its last answer; negative: none in this term
	CaughtUp bool          // fit for a vote
	Waits    bool          // it is not known to have anything of this leader's, and nothing is on its way
	Filling  bool          // a snapshot is on its way to it
	Filled   int64         // bytes of that snapshot sent
}

// peers are the other replicas, as this leader knows them from their answers.
type peers struct {
	group *Group
	mu    sync.Mutex
	term  uint64 // that all known is of
	known map[ServerID]*peer
}

// peer counts from the beginning of this leader's term.
type peer struct {
	id ServerID
	// committed is the highest commit index that was sent to it.
	committed atomic.Uint64
	telling   atomic.Bool
	tellAgain atomic.Bool // something was committed while it was told
	// lazy: no majority needs it (lazy_follower.go).
	lazy atomic.Bool
	// eager: it was chosen for the fast path.
	eager atomic.Bool
	// silent: a heartbeat has failed, and it has answered nothing since.
	silent atomic.Bool
	// expendable: no write waits for it (retention.go).
	expendable atomic.Bool

	sent       atomic.Uint64 // the last entry that it has, or that is on its way; 0: not known (retention.go)
	stoodAt    uint64        // guarded by the mu of peers: sent, when it was last seen to lack entries,
	stoodSince time.Duration // and since when it is that

	mu      sync.Mutex
	past    bool   // its term has ended: nobody looks after it
	matches bool   // its log was seen to be a beginning of this leader's
	matched uint64 // how often
	index   uint64 // its last entry, if it matches
	lag     uint64
	contact time.Duration // on Options.Now; 0: never
	stream  *stream       // on its way
	held    *stream       // has arrived: its hold follows index
	moved   time.Duration // when index last grew
	late    time.Duration // since when it lags without moving; 0: it does not
}

// get returns a peer in a term of this leader; with a new term all begins anew.
func (p *peers) get(id raft.ServerID, term uint64) *peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if term < p.term {
		return &peer{id: ServerID(id), past: true} // the last words of an old term
	}
	if term > p.term {
		p.forget(term)
	}
	found := p.known[ServerID(id)]
	if found == nil {
		found = &peer{id: ServerID(id)}
		p.known[ServerID(id)] = found
	}
	return found
}

// end forgets all of a term.
func (p *peers) end(term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.term == term {
		p.forget(term + 1)
	}
}

// forget must be called with mu held.
func (p *peers) forget(term uint64) {
	for _, q := range p.known {
		q.mu.Lock()
		held := q.held
		q.held, q.past = nil, true
		q.mu.Unlock()
		if held != nil {
			// Beside: who gets room may call back.
			go p.group.log.release(held.hold)
		}
	}
	p.term, p.known = term, map[ServerID]*peer{}
}

// toldCommit records that a follower learns of a commit index.
func (p *peer) toldCommit(commit uint64) {
	for {
		old := p.committed.Load()
		if old >= commit || p.committed.CompareAndSwap(old, commit) {
			return
		}
	}
}

// match records that its log agrees with this leader's up to an entry.
func (p *peer) match(index uint64) {
	if index == 0 {
		return
	}
	p.mu.Lock()
	p.matches = true
	p.matched++
	p.index = max(p.index, index)
	p.mu.Unlock()
}

// timesMatched is how often its log was seen to agree.
func (p *peer) timesMatched() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.matched
}

// end is the last entry that it is known to have; 0: none is.
func (p *peer) end() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.matches {
		return 0
	}
	return p.index
}

// agrees reports whether its log was seen to be a beginning of this leader's.
func (p *peer) agrees() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.matches
}

// follows reports whether it has answered since then, and has nearly all of this leader's log.
func (p *peer) follows(since time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.matches && p.contact > 0 && p.contact > since && p.lag <= caughtUp && p.stream == nil
}

// heard records the answer to a heartbeat: where its log ends, and where this leader's ended
// when it was sent, and how often theirs had matched.
func (p *peer) heard(theirs, ours, matched uint64, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.contact = now
	p.lag = ours - min(ours, theirs)
	if theirs == 0 && matched == p.matched { // it has nothing any more
		p.matches, p.index = false, 0
	}
	grew := p.matches && theirs > p.index
	if grew {
		p.index, p.moved = theirs, now
	}
	if p.lag == 0 || p.stream != nil {
		p.late = 0
	} else if grew || p.late == 0 {
		p.late = now
	}
}

func (p *peer) filling(s *stream) {
	if s != nil && s.hold != nil {
		s.hold.peer.Store(p)
	}
	p.mu.Lock()
	p.stream = s
	p.mu.Unlock()
}

// filled ends a filling. The log stays held from the snapshot on until the peer has caught up,
// unless the term has ended meanwhile.
func (p *peer) filled(s *stream, arrived bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stream = nil
	if s != nil && arrived && p.held == nil && !p.past {
		p.held, p.moved = s, 0
		s.kept.Store(true)
	}
}

func (p *peer) view(now time.Duration) Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := Peer{Index: p.index, Lag: p.lag, Contact: -1, Filling: p.stream != nil, Waits: p.stream == nil && !p.matches}
	if p.contact > 0 {
		v.Contact = now - p.contact
	}
	if p.stream != nil {
		v.Filled = p.stream.hold.sent.Load()
	}
	v.CaughtUp = p.matches && !v.Filling && p.lag <= caughtUp
	return v
}

// Progress returns what a leader knows of the others; nil unless it leads.
func (g *Group) Progress() []Peer {
	term := g.Leads()
	if term == 0 {
		return nil
	}
	now := g.opts.Now()
	var all []Peer
	for _, s := range g.raft().GetConfiguration().Configuration().Servers {
		if ServerID(s.ID) == g.opts.Local {
			continue
		}
		v := g.peers.get(s.ID, term).view(now)
		v.Server = Server{ID: ServerID(s.ID), Voter: s.Suffrage == raft.Voter}
		if v.Contact > 2*g.opts.Timings.Heartbeat || v.Contact < 0 {
			v.CaughtUp = false
		}
		all = append(all, v)
	}
	return all
}

// onHeartbeatAnswered is done at each answered heartbeat: it moves the hold of a filled peer,
// drops the log that was kept for one, pushes one that stands still, chooses the quorum followers, and tells one
// the commit index if no entry has done so.
func (g *Group) onHeartbeatAnswered(p *peer, term uint64) {
	now, readsSpill := g.opts.Now(), g.log.onlyInSpill(p.sent.Load()+1)
	p.mu.Lock()
	if p.moved == 0 {
		p.moved = now
	}
	lag, held, index, stalled := p.lag, p.held, p.index, now-p.moved
	done := held != nil && (p.stream == nil && p.matches && lag <= caughtUp && !readsSpill || stalled > holdStalls)
	if done {
		p.held = nil
	}
	matches := p.matches
	stuck := p.late > 0 && now-p.late > 2*nudgeAfter
	p.mu.Unlock()
	switch {
	case done:
		g.log.release(held.hold)
	case held != nil && matches:
		g.log.move(held.hold, index)
	}
	g.chooseQuorumFollowers(term, now)
	g.updateExpendable(p)
	g.log.shrink()
	if stuck {
		g.resend()
	}
	if commit := g.announced(g.committed()); lag == 0 && matches && p.committed.Load() < commit {
		g.tell(p, term)
	}
}

// expire lets go of the log that is held for peers that do not answer any more:
// dead, or removed.
func (p *peers) expire(now time.Duration) {
	p.mu.Lock()
	var gone []*stream
	for _, q := range p.known {
		q.mu.Lock()
		if q.held != nil && q.moved == 0 {
			q.moved = now
		}
		if q.held != nil && (now-q.moved > holdStalls || p.group.wasRemoved(q.id)) {
			gone = append(gone, q.held)
			q.held = nil
		}
		q.mu.Unlock()
	}
	p.mu.Unlock()
	for _, s := range gone {
		p.group.log.release(s.hold)
	}
}

// wasRemoved reports whether the latest configuration lacks a server. Unlike Latest, it takes no lock.
func (g *Group) wasRemoved(id ServerID) bool {
	return !slices.ContainsFunc(g.raft().GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return ServerID(s.ID) == id })
}

// Announce has the followers learn at once what is committed. They hear of it else with the
// next entry, or with the next heartbeat.
func (g *Group) Announce() {
	term := g.Leads()
	if term == 0 {
		return
	}
	for _, s := range g.raft().GetConfiguration().Configuration().Servers {
		if ServerID(s.ID) != g.opts.Local {
			p := g.peers.get(s.ID, term)
			p.tellAgain.Store(true)
			g.tell(p, term)
		}
	}
}

// tell has a follower learn the commit index: an append without entries, as
// Raft sends it when Timings.Commit has passed.
func (g *Group) tell(p *peer, term uint64) {
	if !g.current(term) || !p.telling.CompareAndSwap(false, true) {
		return
	}
	p.tellAgain.Store(false) // before the index is read
	commit := g.announced(g.committed())
	at := g.log.termAt(commit)
	if at == 0 {
		p.telling.Store(false)
		return
	}
	args := &raft.AppendEntriesRequest{RPCHeader: g.wire.header(), Term: term, PrevLogEntry: commit, PrevLogTerm: at, LeaderCommitIndex: commit}
	args.Leader = args.Addr
	g.background.Add(1)
	go func() {
		defer g.background.Done()
		var resp raft.AppendEntriesResponse
		err := g.wire.Transport.AppendEntries(raft.ServerID(p.id), raft.ServerAddress(p.id), args, &resp)
		if err == nil && resp.Success && resp.Term == term {
			p.toldCommit(commit)
		}
		p.telling.Store(false)
		if p.tellAgain.Load() && err == nil {
			g.tell(p, term)
		}
	}()
}
