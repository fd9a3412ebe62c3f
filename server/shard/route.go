package shard

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Propose adds a write to the call's Inflight, or waits for it.
func (l *Log) Propose(c *engine.Call) (done bool) {
	if l.refuseOtherSlots(c) {
		return true
	}
	if err := l.host.CheckWriteSize(wire.ArgBytes(c.Args)); err != nil {
		c.Out.Error(err)
		return true
	}
	l.demand.CountCall(c)
	if c.Cmd.Quick != nil && l.host.Up() && (l.quickHere(c, l.host.Layout().Of(c.Args[c.Cmd.OneKey()])) || l.quickStale(c)) {
		return true
	}
	return l.addInflight(c, true)
}

// Read runs a read here, if this node leads its partition and the call's Inflight has
// no write of it; else it is added there.
func (l *Log) Read(c *engine.Call) (done bool) {
	if l.refuseOtherSlots(c) {
		return true
	}
	if l.host.Keyspace.Leveled() && !c.Chosen {
		defer l.level(c)()
	}
	l.demand.CountCall(c)
	if p, one := l.partitionOfOneKey(c); one && l.host.Up() && c.Cmd.Flags&(command.MayReplicate|command.Blocking) == 0 && l.readHere(c, p) {
		return true
	}
	if c.Age != command.Newest && l.readStale(c) {
		return true
	}
	return l.addInflight(c, c.Cmd.Flags&(command.MayReplicate|command.Blocking) != 0)
}

// refuseOtherSlots refuses a call that may read keys of other slots.
func (l *Log) refuseOtherSlots(c *engine.Call) bool {
	if c.Cmd.Apart == nil || l.host.Layout().Single() {
		return false
	}
	err := c.Cmd.Apart(c.Args)
	if err != nil { // at the cluster port it was refused before
		c.Out.Error(host.SeveralSlots(err, c.Cmd.HasKeys()))
	}
	return err != nil
}

// partitionOfOneKey is the partition of a call that has just one key.
func (l *Log) partitionOfOneKey(c *engine.Call) (p int, one bool) {
	i := c.Cmd.OneKey()
	if i == 0 {
		return 0, false
	}
	return l.host.Layout().Of(c.Args[i]), true
}

// readHere runs a read of a partition on the spot. False: it was not to be, and has
// left no trace.
func (l *Log) readHere(c *engine.Call, p int) bool { return l.lookHere(c, p, readOrUnwind) }

// addInflight adds a call to those in flight.
func (l *Log) addInflight(c *engine.Call, writes bool) (done bool) {
	if !l.host.Up() {
		c.Out.Error(host.ErrDown)
		return true
	}
	if f, _ := c.Inflight.(*inflight); f != nil {
		return l.begin(f, c, writes)
	}
	f := l.inflights.Get().(*inflight)
	if !l.begin(f, c, writes) {
		f.adoptArguments(c)
		l.awaitInflight(f, c.Out)
		return true
	}
	l.inflights.Put(f)
	return true
}

// awaitInflight submits inflight calls and returns when all are answered.
func (l *Log) awaitInflight(f *inflight, out *protocol.Writer) {
	completed := make(chan struct{})
	f.Submit(func() { close(completed) })
	l.Flush()
	<-completed
	f.Complete(out, func(int, *protocol.Writer, int) {})
}

// begin puts a call among inflight calls; true: there is no need, it was answered.
func (l *Log) begin(f *inflight, c *engine.Call, writes bool) (done bool) {
	if p, one := l.partitionOfOneKey(c); one {
		return l.beginIn(f, c, p, writes)
	}
	if c.Cmd.Is(command.AllKeys) {
		if done = l.beginAll(f, c, writes); !done && !writes && !c.Home && scatter.ReadsAllAtOnce(c.Cmd) {
			f.markSplitRead(nil)
		}
		return done
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	if len(c.Keys) == 0 { // the handler refuses it, or needs no key
		was := c.NoWait
		c.NoWait = true
		l.host.Engine.Read(c)
		c.NoWait = was
		return true
	}
	if l.host.Layout().Together(c.Keys) {
		if !writes && isPlainRead(c.Cmd) && l.readUnsplit(c) {
			return true
		}
		return l.beginIn(f, c, l.host.Layout().Of(c.Keys[0]), writes)
	}
	if !scatter.Splits(c.Cmd) {
		c.Out.Error(host.SeveralSlots(protocol.ErrCrossSlot, true))
		return true
	}
	if done = l.scatter(f, c, writes); !done && !writes {
		f.markSplitRead(c.Keys)
	}
	return done
}

// beginIn is begin for a call whose keys are all in partition p.
func (l *Log) beginIn(f *inflight, c *engine.Call, p int, writes bool) (done bool) {
	if l.mayBeNoOp(c) && l.answerNoOp(c, p) {
		return true
	}
	f.add(c, p, c.Args, writes)
	return false
}

// add takes a whole call.
func (f *inflight) add(c *engine.Call, p int, args [][]byte, writes bool) {
	b, i := f.put(c, p, args, writes)
	f.addSlot(replySlot{b: b, i: i, repeatable: !writes && !c.Cmd.Is(command.AllKeys) && f.followsSplitRead(c.Cmd, args)})
}

// put appends a command to the batch of a partition.
func (f *inflight) put(c *engine.Call, p int, args [][]byte, writes bool) (b *batch, i int) {
	b = f.batch(p, c.DB.Index(), c.Out.Proto(), c.NoTouch)
	b.client, f.recipient = c.Origin, c.Budget.Own.Recipient
	if f.log.host.Strict && c.Age != command.ByLease {
		b.Flags |= wire.FlagNoLease
	}
	if writes {
		b.Flags |= wire.FlagWrites
		if c.Cmd.Is(command.DenyOOM) {
			b.Flags |= wire.FlagMemory
		}
		if speculates(c.Cmd, args) || c.Cmd.Is(command.Claims) && f.log.AnyFull() {
			b.Flags |= wire.FlagSpeculate
		}
		if c.Cmd.Is(command.Blocking) && !c.NoWait {
			b.Flags |= wire.FlagBlocks
			b.unresolved = command.UnresolvedIDs(&c.Call)
		}
	}
	b.Add(args)
	b.returnsData = b.returnsData || b.isAtomic() || c.Cmd.ReturnsData(args)
	return b, b.Count - 1
}

// Leads reports whether this node leads a partition.
func (l *Log) Leads(p int) bool { return l.parts[p].Leads() }

// Leader returns the leader of a partition, or "" if none is known or this node has not started.
func (l *Log) Leader(p int) cluster.NodeID {
	if !l.host.Up() {
		return ""
	}
	return l.leaders.Leader(p)
}

// ReadLocal runs a read of several partitions without a transaction, like readUnsplit. If it returns
// false, it has written no reply.
func (l *Log) ReadLocal(c *engine.Call) (done bool) {
	if !isPlainRead(c.Cmd) || !l.host.Up() || l.host.Strict {
		return false
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	now, budget := c.Now, c.Budget
	c.Now = max(now, l.host.Clock.Millis())
	done = l.lookAtKeys(c, readOrUnwind)
	if c.Now = now; !done {
		c.Budget = budget
		return false
	}
	l.countLocalRead(c, l.host.Layout().OfKeys(c.Keys))
	return true
}

// countLocalRead counts a read as the transaction that it replaces, so that its partitions keep one leader.
func (l *Log) countLocalRead(c *engine.Call, list []int) {
	if c.Node == 0 { // otherwise the client's node has counted it
		l.demand.CountTransaction(&engine.Batch{Keys: c.Keys})
	}
	l.demand.CountLinks(list, 1)
}
