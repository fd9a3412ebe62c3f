package group

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/internal/bufpool"
)

const (
	// maxAppend is Raft's MaxAppendEntries and the depth of its queue of new
	// entries. Small, since Raft allocates so many pointers for each message.
	maxAppend = 64
	// maxInflight leaves room in that queue for the group's own entries, so that
	// handing over an entry never waits.
	maxInflight = maxAppend - 8

	// reapEvery is the period of reap while a proposal is overdue or was refused.
	reapEvery  = 20 * time.Millisecond
	nudgeAfter = 200 * time.Millisecond
)

// proposals are the entries that this leader has given to Raft and not applied yet. None
// waits here: what Raft cannot take now is refused with ErrBusy, and whoever proposes keeps
// it until Events.Room (server/shard/replica/queue.go is that queue).
//
// An entry that commits is found again by the address of its data when the
// machine has applied it, so that nobody need wake up to learn of it. All other
// ends are seen by reap, which looks at Raft's futures a little later.
//
//	len(inflight) <= maxInflight
//	refused > 0  =>  Events.Room will be called, or leadership ends
type proposals struct {
	group *Group

	mu       sync.Mutex
	inflight []*proposal // in the order given to Raft
	refused  int64       // bytes of the smallest entry refused since Events.Room; 0: none was
	reaping  bool        // reap runs
	paused   bool        // leadership is being transferred
	sealed   bool        // see Group.Seal
	large    bool        // the last entry was at least largeEntry
	closed   bool
	timer    *time.Timer // wakes reap; nil before the first proposal
	wg       sync.WaitGroup
}

// MaxEntry bounds an entry's bytes. What is above it no follower could be sent and no disk
// would take, though the leader had logged it: the group would stand still for good.
const MaxEntry = 1<<30 - 1<<20

type proposal struct {
	data   []byte
	done   func(error)
	future raft.ApplyFuture
	since  time.Time
	ended  bool
}

// finish reports the result of a proposal that is no longer in flight.
func (n *proposal) finish(err error) {
	if err == nil {
		bufpool.Release(n.data)
	} else { // Raft may still log it
		bufpool.Detach(n.data)
	}
	n.done(err)
}

// Propose has the entry replicated. If it returns an error, done is never
// called and the entry is surely not logged; after ErrBusy, Events.Room tells when to try
// again. Else done is called once, from another goroutine, quickly: nil means committed by
// a majority and applied here. Data (not empty) belongs to the group unless it was refused.
func (g *Group) Propose(data []byte, done func(error)) error {
	if len(data) == 0 {
		return errors.New("internal error: cannot append an empty Raft log entry")
	}
	if len(data) > MaxEntry {
		return fmt.Errorf("%w: %d bytes", ErrTooLarge, len(data))
	}
	if g.Leads() == 0 {
		return g.notLeading()
	}
	return g.proposals.add(&proposal{data: data, done: done})
}

// notLeading returns why this replica leads nobody.
func (g *Group) notLeading() error {
	switch {
	case g.closed.Load():
		return ErrClosed
	case g.broken.Load():
		return ErrBroken
	}
	return ErrNotLeader
}

func (p *proposals) add(n *proposal) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return ErrClosed
	}
	p.watch()
	size := int64(len(n.data))
	if !p.takes(size) {
		if p.refused == 0 {
			p.timer.Reset(alarm.UntilNext(reapEvery))
		}
		if p.refused == 0 || size < p.refused {
			p.refused = size
		}
		return ErrBusy
	}
	p.large = size >= largeEntry
	n.since = time.Now()
	bufpool.Retain(n.data)
	p.inflight = append(p.inflight, n)
	n.future = p.group.raft().ApplyLog(raft.Log{Data: n.data}, 0)
	return nil
}

// takes reports whether an entry of so many bytes can be given to Raft now.
func (p *proposals) takes(size int64) bool {
	return !p.paused && !p.sealed && len(p.inflight) < maxInflight && p.group.log.fits(size+entryOverhead)
}

// room tells whoever was refused that it is worth trying again.
func (p *proposals) room() {
	p.mu.Lock()
	again := p.refused > 0 && !p.closed && p.takes(p.refused)
	if again {
		p.refused = 0
	}
	p.mu.Unlock()
	if tell := p.group.opts.Events.Room; again && tell != nil {
		tell()
	}
}

// pause refuses what is proposed until resume.
func (p *proposals) pause() {
	p.mu.Lock()
	p.paused = true
	p.mu.Unlock()
}

func (p *proposals) resume() {
	p.mu.Lock()
	p.paused = false
	p.mu.Unlock()
	p.room()
}

// drained reports whether nothing is on its way.
func (p *proposals) drained() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.inflight) == 0
}

