package shard

import (
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// needsAdmission forecasts a batch, and reports whether it takes memory or a part of a quota.
func (pt *partition) needsAdmission(b *batch) bool {
	if b.Has(wire.FlagMemory) || b.exclusive == nil { // a deletion may need working memory
		pt.forecast(b)
	}
	return !b.Has(wire.FlagNoMemory) && (b.Has(wire.FlagMemory) || b.growth > 0 || len(pt.quotaNeeds(b)) > 0)
}

// admit reports whether a batch may be queued now. Otherwise the memory controller queues it later,
// either admitted or marked as refused. Refusals go through the log, because the batch may be the
// retry of one that was applied, and because its other commands still run.
func (pt *partition) admit(b *batch) bool {
	need := pt.writeOf(b)
	b.admitter, b.admitted = pt, budget.Write{}
	admit := (*memory.Account).Admit
	if b.exclusive != nil && b.exclusive.HoldsLocks {
		admit = (*memory.Account).AdmitLocked
	}
	if !admit(pt.memory, memoryWrite{b}, need) {
		return false
	}
	b.admitted = need
	return true
}

// memoryWrite implements memory.Write. It holds a single pointer, so converting it does not allocate.
type memoryWrite struct{ b *batch }

func (w memoryWrite) Trim(plan memory.Plan) budget.Write { return w.b.admitter.refuseExcess(w.b, plan) }
func (w memoryWrite) Abandon()                           { w.b.done(w.b, host.ErrNotLogged) }

func (w memoryWrite) Resume(v memory.Verdict) {
	w.b.admitted = v.Admitted
	if v.Refused {
		w.b.Flags |= wire.FlagNoMemory
	}
	w.b.admitter.push(w.b, true)
}
