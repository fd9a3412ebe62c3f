package shard

import (
	"time"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// What the read-through family needs of a partition: numbers that no earlier life of it
// has given (beginLeaseEpoch), hits that are no write (quick), and calls that wait for the end of
// a lease (again).

// lifeBits of a ledger's epoch hold the cluster's own number, the others the
// partition's epoch in it.
const lifeBits = 40

// beginLeaseEpoch begins a new life of the partition's leases if an entry, or what is run
// ahead for one, is the first of a newer epoch of the partition. What is in a ledger's
// epoch was never in another: the partition's epoch grows when it is made anew, and
// each cluster has a seed of its own. All replicas come to the same, since the epoch
// stands in the entry and the ledger is part of the partition's state.
func (pt *partition) beginLeaseEpoch(epoch uint64) {
	l := pt.log
	if epoch > l.host.Keyspace.LedgerEpoch(pt.p)>>lifeBits {
		l.host.Keyspace.BeginLife(pt.p, epoch<<lifeBits|l.host.ClusterNumber()>>(64-lifeBits))
	}
}

// quickHere answers a call that may write, if it changes nothing, on the spot.
func (l *Log) quickHere(c *engine.Call, p int) bool {
	return l.lookHere(c, p, (*engine.Engine).Quick)
}

// quick answers a batch of one call in the same way. False: it has to be speculated.
func (pt *partition) quick(b *batch) bool {
	l := pt.log
	if b.Count != 1 || !pt.Leads() || b.Has(wire.FlagNoLease) {
		return false
	}
	d := pack.Reader{Rest: b.Body}
	r := l.readers.Get().(*reader)
	defer l.readers.Put(r)
	r.args = wire.ReadArgs(&d, r.args)
	cmd, err := l.host.Table.Resolve(r.args)
	if err != nil || cmd.Quick == nil {
		return false
	}
	gate, admitted := pt.admitCall(cmd, r.args)
	if !admitted || !l.host.Cluster.Readable(pt.p) {
		return false
	}
	pt.prepare(r, b)
	c := &r.call
	c.Cmd, c.Args, c.Rand = cmd, r.args, command.NewRand(l.host.NewSeed())
	c.DB.BeginLookups()
	c.DB.BeginExpiryWatch(pt.latestEntryTime.Load())
	done := l.host.Engine.Quick(c)
	done = !c.DB.EndExpiryWatch() && done && pt.gate.Load() == gate && l.host.Cluster.LeaseHolds(pt.p)
	c.DB.EndLookups(done)
	if !done {
		r.out.Reset(nil)
		return false
	}
	b.answer = pt.flatten(&r.out, b.answer[:0])
	c.Args = nil
	return true
}

// runAgain runs a call again whose time has come, before it is ordered. It found nothing if
// its wait is over by now, of all that was committed: whether that is so is known in its turn
// only, and to the leader alone.
func (pt *partition) runAgain(e *wire.Entry, x *blockedCall, kept *[]byte) {
	if !x.isOver(e.Now) {
		pt.log.host.Engine.SpeculateAgain(pt.call.DB, x.waiter, e.Now, kept)
		return
	}
	if x.waiter.Cancel() {
		pt.log.unpark(x)
		x.batch.answer = nothingFound(x.batch, x.batch.answer[:0])
		pt.servedBlocked = append(pt.servedBlocked, x.batch)
	}
}

// isOver tells whether a call has waited for as long as it was to.
func (x *blockedCall) isOver(now int64) bool {
	till := x.till()
	return till != 0 && till <= now
}

// ring is what a waiting call's alarm does: it has the call run again in its turn.
func (l *Log) ring(x *blockedCall) {
	b := newBatch()
	b.p, b.Flags, b.again = x.part.p, wire.FlagWrites|wire.FlagSpeculate, x
	b.done = func(b *batch, err error) {
		b.again = nil
		b.free()
		if err != nil && x.isOver(x.part.now()) {
			l.goElsewhere(x)
			return
		}
		l.arm(x, x.waiter.Again()) // nothing, if it is over
	}
	x.part.push(b, false)
}

// arm sets a waiting call's alarm for what comes first: the end of the wait, or that
// what it waits for ends.
func (l *Log) arm(x *blockedCall, again int64) {
	at := x.till()
	if again != 0 && (at == 0 || again < at) {
		at = again
	}
	l.blocked.mu.Lock()
	defer l.blocked.mu.Unlock()
	if x.alarm != nil {
		x.alarm.Stop()
		x.alarm = nil
	}
	if at == 0 || l.blocked.byID[x.id] != x {
		return
	}
	wait := max(time.Duration(at-x.part.now())*time.Millisecond, time.Millisecond)
	x.alarm = time.AfterFunc(wait, func() { l.host.Run(func() { l.ring(x) }) })
}