// applied ends the proposal whose data were just applied.
func (p *proposals) applied(data []byte) {
	if len(data) == 0 {
		return
	}
	p.mu.Lock()
	var hit *proposal
	for i, n := range p.inflight {
		if &n.data[0] == &data[0] {
			hit = n
			p.drop(i)
			break
		}
	}
	refused := p.refused > 0
	p.mu.Unlock()
	if hit != nil {
		hit.finish(nil)
	}
	if refused {
		p.room()
	}
}

func (p *proposals) drop(i int) {
	p.inflight[i].ended = true
	if i == 0 {
		p.inflight[0] = nil
		p.inflight = p.inflight[1:]
		return
	}
	p.inflight = append(p.inflight[:i], p.inflight[i+1:]...)
}

// fail ends all proposals: they may still commit.
func (p *proposals) fail() {
	p.mu.Lock()
	inflight := p.inflight
	for _, n := range inflight {
		n.ended = true
	}
	p.inflight, p.refused = nil, 0
	p.mu.Unlock()
	for _, n := range inflight {
		n.finish(ErrUnknown)
	}
}

func (p *proposals) close() {
	p.mu.Lock()
	p.closed = true
	if p.reaping {
		p.timer.Reset(0)
	}
	p.mu.Unlock()
	p.fail()
	p.wg.Wait()
}

// watch makes sure that reap runs while anything is on its way, or was refused. It must be called with mu held.
func (p *proposals) watch() {
	if p.reaping {
		return
	}
	p.reaping, p.timer = true, time.NewTimer(alarm.UntilNext(alarm.Tick))
	p.wg.Add(1)
	go p.reap(p.timer.C)
}

// largeEntry is the size from which an entry is followed by an empty one when the group becomes idle.
// Durable logs keep their last entry in memory.
const largeEntry = 256 << 10

// takeLarge reports, once, that a durable log ends with a large entry.
func (p *proposals) takeLarge() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	large := p.large
	p.large = false
	return large && p.group.log.disk != nil
}

// idleLooks is after how many looks in a row that found nothing reap ends.
const idleLooks = 5

// reap finds the proposals that ended without being applied. While writes succeed, it runs only at the
// node's ticks, so it causes no wakeup of its own.
func (p *proposals) reap(due <-chan time.Time) {
	defer p.wg.Done()
	nudged, idle := time.Now(), 0
	for {
		<-due
		oldest, refused := p.scheduleReap()
		if oldest == nil && !refused {
			if idle == 0 && p.takeLarge() {
				p.group.resend()
			}
			if idle++; p.mayEndReap(idle) {
				return
			}
			continue
		}
		idle = 0
		if refused {
			p.room()
		}
		if oldest == nil {
			continue
		}
		age := time.Since(oldest.since)
		if age > nudgeAfter && time.Since(nudged) > nudgeAfter {
			nudged = time.Now()
			p.group.resend()
		}
		if age > reapEvery {
			p.watchFuture(oldest)
		}
	}
}

// scheduleReap sets the timer for the next look. It returns the oldest proposal in flight, if any, and
// whether one was refused.
func (p *proposals) scheduleReap() (oldest *proposal, refused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, false
	}
	if len(p.inflight) > 0 {
		oldest = p.inflight[0]
	}
	period := alarm.Tick
	if p.refused > 0 || oldest != nil && time.Since(oldest.since) > reapEvery {
		period = reapEvery
	}
	p.timer.Reset(alarm.UntilNext(period))
	return oldest, p.refused > 0
}

// mayEndReap ends reap if there has been nothing for a while, and still is not.
func (p *proposals) mayEndReap(idle int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || idle > idleLooks && len(p.inflight) == 0 && p.refused == 0 {
		p.reaping = false
		p.timer.Stop()
	}
	return !p.reaping
}

// watchFuture ends a proposal whose future has failed. Raft's futures can only be
// waited for, so a goroutine does, while reap goes on.
func (p *proposals) watchFuture(n *proposal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n.ended || n.future == nil || p.closed {
		return
	}
	future := n.future
	n.future = nil // looked at
	go func() {
		err := awaitFuture(future, p.group.stopped)
		if err == nil {
			return // applied is called, or was
		}
		p.mu.Lock()
		mine := false
		for i, f := range p.inflight {
			if f == n {
				p.drop(i)
				mine = true
				break
			}
		}
		p.mu.Unlock()
		if mine {
			n.finish(outcome(err))
		}
		p.room()
	}()
}

// outcome tells whether Raft has surely not logged what failed.
func outcome(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrNotLeader
	}
	return ErrUnknown
}

// resend makes Raft send to all followers again: after a failed message it else
// waits for the next entry, or for Timings.Commit.
func (g *Group) resend() {
	if g.Leads() != 0 && g.nudging.CompareAndSwap(false, true) {
		go func() {
			defer g.nudging.Store(false)
			g.raft().ApplyLog(raft.Log{Extensions: []byte{nudge}}, 100*time.Millisecond)
		}()
	}
}
