package replica

import (
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// preparedTx is a transaction that is prepared here. The state machine holds its effects.
type preparedTx struct {
	id   wire.TxID
	raw  []byte // its prepare entry
	keys KeySet // sorted; the keys that its effects may change

	served    []*Request   // guarded by applyMu; this leader's blocking calls that it has served
	since     int64        // ms; when this node learned of it
	asked     int64        // ms; when its home was last asked; used only by Tick
	heard     atomic.Int64 // ms; when its home was last known to have a majority
	finishing atomic.Bool

	outcome atomic.Pointer[bool] // whether it has committed; nil until its home has reported that
	view    txView               // guarded by the replica's mu; see readonly_prepared.go
}

// keepPrepared records the machine's prepared transaction. If this node proposed the entry as pr, the blocking calls
// that the transaction has served move from pr to the record, where they wait for the outcome.
func (r *Replica) keepPrepared(pr *proposal) {
	e := wire.MustReadEntry(r.machine.Prepared())
	id, _, _ := e.Tx()
	x := &preparedTx{id: id, raw: e.Raw, keys: changedKeys(r.host.Table, &e), since: clock.Steady()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if pr != nil {
		x.served = extractRequests(&pr.requests, func(b *Request) bool { return b.turn == nil })
	}
	r.prepared.Store(x)
	if r.state.fire(onPrepared); r.Leads() {
		r.shutGate(undecided)
	}
}

// finishedBy returns x if e is its finish entry, and otherwise nil. x may be nil.
func (x *preparedTx) finishedBy(e *wire.Entry) (_ *preparedTx, committed bool) {
	if x != nil && e.Kind == wire.KindFinish {
		if id, _, d := e.Tx(); id == x.id {
			return x, d.Byte() == wire.OutcomeCommitted
		}
	}
	return nil, false
}

// finish applies or discards the effects of a prepared transaction. It must be called with applyMu held.
func (r *Replica) finish(x *preparedTx, committed bool, e *wire.Entry) error {
	if err := r.applyOutcome(x, committed, e); err != nil {
		return err
	}
	r.prepared.Store(nil)
	r.transition(onFinished)
	var err error
	if !committed {
		err = host.ErrNotLogged // the served calls block again, at the current leader
	}
	r.endServed(x, err)
	return nil
}

// applyOutcome is the part of finish that changes the state machine. It leaves no speculation. finish is nil if the
// outcome is known but cannot be logged.
func (r *Replica) applyOutcome(x *preparedTx, committed bool, finish *wire.Entry) error {
	r.setView(x, viewNone)
	ahead := r.speculated.Load()
	if ahead != nil && (!committed || ahead.readOnly) {
		if err := r.rollBackTo(ahead); err != nil {
			return err
		}
		ahead = nil
	}
	if committed {
		r.History.recordTx(x.keys)
		r.redoing.Add(1)
		defer r.redoing.Add(1)
	}
	if finish != nil {
		r.machine.Apply(finish, nil)
	} else if committed {
		r.machine.CommitPrepared()
	}
	if ahead != nil {
		if r.Leads() { // otherwise the new leader publishes them
			r.Events.release(allRuns)
		} else {
			r.Events.release(len(ahead.committed))
		}
		r.dropSpeculation(ahead)
	}
	return nil
}

// endServed answers the blocking calls that a transaction has served here. It must be called with applyMu held.
func (r *Replica) endServed(x *preparedTx, err error) {
	if served := x.served; len(served) > 0 {
		x.served = nil
		r.host.Go(func() { completeAll(served, err) }) // asynchronously, because they may start work in this partition
	}
}

// proposeFinish logs the outcome of a prepared transaction.
func (r *Replica) proposeFinish(x *preparedTx, committed bool) {
	x.outcome.CompareAndSwap(nil, &committed)

	if committed {
		r.logOutcome(x, wire.OutcomeCommitted)
	} else {
		r.logOutcome(x, wire.OutcomeAborted)
	}
}

func (r *Replica) logOutcome(x *preparedTx, outcome byte) {
	if r.prepared.Load() != x || x.finishing.Swap(true) {
		return
	}
	r.mu.Lock()
	if !r.Leads() || r.state.get().log == logFull {
		r.mu.Unlock()
		x.finishing.Store(false)
		return
	}
	pr := r.queue.track(nil)
	r.mu.Unlock()
	e := r.head(wire.KindFinish, pr.proposalID)
	pr.entry = append(x.id.Append(e.AppendHead(nil)), outcome)
	r.propose(pr, func(error) { x.finishing.Store(false) }) // its home is asked again
}

// leaveUndecided releases the calls that wait for a transaction whose outcome another leader will learn.
func (r *Replica) leaveUndecided() {
	if r.prepared.Load() == nil {
		return
	}
	r.host.Go(func() {
		r.applyMu.Lock()
		defer r.applyMu.Unlock()
		if x := r.prepared.Load(); x != nil && !r.Leads() {
			r.endServed(x, cluster.ErrUnknown)
		}
	})
	r.openGate(undecided)
}
