package shard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// This file holds a partition's state of two-phase commit, and applies the entries that change it.

// txState is a partition's state of cross-partition transactions.
type txState struct {
	// prepared is the transaction that is prepared here and not finished, or nil. It is part of the replicated
	// state, and changes with applyMu held.
	prepared atomic.Pointer[preparedTx]

	unprepared atomic.Bool // a transaction runs here that may wait for other partitions

	history       txHistory
	leaderVersion atomic.Uint64 // of the remote leader's history, as last reported

	txMu      sync.Mutex
	committed map[int]wire.TxID // guarded by txMu; replicated; the last transaction that this home committed with each partition

}

// preparedTx is a transaction that is prepared here. Its effects are applied when it commits.
type preparedTx struct {
	id    wire.TxID
	entry []byte // guarded by applyMu; the prepare entry
	keys  keySet // sorted; the keys that its effects may change

	served    []*batch     // guarded by applyMu; this leader's blocking calls that it has served
	since     int64        // ms; when this node learned of it
	asked     int64        // ms; when its home was last asked; used only by tick
	heard     atomic.Int64 // ms; when its home was last known to have a majority
	finishing atomic.Bool

	outcome atomic.Pointer[bool] // whether it has committed; nil until its home has reported that
	view    txView               // guarded by the partition's mu; see readonly_prepared.go
}

// termOf reads the start of a prepare or decide entry's body: the transaction, and the term in which it
// locked the partition.
func termOf(e *wire.Entry, d *pack.Reader) (id wire.TxID, term uint64) {
	id = wire.ReadTxID(d)
	if term = id.Term; e.Kind == wire.KindPrepare {
		term = d.Uvarint()
	}
	return id, term
}

// answersOf returns a reader at the answers of an entry that has effects.
func answersOf(e *wire.Entry) pack.Reader {
	d := pack.Reader{Rest: e.Body}
	if e.Kind != wire.KindEffects {
		termOf(e, &d)
	}
	if e.Kind == wire.KindDecide {
		for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
			d.Uvarint()
		}
	}
	return d
}

// isVoid reports whether an entry must be ignored, because its transaction locked the partition in another
// term than the one in which the entry was logged.
func isVoid(e *wire.Entry) bool {
	if e.Kind != wire.KindPrepare && e.Kind != wire.KindDecide {
		return false
	}
	d := pack.Reader{Rest: e.Body}
	_, term := termOf(e, &d)
	return term != e.Term
}

// keepPrepared records a prepared transaction. If this node proposed the entry as pr, the blocking calls
// that the transaction has served move from pr to the record, where they wait for the outcome.
func (pt *partition) keepPrepared(e *wire.Entry, pr *proposal) {
	d := pack.Reader{Rest: e.Body}
	id, _ := termOf(e, &d)
	x := &preparedTx{id: id, entry: host.Retain(e.Raw), keys: pt.keysAfterAnswers(d), since: clock.Steady()}
	if pr != nil {
		x.served = slices.DeleteFunc(slices.Clone(pr.batches), func(b *batch) bool { return b.exclusive != nil })
		pr.batches = slices.DeleteFunc(pr.batches, func(b *batch) bool { return b.exclusive == nil })
	}
	pt.prepared.Store(x)
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if pt.state.fire(onPrepared); pt.Leads() {
		pt.shutGate(undecided)
	}
}

// noteDecided records the transaction that a decide entry commits, because the prepared partitions may ask
// for its outcome.
func (pt *partition) noteDecided(e *wire.Entry, d *pack.Reader) {
	id, _ := termOf(e, d)
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	if pt.committed == nil {
		pt.committed = map[int]wire.TxID{}
	}
	for range d.Uvarint() {
		if p := int(d.Uvarint()); !d.Bad && p < pt.log.host.Layout().Count() {
			pt.committed[p] = id
		}
	}
	pt.recordTx(pt.keysAfterAnswers(*d))
}

// keysAfterAnswers returns the keys changed by an entry's effects. d is at the answers that precede them.
func (pt *partition) keysAfterAnswers(d pack.Reader) (keys keySet) {
	keys.addLoggedEffects(pt.log.host.Table, d)
	slices.Sort(keys.hashes)
	keys.hashes = slices.Compact(keys.hashes)
	return keys
}

// finishes returns the prepared transaction that an entry finishes, or nil if there is none.
func (pt *partition) finishes(e *wire.Entry) (x *preparedTx, committed bool) {
	if e.Kind != wire.KindFinish {
		return nil, false
	}
	d := pack.Reader{Rest: e.Body}
	id, committed := wire.ReadTxID(&d), d.Byte() != 0
	if x = pt.prepared.Load(); x == nil || x.id != id {
		return nil, false
	}
	return x, committed
}

