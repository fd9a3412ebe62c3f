package route

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Propose adds a write to the call's Inflight, or waits for it.
func (rt *Router) Propose(c *engine.Call) (done bool) {
	if rt.refuseOtherSlots(c) {
		return true
	}
	if err := rt.host.CheckWriteSize(wire.ArgBytes(c.Args)); err != nil {
		c.Out.Error(err)
		return true
	}
	rt.countCall(c)
	if c.Cmd.Quick != nil && rt.host.Up() && (rt.reads.QuickHere(c, rt.layoutOf(c).Of(c.Args[c.Cmd.OneKey()])) || rt.reads.QuickStale(c)) {
		return true
	}
	return rt.addInflight(c, true)
}

// Read serves a read from the local replicas if possible. Otherwise it adds it to the call's Inflight, or waits for it.
func (rt *Router) Read(c *engine.Call) (done bool) {
	if rt.refuseOtherSlots(c) {
		return true
	}
	if rt.host.Keyspace.Leveled() && !c.Chosen {
		defer rt.reads.ApplyPrefixLevel(c)()
	}
	rt.countCall(c)
	writes := c.Cmd.Flags&(command.MayReplicate|command.Blocking) != 0 && !onlyReads(c)
	if p, one := rt.partitionOfOneKey(c); one && rt.host.Up() && !writes && rt.reads.ReadHere(c, p) {
		return true
	}
	if c.Age != command.Newest && rt.reads.ReadStale(c) {
		return true
	}
	return rt.addInflight(c, writes)
}

// layoutOf returns the partitions that hold the keys of a call.
func (rt *Router) layoutOf(c *engine.Call) layout.Layout { return rt.host.Layout().In(c.DB.Index()) }

// onlyReads reports whether a call neither writes nor waits, although its command's flags allow that.
func onlyReads(c *engine.Call) bool {
	return replica.IsPlainRead(c.Cmd) || c.Cmd.Name == "XREAD" && c.Cmd.MaxWait(c.Args) == 0
}

// refuseOtherSlots refuses a call that may read keys of other slots.
func (rt *Router) refuseOtherSlots(c *engine.Call) bool {
	if c.Cmd.Apart == nil || rt.layoutOf(c).Single() {
		return false
	}
	err := c.Cmd.ApartUnder(rt.layoutOf(c).Rules(), c.Args)
	if err != nil { // the cluster port has already refused such calls
		c.Out.Error(host.SeveralSlots(err, c.Cmd.HasKeys()))
	}
	return err != nil
}

// partitionOfOneKey returns the partition of a single-key command.
func (rt *Router) partitionOfOneKey(c *engine.Call) (p int, one bool) {
	i := c.Cmd.OneKey()
	if i == 0 {
		return 0, false
	}
	return rt.layoutOf(c).Of(c.Args[i]), true
}

// addInflight adds a call to its Inflight. If it has none, addInflight waits for the reply.
func (rt *Router) addInflight(c *engine.Call, writes bool) (done bool) {
	if !rt.host.Up() {
		c.Out.Error(host.ErrDown)
		return true
	}
	if f, _ := c.Inflight.(*inflight); f != nil {
		return rt.begin(f, c, writes)
	}
	f := rt.inflights.Get().(*inflight)
	if !rt.begin(f, c, writes) {
		f.adoptArguments(c)
		rt.awaitInflight(f, c.Out)
		return true
	}
	rt.inflights.Put(f)
	return true
}

// awaitInflight submits inflight calls and returns when all are answered.
func (rt *Router) awaitInflight(f *inflight, out *protocol.Writer) {
	completed := make(chan struct{})
	f.Submit(func() { close(completed) })
	rt.Flush()
	<-completed
	f.Complete(out, func(int, *protocol.Writer, int) {})
}

// begin adds a call to f, or answers it immediately and returns true.
func (rt *Router) begin(f *inflight, c *engine.Call, writes bool) (done bool) {
	if len(f.slots) == 0 && !rt.enter(f) {
		c.Out.Error(host.ErrDown)
		return true
	}
	if done = rt.plan(f, c, writes); len(f.slots) == 0 {
		f.pass.Leave()
	}
	if !done && (writes || !replica.IsPlainRead(c.Cmd)) {
		f.hasOtherCalls = true
	}
	return done
}

// enter keeps the layout unchanged until the calls of f are answered.
func (rt *Router) enter(f *inflight) (ok bool) {
	f.pass, ok = rt.host.Enter()
	return ok
}

