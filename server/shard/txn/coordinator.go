package txn

import (
	"errors"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/transfer"
)

// coordinator commits a group of transactions that share a home. The participants see one transaction. If anything
// fails, the whole group aborts, and each member is retried. One goroutine uses it at a time.
type coordinator struct {
	manager *Manager
	id      wire.TxID
	run     *replica.Run     // in the home; nil until the home is locked
	group   []*attempt       // the first one has created the coordinator
	held    []*heldPartition // in the order of their locks

	// These describe the member that is running.
	batch     *engine.Batch
	transfers *transfer.Set
	now       int64 // ms; 0 unless it is local

	err          error // a failure that allows a retry
	refusal      error // a permanent failure
	missing      int   // a partition that could not be locked out of order, or -1
	copyDiffered bool  // see confirmReads

	ran      bool // a member has got its locks
	closed   bool // no more members may join
	prepared []int
	written  writtenPartitions
	trips    roundTrips
	calls    int
}

// heldPartition is a partition other than the home that the group has locked.
type heldPartition struct {
	participant
	local  *localParticipant // the participant, if this node leads the partition
	p      int
	ended  bool  // its run has ended, and any changes are prepared
	free   bool  // it had no changes and is unlocked again
	memory int64 // engine.Tx.Memory as last reported

	ahead      []wire.TxCall // calls that were sent with the lock, and whose results are unread
	results    pack.Reader   // of those calls
	prefetched prefetchedKeys
	deletes    deferredDeletes
}

// commit takes the first member through all stages. The stages between locking the home and the decision are in hold.
func (co *coordinator) commit() error {
	x, err := co.group[0], host.ErrNotLogged
	if co.lockDeclared(func(p int) bool { return p < x.home }) {
		x.HoldsLocks = len(co.held) > 0
		err = x.await()
	}
	co.batch = x.Batch
	return co.finish(err)
}

// hold runs the members while the home is locked, prepares the participants, and decides.
func (co *coordinator) hold(run *replica.Run) {
	co.run = run
	co.gatherPlanned()
	for i := 0; i < len(co.group) || co.extendLocal(); i++ {
		run.Execute(&co.group[i].Turn)
	}
	switch co.batch = co.group[0].Batch; {
	case !co.ran || run.Aborted():
	case !co.prepare():
		run.Abort()
	case len(co.prepared) > 0: // otherwise an ordinary entry is enough
		run.Decide(co.id, co.prepared)
	}
}

// runMember locks a member's partitions and runs its body. It returns false if the group must abort.
func (co *coordinator) runMember(x *attempt) bool {
	t := x.Batch
	if co.batch, co.transfers = t, x.transfers; co.run.Aborted() || !co.lockMember(x) {
		return false
	}
	changedLibraries := !t.Broken && t.Attempt.Speculate(func() (discarded bool) {
		co.run.Speculate(t)
		return t.TooLong > 0 || co.failed() || x.transfers.Pending()
	})
	co.closed = co.closed || changedLibraries // the failure of a later member would repeat those changes
	x.holdMessages()
	switch {
	case t.Err != nil:
		return false
	case t.Broken && x != co.group[0]: // it has changed nothing, so the group continues
		co.batch = co.group[0].Batch
		return true
	case x.transfers.Pending() || t.Attempt.Unwound():
		if !co.failed() {
			co.err = host.ErrNotLogged
		}
		return false
	case x.transfers.Aborted() != "" && !co.failed():
		co.refusal = x.transfers.Aborted()
		return false
	}
	return !t.Cut && t.TooLong == 0 && co.sendDeferred()
}

