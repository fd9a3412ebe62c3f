package shard

import (
	"errors"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The queue of a partition: the one place where writes wait between the client and Raft. What
// has gathered becomes one entry (group commit), or is run here first and its effects become
// the entry (speculate.go). Who proposes together, and when, is for groupcommit.go.
//
// While leadership is being transferred, and while the log is full, the group refuses
// entries. Their batches go back to the head of the queue and wait for Room. If leadership
// goes they are told so, and are sent to the next leader.
//
//	queued    waits, in order
//	inflight  is proposed, in order, and not applied yet
//
// next decides what can be done with a queue, take notes that it is being done, and work does
// it. One goroutine at a time works on a queue: what others bring meanwhile it finds there.

const (
	maxInflight = 8 // entries of a partition
	// maxHeld is how many bytes may wait for logs that take nothing, on this node; what
	// comes when they do is refused.
	maxHeld = 64 << 20
)

// step is what can be done with a queue.
type step uint8

const (
	stepNone      step = iota // nothing, until something changes
	stepJoin                  // it is to propose with the next round
	stepPropose               // what is queued becomes an entry, which all replicas run
	stepSpeculate             // it is run here first
	stepEvict                 // the victims of an eviction become an entry
	stepRead                  // a transaction runs on the committed state, and must change nothing (readonly.go)
	stepRetime                // the partition's time is corrected
)

// next decides, and changes nothing. It must be called with mu held.
func (pt *partition) next() step {
	switch s := pt.state.get(); {
	case s.log == logReadOnly:
		return pt.nextReadOnly()
	case !pt.takesEntry():
		return stepNone
	case s.phase == phaseDraining:
		if len(pt.inflight) > 0 || s.hidden != 0 {
			return stepNone
		}
		return stepRetime
	case len(pt.queued) == 0:
		return stepNone
	case pt.mustSpeculate(pt.queued[0]) || pt.queued[0].evict != nil && s.hidden != 0:
		switch b := pt.queued[0]; {
		case !pt.mayFollow(b):
			return stepNone
		case pt.inRound || b.long() || b.evict != nil:
			return stepSpeculate
		}
		return stepJoin
	case pt.queued[0].evict != nil:
		return stepEvict
	case !pt.inRound:
		return stepJoin
	}
	return stepPropose
}

// takesEntry tells whether an entry may be proposed now. Behind the entries of runs it may: it is applied
// when they are committed. It must be called with mu held.
func (pt *partition) takesEntry() bool {
	s := pt.state.get()
	return s.takesEntries() && len(pt.inflight) < maxInflight && (s.hidden == 0 || pt.idleSpeculation() != nil)
}

// take begins the next step, and returns the proposal that it makes; nil: there is none, and
// whoever works on the queue is to end. For one to be speculated it has locked applyMu.
func (pt *partition) take() *proposal {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	switch s := pt.next(); {
	case (s == stepPropose || s == stepSpeculate) && pt.waitsForClock():
	case s == stepPropose:
		pr := pt.track(pt.dequeue(pt.entryEnd()))
		pr.round = pt.log.groupCommit.join(len(pr.batches))
		return pr
	case s == stepRetime:
		pr := pt.track(nil)
		pr.ends = onRetimeEnded
		pt.state.fire(onRetimeProposed)
		return pr
	case s == stepEvict:
		return pt.track(pt.dequeue(1))
	case s == stepRead && pt.applyMu.TryLock():
		return &proposal{batches: pt.dequeue(1), effects: true, readOnly: true, before: pt.preparedWith(viewBefore), rooms: pt.rooms}
	case s == stepSpeculate && pt.applyMu.TryLock(): // else whoever has it advances when it is done
		list := pt.dequeue(pt.speculationEnd())
		ahead := pt.speculated.Load()
		if ahead != nil {
			ahead.open = true
			pt.setRunning(ahead, true)
		}
		pr := &proposal{batches: list, effects: true, rooms: pt.rooms, speculation: ahead}
		if pt.inRound && !list[0].long() {
			pr.round = pt.log.groupCommit.join(len(list))
		}
		pt.inRound = pt.inRound && len(pt.queued) > 0 // batches that arrive during the run wait for the next round
		return pr
	case s == stepJoin && !pt.awaitsRound:
		pt.awaitsRound = true
		pt.log.groupCommit.enlist(pt)
	}
	pt.working, pt.inRound = false, false
	return nil
}

// advance does what can be done with the queue, unless somebody does already.
func (pt *partition) advance() {
	pt.mu.Lock()
	busy := pt.working
	pt.working = true
	pt.mu.Unlock()
	if !busy {
		pt.work()
	}
}

// work is advance of who has set working.
func (pt *partition) work() {
	for pr := pt.take(); pr != nil; pr = pt.take() {
		switch {
		case pr.effects && slices.ContainsFunc(pr.batches, (*batch).mayBlock) && pt.speculateInBackground(pr):
			return
		case pr.effects:
			pt.speculate(pr)
		case pr.ends == onRetimeEnded:
			pt.proposeRetime(pr)
		case pr.batches[0].evict != nil:
			pt.proposeEviction(pr)
		default:
			pr.pack(pt.head(wire.KindBatches, pr.proposalID))
			pt.propose(pr, nil)
		}
	}
}

// speculateInBackground continues work on another goroutine, because the caller may be an event loop. It returns
// false if the node is closing.
func (pt *partition) speculateInBackground(pr *proposal) bool {
	return pt.log.host.Go(func() {
		pt.speculate(pr)
		pt.work()
		pt.log.groupCommit.start()
	})
}

// joinRound has the partition propose, since its round has begun.
func (pt *partition) joinRound() {
	pt.mu.Lock()
	pt.awaitsRound, pt.inRound = false, true
	pt.mu.Unlock()
	pt.advance()
}

// enqueue takes a batch to be run here. Its done will be called. Later: Flush follows. What
// changes nothing does not wait in the queue.
func (pt *partition) enqueue(b *batch, later bool) {
	switch {
	case !b.Has(wire.FlagWrites):
		pt.read(b)
		return
	case pt.defersWrite(b):
		return
	case b.Has(wire.FlagBlocks) && pt.quick(b):
		b.done(b, nil)
		return
	case !b.Has(wire.FlagNoMemory) && pt.Leads():
		if pt.needsAdmission(b) && !pt.admit(b) {
			return // it is pushed when there is memory
		}
	}
	pt.push(b, later)
}

// push is enqueue of a batch that has memory, or needs none.
func (pt *partition) push(b *batch, later bool) {
	slow := b.growth >= host.LargeWrite
	idle, err := pt.add(b)
	switch {
	case err != nil:
		b.done(b, err)
		return
	case idle && slow: // it is speculated, and the caller may be a network loop
		pt.advanceLater()
	case idle:
		pt.advance()
	}
	if !later {
		pt.log.groupCommit.soon()
	}
}

// add puts a batch at the end of the queue, or returns why not. Idle: nobody is about to look
// at the queue.
func (pt *partition) add(b *batch) (idle bool, err error) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	switch {
	case !pt.Leads():
		return false, host.ErrNotLogged
	case pt.state.get().log != logWritable && pt.log.queuedBytes() > maxHeld:
		return false, host.ErrLogFull
	}
	if pt.log.host.Fenced() {
		pt.refuseFencedCommands(b)
	}
	pt.queued = append(pt.queued, b)
	pt.count(1, b.Size())
	return !pt.working && !pt.awaitsRound, nil
}

