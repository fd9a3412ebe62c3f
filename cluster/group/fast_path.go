package group

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/alarm"
)

// fastPath brings entries to the quorum followers (lazy_follower.go) and their answers back, past Raft's
// replication, which wakes seven goroutines for each entry. The leader sends an entry as
// soon as Raft's main thread logs it; when the quorum followers have answered for it, and this
// replica has it, a majority does, and it is applied. Raft's replication is told of many entries
// at once, each settleEvery: it sends nothing that was answered for.
//
// On disk an entry is sent before this replica's disk has it, so that all disks write at the
// same time (Raft dissertation, 10.2.1).
//
// The rules are Raft's. What is sent are its AppendEntries requests, which a follower
// checks as any other. An entry of this term that a majority has under the newest
// configuration is committed (Raft dissertation, 3.6.2), whether or not this leader's Raft
// has counted yet; so all before it are.
//
//	running != 0  =>  it is the leader's open term, and the configuration that the quorum followers
//	                  were chosen by is the newest in the log
//	committed     a majority has all entries up to it, for ever
//
// Whatever is not as usual (a change of the configuration, an answer that says no or does
// not come) ends the fast path, and Raft does all by itself until the next heartbeat.
type fastPath struct {
	group *Group

	running   atomic.Uint64 // the term; 0: not running
	committed atomic.Uint64
	released  atomic.Uint64 // how much of the committed log the holders of read leases have
	wake      chan struct{} // released has grown

	mu        sync.Mutex  // order: fastPath.mu, then log.mu
	followers []*progress // the quorum followers and the holders of read leases
	needed    int         // how many of them make a majority with the leader
	stored    uint64      // this replica has stored all up to it
	commit    batchedCommit
}

// progress is a quorum follower's part, from one start of the fast path to its end.
type progress struct {
	peer  *peer
	next  raft.AppendEntriesRequest // begins behind the last entry that was sent
	match uint64                    // it has answered for all up to it
	wake  chan struct{}             // Raft is to be told; closed at the end
	done  func(last uint64, resp *raft.AppendEntriesResponse, err error)
}

// asyncTransport is a transport that tells of an append's answer without a goroutine that waits.
type asyncTransport interface {
	AppendAsync(id raft.ServerID, args *raft.AppendEntriesRequest, done func(last uint64, resp *raft.AppendEntriesResponse, err error)) error
}

// settledPipeline is a pipeline that takes requests that were answered for.
type settledPipeline interface {
	Settled(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error)
}

