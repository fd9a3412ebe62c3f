package replica

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// txLedger is a partition's state of cross-partition transactions.
type txLedger struct {
	// prepared is the transaction that is prepared here and not finished, or nil. It is part of the replicated
	// state, and changes with applyMu held.
	prepared atomic.Pointer[preparedTx]

	unprepared atomic.Bool // a transaction runs here that may wait for other partitions

	txMu      sync.Mutex
	committed map[int]wire.TxID // guarded by txMu; replicated; the last transaction that this home committed with each partition
}

// preparedTx is a transaction that is prepared here. Its effects are applied when it commits.
type preparedTx struct {
	id    wire.TxID
	entry []byte // guarded by applyMu; the prepare entry
	keys  KeySet // sorted; the keys that its effects may change

	served    []*Request   // guarded by applyMu; this leader's blocking calls that it has served
	since     int64        // ms; when this node learned of it
	asked     int64        // ms; when its home was last asked; used only by Tick
	heard     atomic.Int64 // ms; when its home was last known to have a majority
	finishing atomic.Bool

	outcome atomic.Pointer[bool] // whether it has committed; nil until its home has reported that
	view    txView               // guarded by the replica's mu; see readonly_prepared.go
}

// keepPrepared records a prepared transaction. If this node proposed the entry as pr, the blocking calls
// that the transaction has served move from pr to the record, where they wait for the outcome.
func (r *Replica) keepPrepared(e *wire.Entry, pr *proposal) {
	id, _, d := e.Tx()
	x := &preparedTx{id: id, entry: host.Retain(e.Raw), keys: r.keysAfterAnswers(d), since: clock.Steady()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if pr != nil {
		x.served = extractRequests(&pr.requests, func(b *Request) bool { return b.turn == nil })
	}
	r.ledger.prepared.Store(x)
	if r.state.fire(onPrepared); r.Leads() {
		r.shutGate(undecided)
	}
}

// keysAfterAnswers returns the keys changed by an entry's effects. d is at the answers that precede them.
func (r *Replica) keysAfterAnswers(d pack.Reader) (keys KeySet) {
	keys.addLoggedEffects(r.host.Table, d)
	slices.Sort(keys.hashes)
	keys.hashes = slices.Compact(keys.hashes)
	return keys
}

// finishes returns the prepared transaction that an entry finishes, or nil if there is none.
func (r *Replica) finishes(e *wire.Entry) (x *preparedTx, committed bool) {
	if e.Kind != wire.KindFinish {
		return nil, false
	}
	d := pack.Reader{Rest: e.Body}
	id, committed := wire.ReadTxID(&d), d.Byte() != 0
	if x = r.ledger.prepared.Load(); x == nil || x.id != id {
		return nil, false
	}
	return x, committed
}

// finish applies or discards the effects of a prepared transaction. It must be called with applyMu held.
func (r *Replica) finish(x *preparedTx, committed bool) error {
	if err := r.applyOutcome(x, committed); err != nil {
		return err
	}
	r.ledger.prepared.Store(nil)
	r.transition(onFinished)
	var err error
	if !committed {
		err = host.ErrNotLogged // the served calls block again, at the current leader
	}
	r.endServed(x, err)
	return nil
}

// applyOutcome is the part of finish that changes the keyspace. It leaves no speculation.
func (r *Replica) applyOutcome(x *preparedTx, committed bool) error {
	r.setView(x, viewNone)
	if s := r.speculated.Load(); s != nil && (!committed || s.readOnly) {
		if err := r.rollBackTo(s); err != nil {
			return err
		}
	}
	if !committed {
		return nil
	}
	was := wire.MustReadEntry(x.entry)
	d := was.Answers()
	r.History.recordTx(x.keys)
	if ahead := r.speculated.Load(); ahead != nil {
		r.exec.remember(&was, &d)
		r.Marks.MarkEffects(r.exec.db, &was, d)
		if r.Leads() { // otherwise the new leader publishes them
			r.releaseEvents(allRuns)
		} else {
			r.releaseEvents(len(ahead.committed))
		}
		r.dropSpeculation(ahead)
	} else {
		r.exec.begin(&was)
		r.exec.remember(&was, &d)
		r.redo(&was, &d)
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
	if r.ledger.prepared.Load() != x || x.finishing.Swap(true) {
		return
	}
	r.mu.Lock()
	if !r.Leads() || r.state.get().log == logFull {
		r.mu.Unlock()
		x.finishing.Store(false)
		return
	}
	pr := r.track(nil)
	r.mu.Unlock()
	e := r.head(wire.KindFinish, pr.proposalID)
	pr.entry = pack.AppendFlag(x.id.Append(e.AppendHead(nil)), committed)
	r.propose(pr, func(error) { x.finishing.Store(false) }) // its home is asked again
}

// leaveUndecided releases the calls that wait for a transaction whose outcome another leader will learn.
func (r *Replica) leaveUndecided() {
	if r.ledger.prepared.Load() == nil {
		return
	}
	r.host.Go(func() {
		r.applyMu.Lock()
		defer r.applyMu.Unlock()
		if x := r.ledger.prepared.Load(); x != nil && !r.Leads() {
			r.endServed(x, cluster.ErrUnknown)
		}
	})
	r.openGate(undecided)
}

// forgetTx clears the replicated state of transactions. It must be called with applyMu held.
func (r *Replica) forgetTx() {
	if x := r.ledger.prepared.Swap(nil); x != nil {
		r.endServed(x, cluster.ErrUnknown)
	}
	r.ledger.txMu.Lock()
	defer r.ledger.txMu.Unlock()
	r.ledger.committed = nil
}
