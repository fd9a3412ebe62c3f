package replica

import (
	"context"
	"slices"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The queue is the only place where writes wait between the client and Raft. Waiting requests become one entry, or
// run first so that their effects become the entry (run.go). host.Rounds decides when partitions propose.
//
// Raft refuses entries during a leadership transfer and while the log is full. Their requests return to the head of
// the queue, and wait for Room or for the end of the leadership.
//
// next chooses a step, take claims it, and work performs it. One goroutine at a time works on a queue, and also
// handles the requests that arrive meanwhile.

const (
	maxInflight = 8        // entries per partition
	maxHeld     = 64 << 20 // bytes per node that may wait for logs that refuse entries
	maxJoined   = 16 << 10 // bytes of plain writes that may join a later run
)

// step is an action on the queue.
type step uint8

const (
	stepNone      step = iota // nothing, until something changes
	stepJoin                  // the replica enlists for the next round
	stepPropose               // queued requests become an entry, which all replicas run
	stepSpeculate             // they run here, and their effects become an entry
	stepEvict                 // the victims of an eviction become an entry
	stepRead                  // a transaction runs on the committed state, and must change nothing (readonly.go)
	stepRetime                // the partition's time is corrected
	stepMove                  // a moveEntry is proposed
)

// next returns the next step without side effects. It must be called with mu held.
func (r *Replica) next() step {
	switch s := r.state.get(); {
	case s.log == logReadOnly:
		return r.nextReadOnly()
	case !r.takesEntry():
		return stepNone
	case s.phase == phaseDraining:
		if len(r.queue.inflight) > 0 || s.hidden != 0 {
			return stepNone
		}
		return stepRetime
	case len(r.queue.queued) == 0:
		return stepNone
	case r.queue.queued[0].move != nil:
		if s.hidden != 0 || r.queue.queued[0].move.encode != nil && len(r.queue.inflight) > 0 {
			return stepNone
		}
		return stepMove
	case r.mustSpeculate(r.queue.queued[0]) || r.queue.queued[0].evict != nil && s.hidden != 0:
		switch b := r.queue.queued[0]; {
		case !r.mayFollow(b):
			return stepNone
		case r.queue.inRound || b.long() || b.evict != nil:
			return stepSpeculate
		}
		return stepJoin
	case r.queue.queued[0].evict != nil:
		return stepEvict
	case !r.queue.inRound:
		return stepJoin
	case r.precedesRun():
		return stepSpeculate
	}
	return stepPropose
}

// precedesRun reports whether the plain writes at the head of the queue are small, and can join the run of a later
// request. Otherwise a mixed workload would log two entries per round. It must be called with mu held.
func (r *Replica) precedesRun() bool {
	size := 0
	for _, b := range r.queue.queued {
		switch size += b.Size() + int(b.growth); {
		case size > maxJoined || b.long() || b.needsPlainEntry() || b.evict != nil || b.Count == 0:
			return false
		case b.Has(wire.FlagSpeculate | wire.FlagBlocks):
			return r.mayFollow(b)
		}
	}
	return false
}

// takesEntry reports whether an entry may be proposed now. It may follow the entries of runs, because it is applied
// after they commit. It must be called with mu held.
func (r *Replica) takesEntry() bool {
	s := r.state.get()
	return s.takesEntries() && len(r.queue.inflight) < maxInflight && (s.hidden == 0 || r.idleSpeculation() != nil)
}

// take claims the next step and returns its proposal, with applyMu locked if it is a run. If there is no step, it
// clears working and returns nil.
func (r *Replica) take() *proposal {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range r.queue.retired {
		bufpool.Release(entry)
	}
	clear(r.queue.retired)
	r.queue.retired = r.queue.retired[:0]
	waits := len(r.queue.queued) > 0 && r.Clock.waitsForClock() // first, because next depends on the clock's verdict
	switch s := r.next(); {
	case (s == stepPropose || s == stepSpeculate) && waits:
	case s == stepPropose:
		pr := r.queue.track(r.queue.dequeue(r.entryEnd()))
		pr.round = r.shared.rounds.Join(len(pr.requests))
		return pr
	case s == stepRetime:
		pr := r.queue.track(nil)
		pr.ends = onRetimeEnded
		r.state.fire(onRetimeProposed)
		return pr
	case s == stepMove:
		pr := r.queue.track(r.queue.dequeue(1))
		pr.plain = false // no run may build on it
		return pr
	case s == stepEvict:
		return r.queue.track(r.queue.dequeue(1))
	case s == stepRead && r.applyMu.TryLock():
		return &proposal{requests: r.queue.dequeue(1), effects: true, readOnly: true, before: r.preparedWith(viewBefore), rooms: r.queue.rooms}
	case s == stepSpeculate && r.applyMu.TryLock(): // otherwise its holder advances the queue afterwards
		list := r.queue.dequeue(r.queue.speculationEnd())
		ahead := r.speculated.Load()
		if ahead != nil {
			ahead.open = true
			r.setRunning(ahead, true)
		}
		pr := &proposal{requests: list, effects: true, rooms: r.queue.rooms, speculation: ahead}
		if r.queue.inRound && !list[0].long() {
			pr.round = r.shared.rounds.Join(len(list))
		}
		r.queue.inRound = r.queue.inRound && len(r.queue.queued) > 0 // batches that arrive during the run wait for the next round
		return pr
	case s == stepJoin && !r.queue.awaitsRound:
		r.queue.awaitsRound = true
		r.shared.rounds.Enlist(r)
	}
	r.queue.working, r.queue.inRound = false, false
	return nil
}

// advance performs all possible steps, unless another goroutine is already doing so.
func (r *Replica) advance() {
	r.mu.Lock()
	busy := r.queue.working
	r.queue.working = true
	r.mu.Unlock()
	if !busy {
		r.work()
	}
}

// work performs steps until none is left. The caller must have set working.
func (r *Replica) work() {
	for pr := r.take(); pr != nil; pr = r.take() {
		switch {
		case pr.effects && slices.ContainsFunc(pr.requests, (*Request).mayBlock) && r.speculateInBackground(pr):
			return
		case pr.effects:
			r.speculate(pr)
		case pr.ends == onRetimeEnded:
			r.proposeRetime(pr)
		case pr.requests[0].move != nil:
			r.proposeMove(pr)
		case pr.requests[0].evict != nil:
			r.proposeEviction(pr)
		default:
			pr.pack(r.head(wire.KindBatches, pr.proposalID))
			r.propose(pr, nil)
		}
	}
}

// speculateInBackground continues work on another goroutine, because the caller may be an event loop. It returns
// false if the node is closing.
func (r *Replica) speculateInBackground(pr *proposal) bool {
	return r.host.Go(func() {
		r.speculate(pr)
		r.work()
		r.shared.rounds.Start()
	})
}

// JoinRound implements host.RoundMember.
func (r *Replica) JoinRound() {
	r.mu.Lock()
	r.queue.awaitsRound, r.queue.inRound = false, true
	r.mu.Unlock()
	r.advance()
}

// Enqueue runs a read or queues a write, and eventually calls b.Done. If later is set, the caller starts the round.
func (r *Replica) Enqueue(b *Request, later bool) {
	if b.Has(wire.FlagBlocks) {
		b.arrived = clock.Steady()
	}
	switch {
	case !r.Settled(), b.holdsLocks() && r.homeIsDown(clock.Steady()):
		b.Done(host.ErrNotLogged)
	case !b.Has(wire.FlagWrites):
		b.interruptions = 0
		r.read(b)
	case r.admission.defersWrite(b):
	case b.Has(wire.FlagBlocks) && r.answerQuickly(b):
		b.Done(nil)
	case r.Leads() && !b.Has(wire.FlagNoMemory) && r.admission.needsAdmission(b) && !r.admit(b): // it is pushed when there is memory
	default:
		r.push(b, later)
	}
}

// push queues a write that has its memory or needs none.
func (r *Replica) push(b *Request, later bool) {
	slow := b.growth >= wire.LargeWrite
	idle, err := r.add(b)
	switch {
	case err != nil:
		b.Done(err)
		return
	case idle && slow: // it is speculated, and the caller may be a network loop
		r.advanceLater()
	case idle:
		r.advance()
	}
	if !later {
		r.shared.rounds.Soon()
	}
}

// add adds a request to the queue. idle is true if the caller must advance the queue.
func (r *Replica) add(b *Request) (idle bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.Leads() || b.Link.isClosed() || b.Epoch != 0 && b.Epoch != r.host.Cluster.Epoch(r.p):
		return false, host.ErrNotLogged
	case r.state.get().log != logWritable && r.shared.queuedBytes() > maxHeld:
		return false, host.ErrLogFull
	}
	if r.host.Fenced() {
		r.admission.refuseFencedCommands(b)
	}
	at := len(r.queue.queued)
	if b.evict != nil && r.host.Layout().Central(r.p) {
		// Scripts may store much more than they were admitted for, and no other partition can evict meanwhile.
		if i := slices.IndexFunc(r.queue.queued, func(q *Request) bool { return q.turn != nil }); i >= 0 {
			at = i
		}
	}
	r.queue.queued = slices.Insert(r.queue.queued, at, b)
	r.queue.count(1, b.Size())
	return !r.queue.working && !r.queue.awaitsRound, nil
}

