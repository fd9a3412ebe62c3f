package shard

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The coordinator's reservation covers the memory of a transaction in all of its partitions.

// usageLen is the length of the answer to wire.CallUsage.
const usageLen = 8

// askWithUsage is ask for a message that may end with calls. It also records the memory that they have used.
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
		co.setUsage(h, int64(binary.LittleEndian.Uint64(d.Rest[at:])))
		d.Rest = d.Rest[:at]
	}
	return status, d
}

func (co *coordinator) setUsage(h *heldPartition, bytes int64) {
	co.batch.RemoteMemory += bytes - h.memory
	h.memory = bytes
}

// checkOverdraft refuses a transaction that lacks much memory and has locked most partitions. Locked
// partitions cannot evict, so nothing would repay its overdraft.
func (co *coordinator) checkOverdraft(b *command.Budget) {
	locksMost := co.batch.Wide || 2*(len(co.held)+1) > len(co.log.parts)
	if locksMost && !co.failed() {
		if limit, overdrawn := b.Overdrawn(); overdrawn {
			co.refusal = command.ErrRollbackMemory(limit)
		}
	}
}

// copyReserver returns the function that reserves memory before c copies values between partitions. It
// returns nil if there is plenty of memory, because measuring the values takes a round trip.
func (co *coordinator) copyReserver(c *engine.Call) func(valueBytes int64) {
	l := co.log
	limit := l.ks.MaxMemory()
	if limit == 0 || !l.ks.Evicts() || -l.ks.Over() > reserve.HalfFull.Of(limit) || l.cluster.Feature() < meta.FeatureRelease6 {
		return nil
	}
	return c.CoverCopy
}

// onShortage returns what the transaction does when it lacks memory. It cannot unwind if the guards in other
// partitions cannot be renewed, because its own writes would then abort every further attempt.
func (co *coordinator) onShortage() command.Shortage {
	guardedElsewhere := slices.ContainsFunc(co.guards, func(g []engine.Guard) bool { return len(g) > 0 })
	if guardedElsewhere && (co.planned != nil || co.log.cluster.Feature() < meta.FeatureRelease7) {
		return command.Overdraw
	}
	return command.Unwind
}