// start begins with these quorum followers, if it has not. Called at each answered heartbeat.
func (x *fastPath) start(term uint64, quorum []*peer) {
	if _, able := x.group.opts.Transport.(asyncTransport); !able {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.running.Load() == term && slices.EqualFunc(x.followers, quorum, func(t *progress, p *peer) bool { return t.peer == p }) {
		return
	}
	x.end()
	x.running.Store(term) // who logs a configuration from here on ends it, or is seen below
	if !x.startProgress(term, quorum) {
		x.end()
	}
}

// startProgress finds where the quorum followers' logs end and sends what they have not got. False: not
// all is as usual. It must be called with mu held.
func (x *fastPath) startProgress(term uint64, quorum []*peer) bool {
	g := x.group
	c := g.Configuration()
	voters := 0
	for _, s := range c.Servers {
		if s.Voter {
			voters++
		}
	}
	self, _ := c.Find(g.opts.Local)
	if !self.Voter || len(quorum) == 0 || len(quorum) < voters/2 || g.leadership.openTerm.Load() != term || g.log.lastConfiguration() > c.Index {
		return false
	}
	x.stored, x.needed = g.log.storedEnd(), voters/2
	for _, p := range quorum {
		s, _ := c.Find(p.id)
		from := p.end()
		if from > g.committed() { // its acknowledgement may have gone to the previous start, so it must be repeated
			from--
		}
		at := g.log.termAt(from)
		if !s.Voter || from == 0 || at == 0 {
			return false
		}
		t := &progress{peer: p, wake: make(chan struct{}, 1), next: raft.AppendEntriesRequest{RPCHeader: g.wire.header(), Term: term, PrevLogEntry: from, PrevLogTerm: at}}
		t.next.Leader = t.next.Addr
		t.done = func(last uint64, resp *raft.AppendEntriesResponse, err error) {
			stored := err == nil && resp.Success && resp.Term == term
			if stored {
				g.holds.acknowledge(raft.ServerID(p.id), term, last)
			}
			x.onAppendResponse(t, last, stored)
		}
		x.followers = append(x.followers, t)
		if rest, ok := g.log.after(from, term); !ok || len(rest) > 0 && !x.send(t, rest) {
			return false
		}
	}
	return true
}

// mostResent bounds what a quorum follower is sent that it may have: where its log ends is known by a
// heartbeat's answer, and more is written while that is on its way.
const mostResent = 1024

// after returns the entries behind an index, unless they are many, or one is of a later
// term or a configuration.
func (l *log) after(index, term uint64) (rest []*raft.Log, ok bool) {
	for last, _ := l.LastIndex(); index < last; {
		index++
		e := new(raft.Log)
		if l.getDetached(index, e) != nil || len(rest) == mostResent || e.Term > term || e.Type == raft.LogConfiguration || isUnloaded(e) {
			return nil, false
		}
		rest = append(rest, e)
	}
	return rest, true
}

// end must be called with mu held.
func (x *fastPath) end() {
	x.running.Store(0)
	for _, t := range x.followers {
		close(t.wake)
	}
	x.followers = nil
}

// stop ends the fast path, if it is of that term.
func (x *fastPath) stop(term uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.running.Load() == term {
		x.end()
	}
}

// onStoring is called by Raft's main thread with what it is about to write to the disk,
// whoever leads.
func (x *fastPath) onStoring(entries []*raft.Log) {
	if x.running.Load() == 0 {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.replicate(entries)
}

// onStored is called by Raft's main thread with what this replica's log has now.
func (x *fastPath) onStored(entries []*raft.Log) {
	if x.running.Load() == 0 {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.replicate(entries)
	x.stored = entries[len(entries)-1].Index
	x.advanceCommit()
}

// replicate sends the quorum followers what they were not sent of these entries, or ends the
// fast path. It must be called with mu held.
func (x *fastPath) replicate(entries []*raft.Log) {
	if term := x.running.Load(); term != 0 && !x.sendAll(term, entries) {
		x.end()
	}
}

// sendAll must be called with mu held.
func (x *fastPath) sendAll(term uint64, entries []*raft.Log) bool {
	for _, e := range entries {
		if e.Term != term || e.Type == raft.LogConfiguration {
			return false
		}
	}
	last := entries[len(entries)-1].Index
	if !slices.ContainsFunc(x.followers, func(t *progress) bool { return t.next.PrevLogEntry < last }) {
		return true
	}
	x.commit.advance(x.group, x.group.committed(), entries)
	for _, t := range x.followers {
		next := t.next.PrevLogEntry + 1
		if entries[0].Index > next {
			return false
		}
		ahead := min(next-entries[0].Index, uint64(len(entries))) // startProgress has sent them
		if rest := entries[ahead:]; len(rest) > 0 && !x.send(t, rest) {
			return false
		}
	}
	return true
}

// send sends a quorum follower the entries that come next. It must be called with mu held.
func (x *fastPath) send(t *progress, entries []*raft.Log) bool {
	g := x.group
	t.next.Entries, t.next.LeaderCommitIndex = entries, min(x.commit.index, t.next.PrevLogEntry)
	t.peer.toldCommit(t.next.LeaderCommitIndex)
	if g.wire.muted() || g.opts.Transport.(asyncTransport).AppendAsync(raft.ServerID(t.peer.id), &t.next, t.done) != nil {
		return false
	}
	last := entries[len(entries)-1]
	t.next.PrevLogEntry, t.next.PrevLogTerm, t.next.Entries = last.Index, last.Term, nil
	return true
}

// onAppendResponse counts an answer. It is called by connections' readers.
func (x *fastPath) onAppendResponse(t *progress, last uint64, yes bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !slices.Contains(x.followers, t) {
		return
	}
	if !yes {
		x.end()
		return
	}
	t.match = max(t.match, last)
	if x.group.log.heavy() {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
	x.advanceCommit()
}

// advanceCommit has applied what a majority has, this replica being one of it. It must be
// called with mu held.
func (x *fastPath) advanceCommit() {
	committed := x.committed.Load()
	for _, t := range x.followers {
		if last := min(t.match, x.stored); last > committed && x.countHaving(last) >= x.needed {
			committed = last
		}
	}
	x.committed.Store(committed)
	if committed == x.released.Load() {
		return
	}
	released := x.group.holds.applicable(committed)
	if released <= x.released.Load() {
		return
	}
	x.released.Store(released)
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// countHaving must be called with mu held.
func (x *fastPath) countHaving(index uint64) (n int) {
	for _, t := range x.followers {
		if t.match >= index {
			n++
		}
	}
	return n
}

// recount is called when a read lease no longer delays the log.
func (x *fastPath) recount() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.advanceCommit()
}

// run applies what a majority has.
func (x *fastPath) run() {
	defer x.group.background.Done()
	for {
		select {
		case <-x.wake:
			x.group.applier.advance(x.released.Load())
		case <-x.group.stopped:
			return
		}
	}
}

// settleEvery is how long Raft waits to be told what quorum followers have answered for, unless the log
// is heavy: it keeps what Raft has not counted. All groups tell Raft in one wakeup. The period differs from
// alarm.Tick, so that requests seldom wait for both this work and the node's other periodic work.
const settleEvery = 90 * time.Millisecond

// awaitReplicated answers for Raft's replication of a quorum follower, once in settleEvery, if the fast path does.
// It leaves in args an entry up to which the quorum follower has all: Raft looks at no more than the
// last one's index. False: Raft must send them, or end: of a lost leadership it may know
// before the fast path does.
func (x *fastPath) awaitReplicated(p *peer, args *raft.AppendEntriesRequest) bool {
	logged := args.PrevLogEntry
	if len(args.Entries) > 0 {
		logged, _ = x.group.log.LastIndex() // for what comes later Raft asks again
	}
	for {
		t, has := x.progressOf(p, args.Term)
		if t == nil || !x.group.current(args.Term) {
			return false
		}
		if has >= logged {
			if len(args.Entries) > 0 {
				args.Entries = []*raft.Log{{Index: has, Term: args.Term}}
			}
			return true
		}
		if has == 0 && len(args.Entries) == 0 {
			return false // in an idle group the fast path may never send anything to be answered for
		}
		select {
		case <-t.wake:
		case <-time.After(alarm.UntilNext(settleEvery)):
		}
	}
}

// progressOf returns that of a quorum follower, and up to which entry it has answered; nil: it is
// none. What only the follower has does not count: Raft's replication would look for it here.
func (x *fastPath) progressOf(p *peer, term uint64) (t *progress, has uint64) {
	if x.running.Load() != term {
		return nil, 0
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, t := range x.followers {
		if t.peer == p {
			return t, min(t.match, x.stored)
		}
	}
	return nil, 0
}

// committed is how far entries are committed, as far as this replica knows.
func (g *Group) committed() uint64 { return max(g.raft().CommitIndex(), g.fastPath.committed.Load()) }