// count adjusts the queue's counters. It must be called with mu held.
func (q *writeQueue) count(batches, bytes int) {
	q.queuedBatches.Add(int64(batches))
	q.queuedBytes.Add(int64(bytes))
}

// queuedBytes returns the total size of the node's queues.
func (s *Shared) queuedBytes() (sum int64) {
	for _, queued := range s.queues {
		sum += queued.Load()
	}
	return sum
}

// dequeue takes the first n batches. It must be called with mu held.
func (q *writeQueue) dequeue(n int) []*Request {
	list := slices.Clone(q.queued[:n])
	q.queued = slices.Delete(q.queued, 0, n)
	q.count(-n, -sizeOf(list))
	return list
}

// entryEnd returns how many queued requests form the next plain entry. The first is always included, because next has
// chosen it, even if a client has blocked on its key since. It must be called with mu held.
func (r *Replica) entryEnd() (n int) {
	for size := 0; n == 0 || n < len(r.queue.queued) && size+r.queue.queued[n].Size() <= wire.MaxEntry && r.queue.queued[n].evict == nil && r.queue.queued[n].move == nil && !r.mustSpeculate(r.queue.queued[n]); n++ {
		size += r.queue.queued[n].Size()
	}
	return n
}

// speculationEnd returns how many queued requests share the next run. A long request starts a new run, so that it does
// not delay earlier ones. It must be called with mu held.
func (q *writeQueue) speculationEnd() (n int) {
	if q.queued[0].locksPartition() {
		return 1
	}
	for size := 0; n == 0 || n < len(q.queued) && size < wire.MaxEntry && !q.queued[n].long() && !q.queued[n].needsPlainEntry(); n++ {
		size += q.queued[n].Size()
	}
	return n
}

