package route

import (
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
)

// SCAN visits the partitions in order. If the local replicas suggest that they hold fewer keys than COUNT, one call
// scans several in parallel. A wrong estimate is harmless, because results after an unfinished partition are dropped.

// maxScanPartitions limits the partitions that one call scans.
const maxScanPartitions = 64

// beginClusterScan takes CLUSTERSCAN to the partition of its cursor's slot.
func (rt *Router) beginClusterScan(f *inflight, c *engine.Call) {
	p := scatter.ClusterScanPartition(rt.layoutOf(c), c.Args[1])
	if end := rt.scanEnd(c, p); end > p+1 && !command.ScansOneSlot(c.Args) {
		rt.beginScans(f, c, p, end)
		return
	}
	f.add(c, p, c.Args, false)
}

// scanEnd returns the exclusive end of the range of partitions for a scan that starts in p.
func (rt *Router) scanEnd(c *engine.Call, p int) (end int) {
	want := scatter.ScanCount(c.Args)
	for end = p; end < rt.layoutOf(c).End() && end-p < maxScanPartitions && want > 0; end++ {
		want -= rt.host.Keyspace.PartitionKeys(end)
	}
	return end
}

// beginScans scans the partitions in [p, end). The call's cursor applies to the first.
func (rt *Router) beginScans(f *inflight, c *engine.Call, p, end int) {
	g := scatter.NewScan(rt.layoutOf(c), rt.host.Keyspace, c.Cmd)
	for q := p; q < end; q++ {
		args := c.Args
		if q > p {
			args = slices.Clone(c.Args)
			args[1] = scatter.CursorAt(rt.layoutOf(c), rt.host.Keyspace, c.Cmd, q)
		}
		b, i := f.put(c, q, args, false)
		g.Parts = append(g.Parts, scatter.Part{Partition: q, Source: b, Index: i})
	}
	f.addSlot(replySlot{gather: g})
}

// beginCursor routes SCAN by its cursor. Writes to all keys get here only with a single partition; see Spans.
func (rt *Router) beginCursor(f *inflight, c *engine.Call, writes bool) (done bool) {
	if writes {
		f.add(c, rt.layoutOf(c).First(), c.Args, writes)
		return false
	}
	if c.Cmd.HasKeys() {
		rt.beginClusterScan(f, c)
		return false
	}
	p, ok := scatter.ScanPartition(rt.layoutOf(c), rt.host.Keyspace, c.Args[1])
	if master := rt.master(c); ok && c.Home && p < rt.layoutOf(c).End() && rt.leaders.Leader(p) != master {
		if p = rt.nextLedBy(master, p); p < rt.layoutOf(c).End() {
			args := slices.Clone(c.Args)
			args[1] = scatter.CursorAt(rt.layoutOf(c), rt.host.Keyspace, c.Cmd, p)
			f.add(c, p, args, false)
			return false
		}
	}
	if !ok {
		p = rt.layoutOf(c).First() // its leader reports the invalid cursor
	} else if !rt.layoutOf(c).Has(p) {
		c.Out.Array(2)
		c.Out.BulkString("0")
		c.Out.Array(0)
		return true
	}
	if end := rt.scanEnd(c, p); ok && !c.Home && end > p+1 {
		rt.beginScans(f, c, p, end)
		return false
	}
	f.add(c, p, c.Args, writes)
	return false
}

// nextLedBy returns the first partition from p on that a node leads.
func (rt *Router) nextLedBy(node cluster.NodeID, p int) int {
	for end := rt.host.Layout().Beside(p).End(); p < end && rt.leaders.Leader(p) != node; {
		p++
	}
	return p
}