// count notes that so many batches and bytes have been queued. It must be called with mu held.
func (pt *partition) count(batches, bytes int) {
	pt.queuedBatches.Add(int64(batches))
	pt.queuedBytes.Add(int64(bytes))
}

// queuedBytes is how much waits in all queues.
func (l *Log) queuedBytes() (sum int64) {
	for p := range l.parts {
		sum += l.parts[p].queuedBytes.Load()
	}
	return sum
}

// dequeue takes the first n batches. It must be called with mu held.
func (pt *partition) dequeue(n int) []*batch {
	list := slices.Clone(pt.queued[:n])
	rest := copy(pt.queued, pt.queued[n:])
	clear(pt.queued[rest:])
	pt.queued = pt.queued[:rest]
	pt.count(-n, -sizeOf(list))
	return list
}

func sizeOf(list []*batch) (bytes int) {
	for _, b := range list {
		bytes += b.Size()
	}
	return bytes
}

// entryEnd is how many batches of the queue go together into an entry: up to the first that
// must be speculated, or is an eviction. The first goes in any case: next has judged it, and who waited for its
// key may have come since. It must be called with mu held.
func (pt *partition) entryEnd() (n int) {
	for size := 0; n == 0 || n < len(pt.queued) && size+pt.queued[n].Size() <= wire.MaxEntry && pt.queued[n].evict == nil && !pt.mustSpeculate(pt.queued[n]); n++ {
		size += pt.queued[n].Size()
	}
	return n
}

// speculationEnd is how many batches are speculated together: all that there are, so that they
// share an entry. Only what may take long is not taken behind
// others, who would wait for its end. It must be called with mu held.
func (pt *partition) speculationEnd() (n int) {
	if pt.queued[0].alone() {
		return 1
	}
	for size := 0; n == 0 || n < len(pt.queued) && size < wire.MaxEntry && !pt.queued[n].long() && !pt.queued[n].commitsTime; n++ {
		size += pt.queued[n].Size()
	}
	return n
}

// long tells whether a batch is a transaction that may take long, or waits for others.
func (b *batch) long() bool { return b.slow() || b.alone() }