// prepare asks the participants to log their effects. It returns false if the group must abort.
func (co *coordinator) prepare() bool {
	if co.failed() || !co.checkHomeTime() {
		return false
	}
	if slices.ContainsFunc(co.held, func(h *heldPartition) bool { return len(h.ahead) > 0 }) {
		co.err = host.ErrNotLogged // a call was refused here after its partition had run it
		return false
	}
	open := slices.DeleteFunc(slices.Clone(co.held), func(h *heldPartition) bool { return h.ended })
	dependent := co.dependsOnUncommitted()
	for i, r := range co.exchange(open, func(h *heldPartition) request {
		calls := h.prefetched.takeReads()
		if dependent || co.mustStayLocked(h.p) {
			calls = append(calls, stayLockedCall)
		}
		return request{op: wire.TxPrepare, calls: calls}
	}) {
		results := r.results()
		if !co.check(r) || !co.confirmReads(open[i], &results) {
			return false
		}
		open[i].free = !r.prepared()
	}
	for _, h := range co.held {
		if !h.free {
			co.prepared = append(co.prepared, h.p)
		}
	}
	return true
}

// finish passes the result of the home's entry to the participants, and returns the error for the caller.
func (co *coordinator) finish(err error) error {
	co.manager.demand.CountLinks(co.partitions(), len(co.group))
	if err == nil || errors.Is(err, host.ErrNotLogged) || co.failed() || len(co.prepared) == 0 { // otherwise they ask
		co.release(err == nil)
	}
	switch {
	case co.grouped() && co.failed():
		co.batch.Cut = false
		return host.ErrNotLogged
	case co.refusal != nil:
		co.batch.Err = co.refusal
		return nil
	case co.err != nil:
		co.batch.Cut = false // it may be retried
		return co.err
	case co.batch.Broken:
		return nil
	}
	return err
}

// release unlocks the participants once the outcome is certain.
func (co *coordinator) release(committed bool) {
	co.manager.Outcomes.end(co.id)
	for _, h := range co.held {
		if !h.free {
			h.finish(committed && slices.Contains(co.prepared, h.p))
		}
	}
}

// exchange sends a request to each partition, and waits for all responses. Late responses are empty.
func (co *coordinator) exchange(list []*heldPartition, request func(*heldPartition) request) (responses []response) {
	if len(list) > 0 && !co.yield(func() {
		pending := make([]<-chan []byte, len(list))
		for i, h := range list {
			pending[i] = h.send(request(h))
		}
		responses = awaitResponses(co.manager.host.Timeout(), pending...)
	}) {
		return make([]response, len(list))
	}
	return responses
}

// yield calls wait without the home's apply lock. If the home's run is lost, it fails the group and returns false.
func (co *coordinator) yield(wait func()) bool {
	if co.run == nil {
		wait()
	} else if !co.run.Yield(wait) {
		co.err, co.batch.Cut = host.ErrNotLogged, true
		return false
	}
	return true
}

// check records the failure that a response reports, and returns whether the group can continue.
func (co *coordinator) check(r response) bool {
	switch r.status() {
	case wire.TxDone:
	case wire.TxBroken:
		co.batch.Broken, co.batch.Lost = true, len(r) > 1
	case wire.TxBusy:
		co.err = protocol.ErrBusy
	case wire.TxRefused:
		co.refusal = protocol.Error(r[1:])
	default:
		co.err = host.ErrNotLogged
	}
	return !co.failed()
}

func (co *coordinator) failed() bool { return co.err != nil || co.refusal != nil || co.batch.Broken }

func (co *coordinator) grouped() bool { return len(co.group) > 1 }

// heldAs returns the state of a locked partition other than the home, or nil.
func (co *coordinator) heldAs(p int) *heldPartition {
	if i := slices.IndexFunc(co.held, func(h *heldPartition) bool { return h.p == p }); i >= 0 {
		return co.held[i]
	}
	return nil
}

// partitions returns the home and the other locked partitions.
func (co *coordinator) partitions() []int {
	list := append(make([]int, 0, 1+len(co.held)), co.id.Home)
	for _, h := range co.held {
		list = append(list, h.p)
	}
	return list
}
