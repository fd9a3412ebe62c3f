package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// In-process transactions are grouped without a plan, because their calls take no round trips. When one
// has run, its coordinator takes the next from the home's queue and runs it under the locks that it
// already holds. The group then commits or aborts like those of twophase_group.go.

// These limits bound the time for which a group holds its locks, and the work that an abort wastes.
const (
	maxLocalGroup      = 256     // transactions
	maxLocalGroupBytes = 1 << 20 // of effects and undo records
)

// localGroup is a coordinator's state for in-process transactions.
type localGroup struct {
	local  bool  // this node led all declared partitions when the attempt began
	ran    bool  // the first transaction has run
	closed bool  // no more transactions may join
	now    int64 // ms; the time of the current transaction, or 0 if it is not local
	calls  int
}

// commonHome returns the lowest partition of the node that leads all of list, if there is such a node.
func (l *Log) commonHome(list []int) (home int, ok bool) {
	node := l.leaders.Leader(list[0])
	if node == "" || !l.host.Supports(meta.FeatureRelease6) || slices.ContainsFunc(list[1:], func(p int) bool { return l.leaders.Leader(p) != node }) {
		return 0, false
	}
	for home < list[0] && (l.leaders.Leader(home) != node || !l.host.SameReplicas(list[0], home)) {
		home++
	}
	return home, true
}

// groupsLocally reports whether a batch is an in-process transaction that may share its fate with others.
func (b *batch) groupsLocally() bool {
	x := b.exclusive
	if x == nil || x.coordinator == nil || x.single || x.batch.Attempt.Retried() || b.Has(wire.FlagNoMemory) {
		return false
	}
	t := x.batch
	return x.coordinator.local && !t.Wide && !b.slow()
}

// extendGroup moves the next transaction from the queue to the group that pr runs, and reports whether
// there was one. effects is the size of the group's effects in the home.
func (co *coordinator) extendGroup(pr *proposal, effects int) bool {
	pt, first := pr.part, pr.batches[0]
	if !co.ran || co.closed || co.failed() || pt.mustRollBack || pr.readOnly || len(pr.batches) == maxLocalGroup || !first.groupsLocally() {
		return false
	}
	if !co.serveWaiters() {
		return false
	}
	room := int64(maxLocalGroupBytes - effects)
	for _, h := range co.held {
		room, h.deletes.listed = room-h.memory, nil                           // a listed key may have expired for the next transaction
		if co.turn.batch.Needs == 0 && !co.log.host.SameReplicas(pt.p, h.p) { // it was locked without checking its memory
			room = min(room, 0)
		}
	}
	room = min(room, maxTogetherBytes)
	pt.mu.Lock()
	defer pt.mu.Unlock()
	i := slices.IndexFunc(pt.queued, func(b *batch) bool {
		return b.groupsLocally() && len(b.exclusive.coordinator.held) == 0 && b.exclusive.batch.Needs <= room
	})
	if i < 0 {
		return false
	}
	b := pt.queued[i]
	pt.queued = slices.Delete(pt.queued, i, i+1)
	pt.count(-1, -b.Size())
	pr.batches = append(pr.batches, b)
	x, lead := b.exclusive, co.turn.batch
	co.group, co.others, co.guards = pr.batches, x.coordinator.others, x.coordinator.guards
	x.coordinator, x.batch.Remote, x.batch.NextRemoteStep = co, lead.Remote, lead.NextRemoteStep
	x.grouped, co.turn.grouped = true, true
	return true
}

// serveWaiters serves the clients that are blocked in the other partitions, so that the next command cannot take
// their elements. It returns false if the transaction has failed or has a remote participant.
func (co *coordinator) serveWaiters() bool {
	return !co.failed() && !slices.ContainsFunc(co.held, func(h *heldPartition) bool {
		return h.local == nil || h.waiters && !co.inProcess(h, true, (*engine.Tx).ServeWaiters)
	})
}

// checkGuards sets Broken in a later member of a group if a key that it watches outside the home has changed.
// It returns false if the group must abort.
func (co *coordinator) checkGuards() bool {
	for i, guards := range co.guards {
		if len(guards) == 0 || co.batch.Broken {
			continue
		}
		h := co.heldAs(co.others[i])
		if h.local == nil {
			co.err = host.ErrNotLogged
			return false
		}
		check := func(tx *engine.Tx) { co.batch.Broken = co.log.parts[h.p].anyVoid(guards) || !tx.Intact(guards) }
		if !co.inProcess(h, false, check) {
			return false
		}
	}
	return true
}

// begin locks the declared partitions of the transaction in b, and reports whether it may run.
func (co *coordinator) begin(b *batch) bool {
	co.transfers = b.exclusive.transfers
	if co.first(b) && !co.lock() {
		return false
	}
	if !co.local {
		return true
	}
	for _, p := range co.others {
		if !co.holds(p) && !co.reach(p, nil) {
			return false
		}
	}
	// The transaction may have arrived after the group took its locks, and must not run in the past.
	co.now = co.turn.open.part.now()
	co.turn.advanceTime(co.now)
	co.batch.Now, co.ran = co.now, true
	return co.first(b) || co.checkGuards()
}

// end completes the transaction in b, and reports whether it can commit. A local group prepares later.
func (co *coordinator) end(b *batch) bool {
	if co.local && co.batch.Broken && !co.first(b) { // it has changed nothing, so the group continues
		co.batch = co.turn.batch
		return true
	}
	if co.transfers.Pending() || co.batch.Attempt.Unwound() {
		if co.renewGuards(b.exclusive); !co.failed() {
			co.err = host.ErrNotLogged
		}
		return false
	}
	if err := co.transfers.Aborted(); err != "" && !co.failed() {
		co.refusal = err
		return false
	}
	if co.local {
		co.renewGuards(b.exclusive) // a later member may abort the group
		return !co.batch.Cut && co.sendDeferred()
	}
	return !co.last(b) || co.prepare()
}

// prepareGroup prepares a local group after its last transaction. It must be called with applyMu held.
func (co *coordinator) prepareGroup(pt *partition) {
	if !co.ran || pt.mustRollBack {
		return
	}
	pt.since.Store(clock.Steady())
	defer pt.since.Store(0)
	co.batch = co.turn.batch
	if !co.prepare() {
		pt.mustRollBack = true
	}
}
