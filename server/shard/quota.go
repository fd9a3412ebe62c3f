package shard

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A prefix quota is a limit of the memory planner, like maxmemory, so writes wait for it and
// leaders evict for it in the same way. This file finds the quotas that a write counts against.

// writeOf returns the memory that a batch may need.
func (pt *partition) writeOf(b *batch) budget.Write {
	w := budget.Write{Partition: pt.p}
	if b.Has(wire.FlagMemory) || b.growth > 0 { // otherwise it only moves data between prefixes
		w.Bytes = b.needs()
	}
	for _, n := range pt.quotaNeeds(b) {
		w.AddPrefix(n.Prefix, n.Bytes)
	}
	return w
}

// quotaNeeds returns what a batch takes from quotas. The home of a transaction over several
// partitions accounts for all of them.
func (pt *partition) quotaNeeds(b *batch) (needs []engine.QuotaNeed) {
	l := pt.log
	switch {
	case !l.host.Keyspace.Bounded():
		return nil
	case b.exclusive != nil:
		return b.exclusive.Batch.Quotas
	}
	var args [][]byte
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		args = wire.ReadArgs(&d, args)
		switch cmd, err := l.host.Table.Resolve(args); {
		case err != nil:
		case b.isAtomic():
			needs = l.host.Engine.AddQuotaNeeds(needs, pt.p, cmd, args)
		default: // each command of a pipeline counts in full
			needs = append(needs, l.host.Engine.AddQuotaNeeds(needs[len(needs):], pt.p, cmd, args)...)
		}
	}
	return needs
}