// slow reports whether a batch may compute for long.
func (b *batch) slow() bool { return b.exclusive != nil && b.exclusive.Slow() }

// mayBlock reports whether a batch must not run on an event loop.
func (b *batch) mayBlock() bool {
	return b.exclusive != nil || b.growth >= host.LargeWrite && b.Has(wire.FlagSpeculate)
}

// mustSpeculate tells whether a batch must be run here first.
func (pt *partition) mustSpeculate(b *batch) bool {
	if b.Has(wire.FlagSpeculate | wire.FlagBlocks) {
		return true
	}
	return b.Has(wire.FlagWrites) && pt.log.host.Engine.Waiting() && pt.wakes(b)
}

// wakes tells whether somebody waits for a key of a batch.
func (pt *partition) wakes(b *batch) bool {
	return !pt.eachChanged(b, func(key []byte) bool { return !pt.log.host.Engine.Waited(key) })
}

// eachChanged visits the keys that a batch may change. False: visit has said so, or any key may be changed.
func (pt *partition) eachChanged(b *batch, visit func(key []byte) bool) bool {
	d := pack.Reader{Rest: b.Body}
	var args, keys [][]byte
	for d.More() {
		args = wire.ReadArgs(&d, args)
		cmd, err := pt.log.host.Table.Resolve(args)
		if err != nil || cmd.Is(command.Read) {
			continue
		}
		if cmd.Is(command.AllKeys) {
			return false
		}
		keys = cmd.KeysOf(args, keys[:0])
		for _, key := range keys {
			if !visit(key) {
				return false
			}
		}
	}
	return true
}

// proposal is an entry on its way, or one that is about to be made.
type proposal struct {
	ends         event // fired when it leaves inflight
	proposalID   uint64
	entry        []byte
	batches      []*batch
	effects      bool      // our keyspace has it already
	plain        bool      // guarded by the partition's mu; it has ordinary batches or an eviction of the current term
	alone        bool      // it is a run of a transaction over several partitions
	hides        bool      // guarded by the partition's mu; the gate is shut until it is no longer in flight
	readOnly     bool      // it may not change anything
	abandoned    []batchID // of the batches that read-only mode has detached
	renews       *keySet   // guarded by the partition's mu; set when it is abandoned
	round        uint64    // 0: of none
	rooms        uint64    // the partition's, when it was made
	applying     bool      // guarded by the partition's mu; it is being applied
	mustRollBack bool      // of what was speculated: a transaction was cut short, and must not count
	void         error     // what its batches are told once it is applied

	speculation *speculation // of a run, or of an entry that was applied early
	before      *preparedTx  // the undecided transaction that a read-only run ignores, or nil
	early       *earlyEntry  // of a plain entry, once a run is queued behind it
	unchanged   []*batch     // guarded by the partition's mu; they have seen this run's effects, and changed nothing
}

// track adds a proposal of batches to those in flight. It must be called with mu held.
func (pt *partition) track(list []*batch) *proposal {
	pr := &proposal{batches: list, plain: len(list) > 0, rooms: pt.rooms}
	pt.launch(pr)
	return pr
}

// launch numbers a proposal, and adds it to those in flight. It must be called with mu held.
func (pt *partition) launch(pr *proposal) {
	pt.lastProposalID++
	pr.proposalID = pt.lastProposalID
	pt.inflight = append(pt.inflight, pr)
}

// pack encodes a proposal of batches.
func (pr *proposal) pack(e wire.Entry) {
	if b := pr.batches[0]; len(pr.batches) == 1 && b.Framed() {
		pr.entry = b.Enclose(e.AppendHead(nil), nil)
		return
	}
	pr.entry = e.AppendHead(make([]byte, 0, 64+sizeOf(pr.batches)))
	for _, b := range pr.batches {
		pr.entry = b.Append(pr.entry)
	}
}

// fail ends a proposal that was not applied.
func (pt *partition) fail(pr *proposal, err error) {
	left, mine := pr.batches, false
	if errors.Is(err, cluster.ErrBusy) {
		err = host.ErrNotLogged // surely not logged
		left, mine = pt.refused(pr)
	} else {
		mine = pt.untrack(pr)
	}
	if !mine { // whoever applies it answers
		return
	}
	pt.revealAfter(pr)
	pt.log.groupCommit.withdraw(pr.round)
	pt.advance()
	pt.log.groupCommit.start()
	if pr.speculation != nil && (errors.Is(err, host.ErrNotLogged) || errors.Is(err, cluster.ErrNotLeader)) {
		pt.log.host.Go(func() { pt.rollBack(pr.speculation, err) }) // not here: whoever tells is in a hurry
	}
	for _, b := range left {
		b.done(b, err)
	}
	for _, b := range pr.unchanged {
		b.done(b, host.ErrNotLogged)
	}
}

