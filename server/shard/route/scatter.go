package route

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/slots"
)

// scatter splits a call by partition, unless it can be answered immediately.
func (rt *Router) scatter(f *inflight, c *engine.Call, writes bool) (done bool) {
	if !writes && rt.reads.ReadUnsplit(c) {
		return true
	}
	g, args := scatter.Split(rt.layoutOf(c), c.Cmd, c.Args, writes)
	if g == nil {
		rt.host.Engine.Read(c)
		return true
	}
	if rt.mayBeNoOp(c) {
		if args = rt.dropNoOpParts(c, g, args); len(args) == 0 {
			g.Write(c.Out)
			return true
		}
	}
	leasable := !writes && rt.reads.MayLeaseParts(c)
	for at := range g.Parts {
		p := &g.Parts[at]
		p.Source, p.Index = f.put(c, p.Partition, args[at], writes)
		batchOf(*p).leasable = leasable
	}
	f.leasable = f.leasable || leasable
	f.addSlot(replySlot{gather: g})
	return false
}

// beginAll takes a call that may touch any key to all partitions.
func (rt *Router) beginAll(f *inflight, c *engine.Call, writes bool) (done bool) {
	if !scatter.RunsEverywhere(c.Cmd) {
		return rt.beginCursor(f, c, writes)
	}
	g := scatter.All(&c.Call)
	home, master := c.Home && !c.Cmd.Is(command.Everywhere), rt.master(c)
	partitions := rt.layoutOf(c).All()
	if c.Cmd.Is(command.AllDatabases) {
		partitions = rt.host.Layout().All()
	}
	for p := range partitions {
		if home && rt.layoutOf(c).Has(p) && rt.leaders.Leader(p) != master {
			continue
		}
		b, i := f.put(c, p, c.Args, writes)
		b.listsKeys = c.Cmd.Name == "KEYS"
		g.Parts = append(g.Parts, scatter.Part{Source: b, Index: i})
	}
	if tags := c.InvalidatedTags(); len(tags) > 0 && len(g.Parts) > 1 {
		x := rt.txns.Invalidations.Begin(tags, len(g.Parts))
		for _, p := range g.Parts {
			batchOf(p).invalidations = append(batchOf(p).invalidations, x)
		}
	}
	f.addSlot(replySlot{gather: g})
	return false
}

// master returns the node whose keys a call with Home covers.
func (rt *Router) master(c *engine.Call) cluster.NodeID {
	if c.Replica {
		return slots.MasterOf(rt.host.Cluster.Topology(), c.DB.Index())
	}
	return rt.host.Cluster.ID()
}

func batchOf(p scatter.Part) *batch { return p.Source.(*batch) }

func (b *batch) endInvalidations() {
	for _, x := range b.invalidations {
		x.Done()
	}
	b.invalidations = nil
}

// dropNoOpParts removes the parts of a split write that change nothing, and returns the arguments of the
// others. Each removed part would have added 0 to the reply.
func (rt *Router) dropNoOpParts(c *engine.Call, g *scatter.Gather, args [][][]byte) [][][]byte {
	whole, mark, n := c.Args, c.Out.Mark(), 0
	for at, part := range g.Parts {
		if c.Args = args[at]; !rt.reads.AnswerNoOp(c, part.Partition) {
			g.Parts[n], args[n] = part, args[at]
			n++
		}
		c.Out.Truncate(mark)
	}
	c.Args, g.Parts = whole, g.Parts[:n]
	return args[:n]
}