// mustSpeculate reports whether a request must run on the leader before it is logged.
func (r *Replica) mustSpeculate(b *Request) bool {
	if b.Has(wire.FlagSpeculate | wire.FlagBlocks) {
		return true
	}
	if b.Has(wire.FlagWrites) && len(b.Body) > 0 && r.Clock.lengthensTTLs() && !b.IsReceipt() { // only the leader knows by how much
		return true
	}
	wakesNobody := func(key []byte) bool { return !r.host.Engine.Waited(key) }
	return b.Has(wire.FlagWrites) && r.host.Engine.Waiting() && !b.eachChanged(r.host.Table, wakesNobody)
}

// eachChanged visits the keys that a request may change. It returns false if visit does, or if any key may change.
func (b *Request) eachChanged(table *command.Table, visit func(key []byte) bool) bool {
	var keys [][]byte
	for args := range b.Commands() {
		cmd, err := table.Resolve(args)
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

// pushFront puts batches at the head of the queue. It must be called with mu held.
func (q *writeQueue) pushFront(list []*Request) {
	q.queued = slices.Insert(q.queued, 0, list...)
	q.count(len(list), sizeOf(list))
}

// Room resumes the queue when the log accepts entries again.
func (r *Replica) Room() {
	r.mu.Lock()
	r.state.fire(onLogFreed)
	r.queue.rooms++
	r.mu.Unlock()
	r.advanceLater()
}

// advanceAndFlush calls advance, and starts a round of group commit if one is due.
func (r *Replica) advanceAndFlush() {
	r.advance()
	r.shared.rounds.Start()
}

// advanceLater calls advanceAndFlush on another goroutine, for a caller that must not wait.
func (r *Replica) advanceLater() { r.host.Go(r.advanceAndFlush) }

// failOverdue fails the requests that have waited until their deadline for an unwritable log, or for a prepared
// transaction whose home is down. Requests that hold locks do not wait for such a home, because they would stall
// healthy partitions too.
func (r *Replica) failOverdue(now int64) {
	abandoned := r.host.Abandoned()
	over := func(b *Request) bool { return b.Deadline != 0 && (b.Deadline <= now || abandoned) }
	down, readOnly := r.homeIsDown(now), r.ReadOnly()
	late := r.queue.drain(func(b *Request) bool {
		return down && b.holdsLocks() || (r.state.get().log == logFull || down || readOnly) && over(b)
	})
	why := host.ErrLogFull
	if down {
		why = host.ErrNotLogged
	}
	if down || readOnly {
		r.mu.Lock()
		late = append(late, extractRequests(&r.queue.waitingReads, over)...)
		r.mu.Unlock()
	}
	completeAll(late, why)
}

// drain removes the matching requests from the queue and returns them. match is called with mu held.
func (q *writeQueue) drain(match func(*Request) bool) []*Request {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := extractRequests(&q.queued, match)
	q.count(-len(list), -sizeOf(list))
	return list
}

// Queued implements host.RoundMember.
func (r *Replica) Queued() int { return int(r.queue.queuedBatches.Load()) }

// Drain returns when a partition that this node leads has finished the writes that were queued before
// the call. It logs an empty batch behind them.
func (r *Replica) Drain(ctx context.Context) error {
	done := make(chan error, 1)
	r.push(&Request{Batch: wire.Batch{Flags: wire.FlagWrites}, Deadline: r.host.Deadline(), Done: func(err error) { done <- err }}, false)
	return host.Await(ctx, done)
}
