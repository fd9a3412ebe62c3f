package shard

import (
	"math"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/budget"
)

// A prefix quota is a limit of the memory planner, like maxmemory, so writes wait for it and
// leaders evict for it in the same way. This file finds the quotas that a write counts against.

// writeOf returns the memory that a batch may need.
func (pt *partition) writeOf(b *batch) budget.Write {
	w := budget.Write{Partition: pt.p}
	if b.has(flagMemory) || b.growth > 0 { // otherwise it only moves data between prefixes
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
	case !l.ks.Bounded():
		return nil
	case b.exclusive != nil:
		return b.exclusive.batch.Quotas
	}
	var args [][]byte
	for d := (pack.Reader{Rest: b.body}); d.More(); {
		args = readArgs(&d, args)
		switch cmd, err := l.o.Table.Resolve(args); {
		case err != nil:
		case b.isAtomic():
			needs = l.engine.AddQuotaNeeds(needs, pt.p, cmd, args)
		default: // each command of a pipeline counts in full
			needs = append(needs, l.engine.AddQuotaNeeds(needs[len(needs):], pt.p, cmd, args)...)
		}
	}
	return needs
}

// publishQuotas tells the keyspace how much room each quota has. Scripts check
// their commands there while they run. It must be called with memory.mu held.
func (l *Log) publishQuotas(local budget.Local) {
	if !l.ks.Bounded() {
		return
	}
	l.ks.Hosted(len(local.Led) + len(local.Followed))
	stored := make([][]budget.Usage, len(local.Topology.Partitions))
	for _, p := range slices.Concat(local.Led, local.Followed) {
		stored[p.ID] = p.Groups
	}
	for p, usage := range stored { // a script also writes to partitions that have no replica here
		for i := 1; i < len(local.Groups); i++ {
			prefix, bytes := local.Groups[i].Prefix, int64(0)
			if usage != nil {
				bytes = usage[i].Stored
			}
			if room := l.memory.planner.MaxWrite(p, prefix); room != math.MaxInt64 {
				l.ks.SetPrefixRoom(p, prefix, bytes, room)
			}
		}
	}
}
