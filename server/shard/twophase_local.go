package shard

import (
	"slices"
	"sync"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A participant on the coordinator's node needs no message per call. While it waits, the coordinator
// enters its run and executes the call on its own goroutine. The partition's applyMu is held only during
// the call, so reads, rollbacks and leader changes behave as they do with a remote coordinator.

// callsPerPause is the number of calls after which the home admits waiting reads of unchanged keys.
const callsPerPause = 128

// idleRun gives the coordinator access to the run of a waiting participant.
type idleRun struct {
	mu sync.Mutex // taken before the partition's applyMu
	tx *engine.Tx // guarded by mu; nil unless the participant is waiting for a message
}

func (r *idleRun) set(tx *engine.Tx) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tx = tx
}

// leadsAll reports whether this node leads all the given partitions, and may run them in-process.
func (l *Log) leadsAll(list []int) bool {
	return !slices.ContainsFunc(list, func(p int) bool { return !l.leaders.Leads(p) }) && l.host.Supports(meta.FeatureRelease6)
}

// enter takes over the run of a local participant until leave. If the run has ended or was rolled back,
// it fails the transaction and returns false.
func (co *coordinator) enter(x *participant) bool {
	if x.idle.mu.Lock(); x.idle.tx != nil {
		pr := x.turn.open
		if pr.part.applyMu.Lock(); pr.speculation.savepoint != nil {
			x.turn.advanceTime(pr.part.shareTime(co.now))
			return true
		}
		pr.part.applyMu.Unlock()
	}
	x.idle.mu.Unlock()
	co.err = host.ErrNotLogged
	return false
}

func (x *participant) leave() {
	x.turn.open.part.applyMu.Unlock()
	x.idle.mu.Unlock()
}

// advanceTime moves the time of an open run forward to now. It must be called with applyMu held.
func (x *exclusiveRun) advanceTime(now int64) {
	if now > x.entry.Now {
		x.entry.Now, x.batch.Now = now, now
		x.open.part.latestRunTime.Store(now)
	}
}

// inProcess calls run within the run of a local participant, and reports whether the transaction can
// continue. Other clients keep reading the partition unless writes is set.
func (co *coordinator) inProcess(h *heldPartition, writes bool, run func(*engine.Tx)) bool {
	x := h.local
	if !co.enter(x) {
		return false
	}
	defer x.leave()
	if !writes {
		run(x.idle.tx)
		return true
	}
	pr := x.turn.open
	pr.part.resume(pr.speculation)
	run(x.idle.tx)
	pr.part.pause(pr.speculation)
	co.setUsage(h, x.idle.tx.Memory())
	h.waiters = x.idle.tx.HasWaiters()
	return !co.failed()
}

// localFor returns partition p, locked and ready for a call, if the call can run in-process. Otherwise it
// returns nil.
func (co *coordinator) localFor(p int) *heldPartition {
	if co.planned != nil || co.failed() {
		return nil
	}
	h := co.heldAs(p)
	if h == nil && co.log.leaders.Leads(p) && co.reach(p, nil) {
		h = co.heldAs(p)
	}
	if h == nil || h.local == nil {
		return nil
	}
	if h.deletes.listed = nil; len(h.deletes.calls) > 0 {
		if _, ok := co.send(h, nil); !ok {
			return nil
		}
	}
	return h
}

// runLocal runs a call in a local participant's partition. The handler writes directly to the caller's reply.
func (co *coordinator) runLocal(h *heldPartition, c *engine.Call) {
	db, now, mark := c.DB, c.Now, c.Out.Mark()
	ok := co.inProcess(h, !isPlainRead(c.Cmd), func(tx *engine.Tx) {
		c.DB, c.Now = h.local.batch.DB, h.local.batch.Now
		c.DB.Select(db.Index())
		tx.RunHere(c)
	})
	if c.DB, c.Now = db, now; !ok {
		c.Out.Truncate(mark)
		c.Out.Error(host.ErrDown)
	}
}

// callLocal is call for a local participant.
func (co *coordinator) callLocal(h *heldPartition, x wire.TxCall) (changes int, reply []byte) {
	var d pack.Reader
	if !co.inProcess(h, true, func(tx *engine.Tx) { d.Rest = co.log.runTxCall(tx.RunHere, &h.local.batch, x, nil) }) {
		return 0, wire.ErrorReply(host.ErrDown)
	}
	return int(d.Uvarint()), d.Bytes()
}

// askLocal runs the encoded calls of a message in a local participant.
func (co *coordinator) askLocal(h *heldPartition, body []byte) (wire.TxStatus, pack.Reader) {
	calls := pack.Reader{Rest: body[1:]}
	wire.ReadTxID(&calls)
	calls.Uvarint() // the partition
	var answer []byte
	if co.inProcess(h, true, func(tx *engine.Tx) { answer = h.local.runCalls(tx, &calls) }) && answer == nil {
		co.err = host.ErrNotLogged
	}
	if co.failed() {
		return wire.TxMoved, pack.Reader{}
	}
	return wire.TxDone, pack.Reader{Rest: answer}
}

// pauseHome periodically admits reads in the home, because an in-process transaction never waits for a node.
func (co *coordinator) pauseHome() {
	if co.calls++; co.calls%callsPerPause == 0 && !co.failed() && !co.turn.yield(func() {}) {
		co.lose()
	}
}