// plan chooses the partitions of a call.
func (rt *Router) plan(f *inflight, c *engine.Call, writes bool) (done bool) {
	if p, one := rt.partitionOfOneKey(c); one {
		return rt.beginIn(f, c, p, writes)
	}
	if c.Cmd.Is(command.AllKeys) {
		if done = rt.beginAll(f, c, writes); !done && !writes && !c.Home && scatter.ReadsAllAtOnce(c.Cmd) && !rt.layoutOf(c).Single() {
			f.markSplitRead(nil)
		}
		return done
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	if len(c.Keys) == 0 { // the handler refuses it, or needs no key
		was := c.NoWait
		c.NoWait = true
		rt.host.Engine.Read(c)
		c.NoWait = was
		return true
	}
	if rt.layoutOf(c).Together(c.Keys) {
		if !writes && replica.IsPlainRead(c.Cmd) && rt.reads.ReadUnsplit(c) {
			return true
		}
		return rt.beginIn(f, c, rt.layoutOf(c).Of(c.Keys[0]), writes)
	}
	if !scatter.Splits(c.Cmd) {
		c.Out.Error(host.SeveralSlots(protocol.ErrCrossSlot, true))
		return true
	}
	if done = rt.scatter(f, c, writes); !done && !writes {
		f.markSplitRead(c.Keys)
		f.strict = f.strict || rt.isStrictRead(c)
	}
	return done
}

// beginIn is begin for a call whose keys are all in partition p.
func (rt *Router) beginIn(f *inflight, c *engine.Call, p int, writes bool) (done bool) {
	if rt.mayBeNoOp(c) && rt.reads.AnswerNoOp(c, p) {
		return true
	}
	f.add(c, p, c.Args, writes)
	return false
}

// add adds a call that is not split.
func (f *inflight) add(c *engine.Call, p int, args [][]byte, writes bool) {
	b, i := f.put(c, p, args, writes)
	f.addSlot(replySlot{b: b, i: i, repeatable: !writes && !c.Cmd.Is(command.AllKeys) && f.followsSplitRead(c.Cmd, args)})
}

// put appends a command to the batch of a partition.
func (f *inflight) put(c *engine.Call, p int, args [][]byte, writes bool) (b *batch, i int) {
	b = f.batch(p, c.DB.Index(), c.Out.Proto(), c.NoTouch)
	b.Client, f.recipient = c.Origin, c.Budget.Own.Claim
	if f.router.host.Strict && c.Age != command.ByLease {
		b.Flags |= wire.FlagNoLease
	}
	if writes {
		b.Flags |= wire.FlagWrites
		if c.Cmd.Is(command.DenyOOM) {
			b.Flags |= wire.FlagMemory
		}
		if speculates(c.Cmd, args) || c.Cmd.Is(command.Claims) && f.router.memory.AnyFull() {
			b.Flags |= wire.FlagSpeculate
		}
		if c.Cmd.Is(command.Blocking) && !c.NoWait {
			b.Flags |= wire.FlagBlocks
			b.blocking = newBlockingCall(c.Cmd, args)
			b.unresolved = command.UnresolvedIDs(&c.Call)
		}
	}
	b.Add(args)
	b.returnsData = b.returnsData || b.IsAtomic() || c.Cmd.ReturnsData(args)
	return b, b.Count - 1
}

// Leads reports whether this node leads a partition.
func (rt *Router) Leads(p int) bool { return rt.replicas[p].Leads() }

// Leader returns the leader of a partition, or "" if none is known or this node has not started.
func (rt *Router) Leader(p int) cluster.NodeID {
	if !rt.host.Up() {
		return ""
	}
	return rt.leaders.Leader(p)
}

// Forwards reports whether a write to a key would be sent to another node.
func (rt *Router) Forwards(db int, key []byte) bool {
	return rt.host.Up() && !rt.leaders.Leads(rt.host.Layout().In(db).Of(key))
}

// adoptArguments points a large call's arguments at their copy in its batch, so that the caller can free the
// originals while the write is replicated.
func (f *inflight) adoptArguments(c *engine.Call) {
	b := f.slots[0].b
	if c.ReleaseArgs == nil || len(f.slots) != 1 || b == nil || !b.Framed() {
		return
	}
	c.Args, c.Keys = wire.ReadArgs(&pack.Reader{Rest: b.Body}, nil), nil
	c.ReleaseArgs()
}

// mayBeNoOp reports whether a write is worth checking with AnswerNoOp. Only the client's node may do so, before the write
// has a sequence number: a forwarded write may be a retry whose first copy is committed before or after it.
func (rt *Router) mayBeNoOp(c *engine.Call) bool {
	if c.Cmd.NoOp == command.NeverNoOp || c.Cmd.NoOpIf(c.Args) == command.NeverNoOp {
		return false
	}
	// Like Redis, a full cluster refuses a command that may need memory, even if it would change nothing.
	return !c.Cmd.Is(command.DenyOOM) || !rt.memory.AnyFull() && rt.fitsQuotas(c)
}

func (rt *Router) fitsQuotas(c *engine.Call) bool {
	fit, ks := store.Fits, rt.host.Keyspace
	if ks.Bounded() {
		c.Cmd.EachWritten(c.Args, func(key []byte) bool {
			fit, _ = ks.Fit(c.DB.Index(), key, engine.NeedOf(c.Args))
			return fit == store.Fits
		})
	}
	return fit == store.Fits
}