// untrack takes a proposal off those in flight, unless it is being applied, or was.
func (pt *partition) untrack(pr *proposal) (was bool) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return pt.remove(pr)
}

// remove is untrack with mu held.
func (pt *partition) remove(pr *proposal) (was bool) {
	i := slices.Index(pt.inflight, pr)
	if i < 0 || pr.applying {
		return false
	}
	pt.inflight = slices.Delete(pt.inflight, i, i+1)
	pt.state.fire(pr.ends)
	if pr.speculation != nil {
		pr.speculation.failed = true
	}
	return true
}

// refused rolls back a proposal that the log has refused, and queues its batches again. It
// returns those that cannot be: they were run here, or leadership has gone meanwhile.
func (pt *partition) refused(pr *proposal) (left []*batch, was bool) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if !pt.remove(pr) {
		return nil, false
	}
	if pt.rooms == pr.rooms { // otherwise the log has taken entries again
		pt.state.fire(onLogRefused)
	}
	if pr.effects || !pt.Leads() {
		return pr.batches, true
	}
	pt.pushFront(pr.batches)
	return nil, true
}

// requeue takes back a proposal that was not given to the log.
func (pt *partition) requeue(pr *proposal) {
	pt.mu.Lock()
	pt.remove(pr)
	leads := pt.Leads()
	if leads {
		pt.pushFront(pr.batches)
	}
	pt.mu.Unlock()
	if !leads {
		for _, b := range pr.batches {
			b.done(b, host.ErrNotLogged)
		}
	}
}

// pushFront puts batches at the head of the queue. It must be called with mu held.
func (pt *partition) pushFront(list []*batch) {
	pt.queued = slices.Insert(pt.queued, 0, list...)
	pt.count(len(list), sizeOf(list))
}

// Room tells that a partition's log takes entries again.
func (l *Log) Room(p int) {
	pt := l.parts[p]
	pt.mu.Lock()
	pt.state.fire(onLogFreed)
	pt.rooms++
	pt.mu.Unlock()
	pt.advanceLater()
}

// advanceLater is advance on another goroutine, for a caller that must not wait.
func (pt *partition) advanceLater() {
	pt.log.host.Go(func() {
		pt.advance()
		pt.log.groupCommit.start()
	})
}

// endHeld refuses what has waited until its deadline for a log that takes nothing, or for a transaction whose home
// has nobody to say how it ended.
func (pt *partition) endHeld(now int64) {
	abandoned := pt.log.host.Abandoned()
	over := func(b *batch) bool { return b.deadline != 0 && (b.deadline <= now || abandoned) }
	down, readOnly := pt.homeIsDown(now), pt.ReadOnly()
	late := pt.drain(func(b *batch) bool { return (pt.state.get().log == logFull || down || readOnly) && over(b) })
	why := host.ErrLogFull
	if down {
		why = host.ErrNotLogged
	}
	if down || readOnly {
		pt.mu.Lock()
		for _, b := range pt.waitingReads {
			if over(b) {
				late = append(late, b)
			}
		}
		pt.waitingReads = slices.DeleteFunc(pt.waitingReads, over)
		pt.mu.Unlock()
	}
	for _, b := range late {
		b.done(b, why)
	}
}

// drain takes the batches out of the queue that which names.
func (pt *partition) drain(which func(*batch) bool) (list []*batch) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	kept := pt.queued[:0]
	for _, b := range pt.queued {
		if which(b) {
			list = append(list, b)
		} else {
			kept = append(kept, b)
		}
	}
	clear(pt.queued[len(kept):])
	pt.queued = kept
	pt.count(-len(list), -sizeOf(list))
	return list
}

// proposeUnqueued proposes an entry that bypasses the queue, and returns false if the queue is busy. A tick is
// proposed only if no other entry will advance the time. failed may be nil.
func (pt *partition) proposeUnqueued(kind uint8, body []byte, failed func(error)) bool {
	pt.mu.Lock()
	idle := len(pt.inflight) == 0 && len(pt.queued) == 0 && pt.state.get().hidden == 0
	if pt.working || !pt.takesEntry() || kind == wire.KindTick && !idle {
		pt.mu.Unlock()
		return false
	}
	pr, now := pt.track(nil), pt.now() // under mu, because a later entry must not have an earlier time
	pt.mu.Unlock()
	e := pt.headAt(kind, pr.proposalID, now)
	pr.entry = append(e.AppendHead(nil), body...)
	pt.propose(pr, failed)
	return true
}

// propose passes an entry to Raft. Success is noticed when the entry is applied. failed may be nil.
func (pt *partition) propose(pr *proposal, failed func(error)) {
	pt.log.host.Cluster.Propose(pt.p, pr.entry, func(err error) {
		if err == nil {
			return
		}
		if failed != nil {
			failed(err)
		}
		pt.fail(pr, err)
	})
}
