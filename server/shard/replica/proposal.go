package replica

import (
	"errors"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// proposal is an entry that is being built or is in flight.
type proposal struct {
	ends         event // fired when it leaves inflight
	proposalID   uint64
	run          uint64 // number of its run, or 0
	entry        []byte
	requests     []*Request
	effects      bool           // it is a run, so the keyspace already has its changes
	plain        bool           // guarded by the replica's mu; it has ordinary batches or an eviction of the current term
	locks        bool           // it is a run of a cross-partition transaction
	hides        bool           // guarded by the replica's mu; the gate is shut until it is no longer in flight
	readOnly     bool           // it may not change anything
	abandoned    []wire.BatchID // of the batches that read-only mode has detached
	renews       *KeySet        // guarded by the replica's mu; set when it is abandoned
	round        uint64         // 0 if it belongs to no round
	rooms        uint64         // writeQueue.rooms when it was created
	applying     bool           // guarded by the replica's mu; it is being applied
	mustRollBack bool           // its run was aborted
	void         error          // the result for its requests if the entry is ignored; see wire.Entry.IsVoid

	speculation *speculation // of a run, or of an entry that was applied early
	before      *preparedTx  // the undecided transaction that a read-only run ignores, or nil
	early       *KeySet      // the keys of a plain entry, once a run is queued behind it
	unchanged   []*Request   // guarded by the replica's mu; they have seen this run's effects, and changed nothing
}

// track adds a proposal of batches to those in flight. It must be called with mu held.
func (q *writeQueue) track(list []*Request) *proposal {
	pr := &proposal{requests: list, plain: len(list) > 0, rooms: q.rooms}
	q.launch(pr)
	return pr
}

// launch numbers a proposal, and adds it to those in flight. It must be called with mu held.
func (q *writeQueue) launch(pr *proposal) {
	q.lastProposalID++
	pr.proposalID = q.lastProposalID
	q.inflight = append(q.inflight, pr)
}

// pack encodes a proposal of batches.
func (pr *proposal) pack(e wire.Entry) {
	if b := pr.requests[0]; len(pr.requests) == 1 && b.Framed() {
		pr.entry = b.Enclose(e.AppendHead(nil), nil)
		return
	}
	pr.entry = e.AppendHead(bufpool.Get(64 + sizeOf(pr.requests)))
	for _, b := range pr.requests {
		pr.entry = b.Append(pr.entry)
	}
}

// propose passes an entry to Raft. Success is noticed when the entry is applied. failed may be nil.
func (r *Replica) propose(pr *proposal, failed func(error)) {
	r.host.Cluster.Propose(r.p, pr.entry, func(err error) {
		if err == nil {
			return
		}
		if failed != nil {
			failed(err)
		}
		r.fail(pr, err)
	})
}

// proposeUnqueued proposes an entry that bypasses the queue, and returns false if the queue is busy. A tick is
// proposed only if no other entry will advance the time. failed may be nil.
func (r *Replica) proposeUnqueued(kind uint8, body []byte, failed func(error)) bool {
	r.mu.Lock()
	idle := len(r.queue.inflight) == 0 && len(r.queue.queued) == 0 && r.state.get().hidden == 0
	if r.queue.working || !r.takesEntry() || kind == wire.KindTick && !idle {
		r.mu.Unlock()
		return false
	}
	pr, now := r.queue.track(nil), r.Clock.Now() // under mu, because a later entry must not have an earlier time
	r.mu.Unlock()
	e := r.headAt(kind, pr.proposalID, now)
	pr.entry = append(e.AppendHead(nil), body...)
	r.propose(pr, failed)
	return true
}

// proposalOf marks an entry's proposal as being applied and returns it, or nil if this node has none. The proposal
// stays in flight until it is applied, so that no speculation begins meanwhile.
func (r *Replica) proposalOf(e *wire.Entry) *proposal {
	if e.Proposer != r.host.Origin() {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, pr := range r.queue.inflight {
		if pr.proposalID == e.ProposalID {
			pr.applying = true
			return pr
		}
	}
	return nil
}

// applied removes an applied proposal from inflight.
func (q *writeQueue) applied(pr *proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.land(pr)
}

// land removes a proposal from inflight, and reports whether it was there. It must be called with mu held.
func (q *writeQueue) land(pr *proposal) bool {
	i := slices.Index(q.inflight, pr)
	if i < 0 {
		return false
	}
	q.inflight = slices.Delete(q.inflight, i, i+1)
	if q.state.fire(pr.ends); q.working { // the goroutine that works on the queue reads entries without mu
		q.retired = append(q.retired, pr.entry) // until its next step
	} else {
		bufpool.Release(pr.entry)
	}
	return true
}

// fail ends a proposal that was not applied.
func (r *Replica) fail(pr *proposal, err error) {
	var left []*Request
	var mine bool
	if errors.Is(err, cluster.ErrBusy) {
		err = host.ErrNotLogged
		left, mine = r.queue.refused(pr)
	} else if mine = r.queue.untrack(pr); mine {
		left = pr.requests // abandonInFlight can no longer take them
	}
	if !mine { // Apply completes the requests
		return
	}
	r.revealAfter(pr)
	r.shared.rounds.Withdraw(pr.round)
	r.advanceAndFlush()
	if !errors.Is(err, host.ErrNotLogged) && !errors.Is(err, cluster.ErrNotLeader) {
		r.Events.doubt()
	} else if pr.speculation != nil {
		r.host.Go(func() { r.rollBack(pr.speculation, err) }) // Raft's callback must not block
	}
	completeAll(left, err)
	completeAll(pr.unchanged, host.ErrNotLogged)
}

// untrack removes a proposal from inflight. It returns false if it is being applied or has already ended.
func (q *writeQueue) untrack(pr *proposal) (was bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.remove(pr)
}

// remove is untrack with mu held.
func (q *writeQueue) remove(pr *proposal) (was bool) {
	if pr.applying || !q.land(pr) {
		return false
	}
	if pr.speculation != nil {
		pr.speculation.failed = true
	}
	return true
}

// refused removes a proposal that the log has refused, and requeues its requests. It returns them instead if they have
// already run or the leadership has ended.
func (q *writeQueue) refused(pr *proposal) (left []*Request, was bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.remove(pr) {
		return nil, false
	}
	if q.rooms == pr.rooms { // otherwise the log has taken entries again
		q.state.fire(onLogRefused)
	}
	if pr.effects || !q.state.leads() {
		return pr.requests, true
	}
	q.pushFront(pr.requests)
	return nil, true
}

// requeue takes back a proposal that was not given to the log.
func (q *writeQueue) requeue(pr *proposal) {
	q.mu.Lock()
	q.remove(pr)
	leads := q.state.leads()
	if leads {
		q.pushFront(pr.requests)
	}
	q.mu.Unlock()
	if !leads {
		completeAll(pr.requests, host.ErrNotLogged)
	}
}

// head returns the header of a new entry.
func (r *Replica) head(kind uint8, id uint64) wire.Entry {
	return r.headAt(kind, id, r.Clock.Now())
}

func (r *Replica) headAt(kind uint8, id uint64, now int64) wire.Entry {
	s, version := r.host.Settings(), r.host.EntryVersion()
	if version > 1 && r.machine.EntryVersion() <= 1 {
		now = max(now, r.Clock.latestTime()+1) // keys that expired under version 1 must not reappear
	}
	return wire.Entry{
		Version: version, Kind: kind, Proposer: r.host.Origin(), ProposalID: id,
		Epoch: r.host.Epoch(r.p),
		Now:   now, Seed: r.host.NewSeed(),
		Limits: wire.Limits{MaxString: uint64(s.MaxString), SparseHLL: uint64(s.SparseHLL)},
	}
}
