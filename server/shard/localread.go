package shard

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// A read such as MGET runs as a single call if this node leads all of its partitions.
//
// A transaction shuts the gate of every partition that it changes before it commits, and each gate
// stays shut until its partition has applied the outcome. If all gates are open from before the read
// until after it, the read therefore sees every transaction completely or not at all.

// maxLocalReadKeys limits how long one read locks several partitions.
const maxLocalReadKeys = 512

// gateState is the value of a partition's gate before a read.
type gateState struct {
	p    int
	gate uint64
}

// readUnsplit runs a read of c.Keys immediately. If it returns false, it has written no reply
// and the caller must split the read by partition.
func (l *Log) readUnsplit(f *inflight, c *engine.Call) (done bool) {
	if len(c.Keys) > maxLocalReadKeys || l.o.Strict && c.Age != command.ByLease {
		return false
	}
	gates, ok := l.appendOpenGates(make([]gateState, 0, 16), f, c)
	// Waiting for one busy stripe would also block the clients of the stripes that are already locked.
	if !ok || !c.DB.TryLockKeys(c.Keys) {
		return false
	}
	mark, failures, room := c.Out.Mark(), c.Out.Errors(), &c.Budget.Postponement
	c.DB.BeginLookups()
	room.Allowed, room.Needed = true, 0
	l.engine.ReadAndUnlock(c)
	room.Allowed = false
	// A reply that exceeds the limit of one call may still fit when the read is split.
	done = room.Needed == 0 && c.Out.Errors() == failures && !slices.ContainsFunc(gates, func(g gateState) bool {
		return l.parts[g.p].gate.Load() != g.gate || !l.cluster.LeaseHolds(g.p)
	})
	c.DB.EndLookups(done)
	if !done {
		c.Out.Truncate(mark)
	}
	return done
}

// appendOpenGates appends the gates of the partitions of c.Keys, and reports whether all of these
// can be read now. A partition cannot if the session has earlier calls for it in f, or if its clock
// is ahead of the call's. Adopting that clock would expire keys of the other partitions early.
func (l *Log) appendOpenGates(gates []gateState, f *inflight, c *engine.Call) ([]gateState, bool) {
	var seen uint64 // partitions from 64 on are appended once per key
	for _, key := range c.Keys {
		p := l.partOf(key)
		if seen&(1<<p) != 0 {
			continue
		}
		seen |= 1 << p
		pt := &l.parts[p]
		if !pt.leads.Load() || !l.cluster.Readable(p) || f.open(p) != nil || pt.readTime(c.Now) != c.Now {
			return nil, false
		}
		gate := pt.gate.Load()
		if gate&1 != 0 {
			return nil, false
		}
		if gates = append(gates, gateState{p, gate}); seen == 1<<len(l.parts)-1 && len(l.parts) <= 64 {
			break
		}
	}
	return gates, true
}