// finish applies or discards the effects of a prepared transaction. It must be called with applyMu held.
func (pt *partition) finish(x *preparedTx, committed bool) error {
	if err := pt.applyOutcome(x, committed); err != nil {
		return err
	}
	pt.prepared.Store(nil)
	pt.transition(onFinished)
	var err error
	if !committed {
		err = host.ErrNotLogged // the served calls block again, at the current leader
	}
	pt.endServed(x, err)
	return nil
}

// applyOutcome is the part of finish that changes the keyspace. It leaves no speculation.
func (pt *partition) applyOutcome(x *preparedTx, committed bool) error {
	pt.setView(x, viewNone)
	if s := pt.speculated.Load(); s != nil && (!committed || s.readOnly) {
		if err := pt.rollBackTo(s); err != nil {
			return err
		}
	}
	if !committed {
		return nil
	}
	was := pt.ownEntry(x.entry)
	d := pack.Reader{Rest: was.Body}
	termOf(&was, &d)
	pt.recordTx(x.keys)
	if ahead := pt.speculated.Load(); ahead != nil {
		pt.remember(&was, &d)
		pt.markEffects(&was, d)
		if pt.Leads() { // otherwise the new leader publishes them
			pt.releaseEvents(allRuns)
		} else {
			pt.releaseEvents(len(ahead.committed))
		}
		pt.dropSpeculation(ahead)
	} else {
		pt.begin(&was)
		pt.remember(&was, &d)
		pt.redo(&was, &d)
	}
	return nil
}

// endServed answers the blocking calls that a transaction has served here. Called with applyMu held.
func (pt *partition) endServed(x *preparedTx, err error) {
	served := x.served
	if x.served = nil; len(served) == 0 {
		return
	}
	pt.log.host.Go(func() { // asynchronously, because they may start work in this partition
		for _, b := range served {
			b.done(b, err)
		}
	})
}

// proposeFinish logs the outcome of a prepared transaction.
func (pt *partition) proposeFinish(x *preparedTx, committed bool) {
	x.outcome.CompareAndSwap(nil, &committed)
	if pt.prepared.Load() != x || x.finishing.Swap(true) {
		return
	}
	pt.mu.Lock()
	if !pt.Leads() || pt.state.get().log == logFull {
		pt.mu.Unlock()
		x.finishing.Store(false)
		return
	}
	pr := pt.track(nil)
	pt.mu.Unlock()
	e := pt.head(wire.KindFinish, pr.proposalID)
	pr.entry = pack.AppendFlag(x.id.Append(e.AppendHead(nil)), committed)
	pt.propose(pr, func(error) { x.finishing.Store(false) }) // its home is asked again
}

// leaveUndecided releases the calls that wait here for a transaction whose outcome another leader will
// learn.
func (pt *partition) leaveUndecided() {
	if pt.prepared.Load() == nil {
		return
	}
	pt.log.host.Go(func() {
		pt.applyMu.Lock()
		defer pt.applyMu.Unlock()
		if x := pt.prepared.Load(); x != nil && !pt.Leads() {
			pt.endServed(x, cluster.ErrUnknown)
		}
	})
	pt.openGate(undecided)
}

// hasTx reports whether the partition has any replicated state of cross-partition transactions.
func (pt *partition) hasTx() bool {
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	return len(pt.committed) > 0 || pt.prepared.Load() != nil
}

// appendTx encodes that state. It appends nothing if there is none.
//
//	count, (partition, transaction)* | (length, prepare entry), empty if none is prepared
func (pt *partition) appendTx(b []byte) []byte {
	if !pt.hasTx() {
		return b
	}
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	list := make([]int, 0, len(pt.committed))
	for p := range pt.committed { // order: sorted below
		list = append(list, p)
	}
	slices.Sort(list)
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, p := range list {
		b = pt.committed[p].Append(binary.AppendUvarint(b, uint64(p)))
	}
	if x := pt.prepared.Load(); x != nil {
		return pack.AppendBytes(b, x.entry)
	}
	return pack.AppendBytes(b, []byte(nil))
}

// readTx decodes what appendTx has encoded.
func (pt *partition) readTx(d *pack.Reader) error {
	committed := map[int]wire.TxID{}
	for range d.Uvarint() {
		p := int(d.Uvarint())
		if committed[p] = wire.ReadTxID(d); d.Bad {
			return wire.ErrMalformed
		}
	}
	if raw := d.Bytes(); len(raw) > 0 {
		e, err := wire.ReadEntry(slices.Clone(raw))
		if err != nil && !errors.Is(err, wire.ErrMalformed) {
			return fmt.Errorf("%w: %w", wire.ErrMalformed, err)
		}
		if err != nil || e.Kind != wire.KindPrepare {
			return wire.ErrMalformed
		}
		pt.keepPrepared(&e, nil)
	}
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	pt.committed = committed
	return nil
}

// forgetTx clears the replicated state of transactions. It must be called with applyMu held.
func (pt *partition) forgetTx() {
	if x := pt.prepared.Swap(nil); x != nil {
		pt.endServed(x, cluster.ErrUnknown)
	}
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	pt.committed = nil
}
