package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A transaction that is prepared when the disks fill cannot log its finish entry. It keeps the partition locked
// against writes, but the leader lets reads pass:
//
//   - If it has committed, the leader applies its effects and removes them from its copy of the prepare entry. No
//     write lies between a prepare and its finish, so all replicas still reach the same state, also from a snapshot.
//   - If it has aborted, the leader rolls it back. The entry stays intact, because a home reports an old commit as an
//     abort to a leader that has been replaced.
//   - If it is undecided, the leader rolls it back too. The decide entry may commit at any time, so a read is valid
//     only if the home confirms afterwards that the transaction is still undecided.

// txView is the state that reads may see while a transaction is prepared.
type txView uint8

const (
	viewNone    txView = iota // reads wait for the finish entry
	viewBefore                // the state before the transaction; reads need confirmUndecided
	viewOutcome               // the state that the finish entry will leave
)

// setView also invalidates the reads that are using the previous view.
func (r *Replica) setView(x *preparedTx, view txView) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x.view != viewNone {
		r.gate.Add(2)
	}
	x.view = view
}

// preparedWith returns the prepared transaction if it has the given view and nothing else shuts the gate.
// It must be called with mu held.
func (r *Replica) preparedWith(view txView) *preparedTx {
	if x := r.prepared.Load(); x != nil && x.view == view && r.state.get().hidden == undecided {
		return x
	}
	return nil
}

// viewIsOutdated reports whether updateView has work to do.
func (r *Replica) viewIsOutdated(x *preparedTx) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return x.view == viewNone || x.view == viewBefore && x.outcome.Load() != nil
}

// updateView lets reads pass a prepared transaction.
func (r *Replica) updateView(x *preparedTx) {
	if err := r.buildView(x); err != nil {
		r.diverge(err)
		return
	}
	r.admitWaiting()
	r.advanceAndFlush()
}

func (r *Replica) buildView(x *preparedTx) error {
	r.applyMu.Lock()
	defer r.applyMu.Unlock()
	if r.prepared.Load() != x || !r.Leads() || r.host.Closed() || !r.viewIsOutdated(x) {
		return nil
	}
	view, committed := viewBefore, false
	if outcome := x.outcome.Load(); outcome != nil {
		view, committed = viewOutcome, *outcome
	}
	if err := r.applyOutcome(x, committed, nil); err != nil {
		return err
	}
	if committed {
		r.endServed(x, nil)
	}
	r.setView(x, view)
	r.openGate(speculating)
	return nil
}

// confirmUndecided follows batches that have read the state before x. It calls answer if the home has still not
// decided x. Otherwise the batches are retried.
func (r *Replica) confirmUndecided(x *preparedTx, readers []*Request, answer func()) {
	var ended atomic.Bool
	end := func(valid bool) {
		switch {
		case ended.Swap(true):
		case valid:
			answer()
		default:
			completeAll(readers, host.ErrNotLogged)
		}
	}
	late := time.AfterFunc(CoordinatorLost, func() { end(false) })
	r.shared.homes.Ask(x.id, r.p, func(s wire.TxStatus) {
		late.Stop()
		end(s == wire.TxUndecided)
	})
}

// passablePrepared returns the prepared transaction if its view has every write that was acknowledged before
// the call. Otherwise it returns nil.
func (r *Replica) passablePrepared(ctx context.Context) *preparedTx {
	r.mu.Lock()
	decided, x := r.preparedWith(viewOutcome), r.preparedWith(viewBefore)
	r.mu.Unlock()
	if decided != nil && r.host.ConfirmLeader(ctx, r.p) == nil { // a replaced leader may have a wrong outcome
		return decided
	}
	if x == nil {
		return nil
	}
	status := make(chan wire.TxStatus, 1)
	r.shared.homes.Ask(x.id, r.p, func(s wire.TxStatus) { status <- s })
	select {
	case s := <-status:
		if s == wire.TxUndecided {
			return x
		}
	case <-ctx.Done():
	}
	return nil
}
