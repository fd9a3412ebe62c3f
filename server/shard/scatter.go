package shard

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/slots"
)

// scatter sends a call apart to its partitions, unless it can be answered immediately.
func (l *Log) scatter(f *inflight, c *engine.Call, writes bool) (done bool) {
	if !writes && l.readUnsplit(c) {
		return true
	}
	g, args := scatter.Split(l.host.Layout(), c.Cmd, c.Args, writes)
	if g == nil {
		l.host.Engine.Read(c)
		return true
	}
	if l.mayBeNoOp(c) {
		if args = l.dropNoOpParts(c, g, args); len(args) == 0 {
			g.Write(c.Out)
			return true
		}
	}
	for at := range g.Parts {
		p := &g.Parts[at]
		p.Source, p.Index = f.put(c, p.Partition, args[at], writes)
	}
	f.addSlot(replySlot{gather: g})
	return false
}

// beginAll takes a call that may touch any key to all partitions.
func (l *Log) beginAll(f *inflight, c *engine.Call, writes bool) (done bool) {
	if !scatter.RunsEverywhere(c.Cmd) {
		return l.beginCursor(f, c, writes)
	}
	g := scatter.All(&c.Call)
	home, master := c.Home && !c.Cmd.Is(command.Everywhere), l.master(c)
	for p := range l.parts {
		if home && l.leaders.Leader(p) != master {
			continue
		}
		b, i := f.put(c, p, c.Args, writes)
		g.Parts = append(g.Parts, scatter.Part{Source: b, Index: i})
	}
	if tags := c.InvalidatedTags(); len(tags) > 0 && len(g.Parts) > 1 {
		x := l.txns.Invalidations.begin(tags, len(g.Parts))
		for _, p := range g.Parts {
			batchOf(p).invalidations = append(batchOf(p).invalidations, x)
		}
	}
	f.addSlot(replySlot{gather: g})
	return false
}

// master returns the node whose keys a call with Home covers.
func (l *Log) master(c *engine.Call) cluster.NodeID {
	if c.Replica {
		return slots.MasterOf(l.host.Cluster.Topology())
	}
	return l.host.Cluster.ID()
}

func batchOf(p scatter.Part) *batch { return p.Source.(*batch) }

func (b *batch) endInvalidations() {
	for _, x := range b.invalidations {
		x.Done()
	}
	b.invalidations = nil
}
