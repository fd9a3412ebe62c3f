package replica

import (
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// admission estimates the memory of writes, and refuses the commands that cannot fit.
type admission struct {
	host       *host.Host
	p          int
	clock      *Clock
	readers    *sync.Pool
	controller *memory.Controller
	account    *memory.Account
}

// UseMemory attaches the node's memory controller.
func (r *Replica) UseMemory(c *memory.Controller) {
	r.admission.controller, r.admission.account = c, c.Account(r.p)
}

// Memory returns the replica as the memory controller sees it.
func (r *Replica) Memory() memory.Partition { return memoryPartition{r} }

// needsAdmission forecasts a batch, and reports whether it takes memory or a part of a quota.
func (a *admission) needsAdmission(b *Request) bool {
	if b.Has(wire.FlagMemory) || b.turn == nil { // a deletion may need working memory
		a.forecast(b)
	}
	return !b.Has(wire.FlagNoMemory) && (b.Has(wire.FlagMemory) || b.growth > 0 || len(a.quotaNeeds(b)) > 0)
}

// admit reports whether a batch may be queued now. Otherwise the memory controller queues it later,
// either admitted or marked as refused. Refusals go through the log, because the batch may be the
// retry of one that was applied, and because its other commands still run.
func (r *Replica) admit(b *Request) bool {
	need := r.admission.writeOf(b)
	b.admitter, b.admitted = r, budget.Write{}
	admit := (*memory.Account).Admit
	if b.holdsLocks() {
		admit = (*memory.Account).AdmitLocked
	}
	if !admit(r.admission.account, memoryWrite{b}, need) {
		return false
	}
	b.admitted = need
	return true
}

// memoryWrite implements memory.Write. It holds a single pointer, so converting it does not allocate.
type memoryWrite struct{ b *Request }

func (w memoryWrite) Trim(plan memory.Plan) budget.Write {
	return w.b.admitter.admission.refuseExcess(w.b, plan)
}
func (w memoryWrite) Protected() bool { return w.b.admitter.admission.protects(w.b) }
func (w memoryWrite) Abandon()        { w.b.Done(host.ErrNotLogged) }

func (w memoryWrite) Resume(v memory.Verdict) {
	w.b.admitted = v.Admitted
	if v.Refused {
		w.b.Flags |= wire.FlagNoMemory
	}
	w.b.admitter.push(w.b, true)
}

// protects reports whether a batch may write a key that no policy may evict.
func (a *admission) protects(b *Request) bool {
	ks := a.host.Keyspace
	if b.turn == nil {
		return !b.eachChanged(a.host.Table, func(key []byte) bool { return !ks.Protects(b.DB, key) })
	}

	t := b.turn.Batch
	return len(t.Keys) == 0 || slices.ContainsFunc(t.Keys, func(key []byte) bool { return ks.Protects(t.DB.Index(), key) })
}

// writeOf returns the memory that a batch may need.
func (a *admission) writeOf(b *Request) budget.Write {
	w := budget.Write{Partition: a.p}
	if b.Has(wire.FlagMemory) || b.growth > 0 { // otherwise it only moves data between prefixes
		w.Bytes = a.bytesOf(b)
	}
	for _, n := range a.quotaNeeds(b) {
		w.AddPrefix(n.Prefix, n.Bytes)
	}
	return w
}

// trimMargin reduces the estimate for a write of size bytes, if only its margin exceeds what may be evicted in advance.
func (a *admission) trimMargin(estimate, size int64) int64 {
	const keyAndOptions = 4 << 10
	ks := a.host.Keyspace
	if most := reserve.Eviction.Of(ks.MaxMemory()); estimate > most && size <= most+keyAndOptions && ks.Evicts() {
		return most
	}
	return estimate
}

// bytesOf returns the memory to set aside for a batch.
func (a *admission) bytesOf(b *Request) int64 {
	if b.turn != nil {
		return b.needs()
	}
	return a.trimMargin(b.needs(), int64(len(b.Body)+perCommand*b.Count)+b.growth)
}

// quotaNeeds returns what a batch takes from quotas. The home of a transaction over several
// partitions accounts for all of them.
func (a *admission) quotaNeeds(b *Request) (needs []engine.QuotaNeed) {
	switch {
	case !a.host.Keyspace.Bounded():
		return nil
	case b.turn != nil:
		return b.turn.Batch.Quotas
	}
	for args := range b.Commands() {
		switch cmd, err := a.host.Table.Resolve(args); {
		case err != nil:
		case b.IsAtomic():
			needs = a.host.Engine.AddQuotaNeeds(needs, a.p, b.DB, cmd, args)
		default: // each command of a pipeline counts in full
			needs = append(needs, a.host.Engine.AddQuotaNeeds(needs[len(needs):], a.p, b.DB, cmd, args)...)
		}
	}
	return needs
}
