package shard

import (
	"strconv"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
)

// SCAN goes partition by partition. Where they hold few keys, as this node's copies
// tell, one call asks several at once: as many as hold what COUNT asks for. It is a
// guess, and need not be right: what comes behind a partition that was not read to its
// end is dropped, and read by the next call.

// scanAtOnce bounds how many partitions a call asks.
const scanAtOnce = 64

// beginClusterScan takes CLUSTERSCAN to the partition of its cursor's slot.
func (l *Log) beginClusterScan(f *inflight, c *engine.Call) {
	p := scatter.ClusterScanPartition(l.host.Layout(), c.Args[1])
	if end := l.scanEnd(c, p); end > p+1 && !command.ScansOneSlot(c.Args) {
		l.beginScans(f, c, p, end)
		return
	}
	f.add(c, p, c.Args, false)
}

// scanEnd is the partition before which a call that begins at p should end.
func (l *Log) scanEnd(c *engine.Call, p int) (end int) {
	want := scatter.ScanCount(c.Args)
	for end = p; end < l.host.Layout().Count() && end-p < scanAtOnce && want > 0; end++ {
		want -= l.host.Keyspace.PartitionKeys(end)
	}
	return end
}

// beginScans takes SCAN to the partitions from p up to end, from the first's cursor and
// the others' beginnings.
func (l *Log) beginScans(f *inflight, c *engine.Call, p, end int) {
	g := scatter.NewScan(l.host.Layout(), l.host.Keyspace, c.Cmd)
	for q := p; q < end; q++ {
		args := c.Args
		if q > p {
			args = append([][]byte(nil), c.Args...)
			args[1] = scatter.CursorAt(l.host.Layout(), l.host.Keyspace, c.Cmd, q)
		}
		b, i := f.put(c, q, args, false)
		g.Parts = append(g.Parts, scatter.Part{Partition: q, Source: b, Index: i})
	}
	f.addSlot(replySlot{gather: g})
}

// beginCursor takes SCAN to the partition that its cursor names. A write of this kind
// happens everywhere at one instant: with several partitions it runs as a transaction (Spans).
func (l *Log) beginCursor(f *inflight, c *engine.Call, writes bool) (done bool) {
	if writes {
		f.add(c, 0, c.Args, writes)
		return false
	}
	if c.Cmd.HasKeys() {
		l.beginClusterScan(f, c)
		return false
	}
	cursor, ok := command.Cursor(c.Args[1])
	p := l.host.Keyspace.PartitionAt(cursor)
	if master := l.master(c); ok && c.Home && p < l.host.Layout().Count() && l.leaders.Leader(p) != master {
		if p = l.nextLedBy(master, p); p < l.host.Layout().Count() {
			return l.beginScan(f, c, p, l.host.Keyspace.CursorOf(p))
		}
	}
	if !ok || !l.host.Layout().Has(p) {
		p = 0
		if ok {
			out := c.Out
			out.Array(2)
			out.BulkString("0")
			out.Array(0)
			return true
		}
	}
	if end := l.scanEnd(c, p); ok && !c.Home && end > p+1 {
		l.beginScans(f, c, p, end)
		return false
	}
	f.add(c, p, c.Args, writes)
	return false
}

// nextLedBy returns the first partition from p on that a node leads.
func (l *Log) nextLedBy(node cluster.NodeID, p int) int {
	for p < l.host.Layout().Count() && l.leaders.Leader(p) != node {
		p++
	}
	return p
}

// beginScan takes SCAN to a partition, from another cursor than it names.
func (l *Log) beginScan(f *inflight, c *engine.Call, p int, cursor uint64) (done bool) {
	args := append([][]byte(nil), c.Args...)
	args[1] = strconv.AppendUint(nil, cursor, 10)
	f.add(c, p, args, false)
	return false
}
