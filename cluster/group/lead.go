package group

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// leadership follows whether this replica leads, readably.
//
// Raft says true on its channel, the opener is proposed, and when the machine's
// goroutine comes to it in the same term, all that any earlier term committed
// has been applied here: then the term is open. Raft says false: closed.
//
//	open != 0  =>  the opener of term open was applied here
//
// That Raft still leads in that term is asked anew at each use (current), since
// Raft knows it before it says false.
type leadership struct {
	group         *Group
	openTerm      atomic.Uint64
	raft          chan bool   // from Raft: must be read, or Raft stands still
	electionTimer *time.Timer // ends when no heartbeat has come for a while

	incumbent atomic.Bool // this replica was the last leader, and has not asked another to take over

	began   time.Time    // of this replica
	heardAt atomic.Int64 // a duration since began: when the last heartbeat came

	heartbeatTimer *time.Timer  // of a leader: ends when its next heartbeats are due
	lastEntryAt    atomic.Int64 // of a leader: when a heartbeat last found a new entry, by Options.Now
	idle           atomic.Bool  // of a leader: there was no new entry for long (heartbeat.go)

	mu            sync.Mutex // serialises the callbacks; order: applier.mu, leadership.mu, lease.mu
	announcedTerm uint64     // term that Events.Lead was told to lead
	wg            sync.WaitGroup
}

// current reports whether Raft leads in the term at this moment.
func (g *Group) current(term uint64) bool {
	return term != 0 && g.raft().State() == raft.Leader && g.raft().CurrentTerm() == term && g.permittedIn(term)
}

// Leads returns the term in which this replica leads readably; 0: it does not.
func (g *Group) Leads() uint64 {
	if term := g.leadership.openTerm.Load(); g.current(term) && !g.broken.Load() {
		return term
	}
	return 0
}

// Readable says that this replica leads and has applied all that was
// acknowledged before its term: the machine may be read, if LeaseHolds after.
func (g *Group) Readable() bool { return g.Leads() != 0 }

// Elects says that this replica leads, readably or not yet, or campaigns,
// where others could.
func (g *Group) Elects() bool {
	if s := g.raft().State(); s != raft.Leader && s != raft.Candidate {
		return false
	}
	return slices.ContainsFunc(g.Configuration().Servers, func(s Server) bool { return s.Voter && s.ID != g.opts.Local })
}

// watch is the goroutine that hears of leadership from Raft.
func (l *leadership) watch(stop <-chan struct{}) {
	defer l.wg.Done()
	for {
		select {
		case leads := <-l.raft:
			if leads {
				l.elected()
			} else {
				l.lost()
			}
		case <-l.electionTimer.C:
			l.campaign()
		case <-stop:
			l.lost()
			return
		}
	}
}

func (l *leadership) elected() {
	g := l.group
	l.idle.Store(false)
	g.setRaftTimeout(l.leaderTimeout())
	l.scheduleHeartbeats()
	// The future is of no use: the machine sees the opener, or leadership is lost.
	g.raft().ApplyLog(raft.Log{Extensions: []byte{opener}}, 0)
}

// termOpened is called between two entries, when an opener was applied.
func (l *leadership) termOpened(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.group
	if !g.current(term) || l.announcedTerm == term || g.broken.Load() {
		return
	}
	l.close()
	g.lease.begin(term)
	l.announcedTerm = term
	l.openTerm.Store(term)
	l.incumbent.Store(true)
	handedOver := term > 1 && g.voteLease.toldToCampaign() == term-1
	if elected := g.opts.Events.Elected; elected != nil && !handedOver {
		elected()
	}
	if tell := g.opts.Events.Lead; tell != nil {
		tell(term, true)
	}
}

// lost is told that leadership was lost, perhaps late: where this replica leads again by
// now, and its term is open, the loss was of an earlier one.
func (l *leadership) lost() {
	g := l.group
	g.setRaftTimeout(g.opts.Timings.Heartbeat)
	g.quiet.end()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !g.current(l.announcedTerm) || g.broken.Load() {
		l.close()
	}
}

// close must be called with mu held.
func (l *leadership) close() {
	if l.announcedTerm == 0 {
		return
	}
	g, term := l.group, l.announcedTerm
	l.openTerm.Store(0)
	g.fastPath.stop(term)
	g.lease.end()
	g.peers.end(term)
	l.announcedTerm = 0
	if tell := g.opts.Events.Lead; tell != nil {
		tell(term, false)
	}
	g.proposals.fail()
}
