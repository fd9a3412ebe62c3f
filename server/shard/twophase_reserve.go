package shard

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A locked partition cannot evict, so nothing can make room for a transaction that holds most partitions.
// The coordinator therefore adds up the memory that the transaction needs in all of them. If that exceeds
// the free memory, it rolls the transaction back and runs it again with a reservation, for which the
// cluster evicts before any partition is locked. A transaction that outgrows the largest reservation fails.

const (
	// unreserved is the memory that a transaction may use beyond the free memory.
	unreserved = 512 << 10
	// A transaction relies on 1/freeShare of the free memory, because buffers and garbage need the rest.
	freeShare = 2
	// reserveFactor is the ratio of a reservation to the memory that the previous attempt had reached.
	reserveFactor = 2

	usageLen = 8 // bytes of the answer to wire.CallUsage
)

// txReservation is the memory of one attempt of a cross-partition transaction.
type txReservation struct {
	free    int64 // bytes that were free or reserved when the attempt began
	atHome  int64 // engine.Tx.Memory of the home partition
	shortOf int64 // bytes to reserve for the next attempt; 0 if this one has enough
}

// askWithUsage is ask for a message that may end with calls. It also checks the memory that they have used.
func (co *coordinator) askWithUsage(h *heldPartition, body []byte) (wire.TxStatus, pack.Reader) {
	if h.local != nil {
		return co.askLocal(h, body)
	}
	l := co.log
	if wire.TxOp(body[0])&wire.TxCalls == 0 || h.ended || l.ks.MaxMemory() == 0 || l.cluster.Feature() < meta.FeatureRelease6 {
		return co.ask(h.p, body)
	}
	status, d := co.ask(h.p, (&wire.TxCall{Flags: wire.CallUsage, Args: [][]byte{nil}}).Append(body))
	if at := len(d.Rest) - usageLen; status == wire.TxDone && at > 0 {
		h.memory, d.Rest = int64(binary.LittleEndian.Uint64(d.Rest[at:])), d.Rest[:at]
		co.checkMemory()
	}
	return status, d
}

// holdsMost reports whether the transaction has locked most partitions, or is likely to.
func (co *coordinator) holdsMost() bool {
	return co.batch.Wide || 2*(len(co.held)+1) > len(co.log.parts)
}

// checkMemory fails the attempt if the transaction needs more memory than it has.
func (co *coordinator) checkMemory() {
	ks := co.log.ks
	if ks.MaxMemory() == 0 || !co.holdsMost() {
		return
	}
	used := co.atHome - copiesInTransit*co.batch.Needs // room for the arguments was made before
	for _, h := range co.held {
		used += h.memory
	}
	largest, budget := ks.MaxMemory()/reservedShare, command.Budget{Node: ks}
	switch limit := co.free + unreserved; {
	case used <= limit:
	case ks.Evicts() && co.free < largest:
		co.shortOf, co.err = min(reserveFactor*used, largest), errNotLogged
	case used > budget.Overdraft():
		co.refusal = command.ErrRollbackMemory(max(limit, budget.Overdraft()))
	}
}
