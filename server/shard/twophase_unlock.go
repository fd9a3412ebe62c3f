package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A partition that a transaction has only read normally unlocks instead of preparing. A later write there
// is ordered after the transaction, so all of the transaction's writes must be hidden from readers by then.
// A leader's gate hides them, but a follower with a read lease knows nothing until their entry arrives.
//
// If such a follower may exist, the partition logs an empty prepare and stays locked until the outcome.
// A lock without an entry would not be enough, because it is lost when the leader changes.
// A cluster with a WAL always does this, because a leader whose disks fill serves the old values too (readonly.go).
//
// The same applies to the uncommitted writes of others that the transaction has read. Only an eager transaction runs on
// top of such writes. It is in-process, so that its coordinator can see them, and it expects to log entries anyway.

// stayLockedCall asks a participant to prepare even if it has no changes.
var stayLockedCall = wire.TxCall{Flags: wire.CallStayLocked, Args: [][]byte{nil}}

// writtenPartitions is the set of partitions that a transaction's calls may change.
type writtenPartitions struct {
	list []int
	all  bool
}

func (w *writtenPartitions) add(p int) {
	if !w.has(p) {
		w.list = append(w.list, p)
	}
}

func (w *writtenPartitions) has(p int) bool { return w.all || slices.Contains(w.list, p) }

// noteWrites records the partitions that a call may change.
func (co *coordinator) noteWrites(cmd *command.Command, args [][]byte) {
	switch {
	case isPlainRead(cmd):
	case cmd.Is(command.AllKeys):
		co.written.all = true
	default:
		cmd.EachChanged(args, func(key []byte) { co.written.add(co.log.host.Layout().Of(key)) })
	}
}

// mustStayLocked reports whether partition p must prepare even without changes. It does if a replica may
// serve old values of another partition that the transaction writes. The home's run must be open.
func (co *coordinator) mustStayLocked(p int) bool {
	l := co.log
	if !l.host.Supports(meta.FeatureRelease7) {
		return false
	}
	if co.written.has(co.id.Home) && (l.host.Durable || l.parts[co.id.Home].followersRead()) {
		return true
	}
	// The followers of a prepared partition have its keys. Another node may have granted any leases.
	return slices.ContainsFunc(co.held, func(h *heldPartition) bool {
		return h.p != p && co.written.has(h.p) && (l.host.Durable || !h.ended && (h.local == nil || l.parts[h.p].followersRead()))
	})
}

// isEager reports whether this home coordinates an eager transaction with the given ID.
func (pt *partition) isEager(id wire.TxID) bool {
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	return pt.underway[id]
}

// dependsOnUncommitted reports whether one of the transaction's runs builds on an entry that is still in flight.
func (co *coordinator) dependsOnUncommitted() bool {
	depends := func(x *exclusiveRun) bool {
		pr := x.open
		pr.part.mu.Lock()
		defer pr.part.mu.Unlock()
		return len(pr.speculation.runs) > 0
	}
	return co.turn.eager && (depends(co.turn) ||
		slices.ContainsFunc(co.held, func(h *heldPartition) bool { return h.local != nil && depends(h.local.turn) }))
}

// prepareMessage returns the message that ends the run of a participant.
func (co *coordinator) prepareMessage(h *heldPartition, dependent bool) []byte {
	if dependent || co.mustStayLocked(h.p) {
		return stayLockedCall.Append(co.message(wire.TxPrepare|wire.TxCalls, h))
	}
	return co.message(wire.TxPrepare, h)
}

// staysLocked reports whether a batch is a participant that must prepare even without changes.
func (b *batch) staysLocked() bool {
	return b.exclusive != nil && b.exclusive.participant != nil && b.exclusive.participant.staysLocked
}

// hideUnapplied follows a rollback. If the entry of a cross-partition transaction is in flight, it may still commit,
// and other partitions may have unlocked already. Readers must therefore wait for it instead of seeing the old values.
func (pt *partition) hideUnapplied() {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	for _, pr := range pt.inflight {
		if pr.alone {
			pr.hides = true
			pt.shutGate(unapplied)
		}
	}
}

// revealAfter ends hideUnapplied. The proposal must no longer be in flight.
func (pt *partition) revealAfter(pr *proposal) {
	if pr.hides {
		pt.openGate(unapplied)
	}
}
