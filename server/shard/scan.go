package shard

import (
	"bytes"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// SCAN goes partition by partition. Where they hold few keys, as this node's copies
// tell, one call asks several at once: as many as hold what COUNT asks for. It is a
// guess, and need not be right: what comes behind a partition that was not read to its
// end is dropped, and read by the next call.

// scanAtOnce bounds how many partitions a call asks.
const scanAtOnce = 64

// cursorAt is where a call of SCAN or CLUSTERSCAN begins to read a partition.
func (l *Log) cursorAt(cmd *command.Command, p int) []byte {
	if cmd.HasKeys() {
		return []byte(command.CursorOfSlot(l.host.Layout().FirstSlot(p)).String())
	}
	return strconv.AppendUint(nil, l.host.Keyspace.CursorOf(p), 10)
}

// beginClusterScan takes CLUSTERSCAN to the partition of its cursor's slot.
func (l *Log) beginClusterScan(f *inflight, c *engine.Call) {
	p := l.clusterScanPartition(c.Args[1])
	if end := l.scanEnd(c, p); end > p+1 && !command.ScansOneSlot(c.Args) {
		l.beginScans(f, c, p, end)
		return
	}
	f.add(c, p, c.Args, false)
}

// clusterScanPartition returns the partition of a CLUSTERSCAN cursor.
func (l *Log) clusterScanPartition(cursor []byte) int {
	at, _ := command.ReadClusterCursor(cursor) // the handler refuses a faulty one, anywhere
	return l.host.Layout().OfSlot(at.Slot())
}

// scanEnd is the partition before which a call that begins at p should end.
func (l *Log) scanEnd(c *engine.Call, p int) (end int) {
	want := scanCount(c.Args)
	for end = p; end < l.host.Layout().Count() && end-p < scanAtOnce && want > 0; end++ {
		want -= l.host.Keyspace.PartitionKeys(end)
	}
	return end
}

// scanCount is COUNT, as far as it can be read.
func scanCount(args [][]byte) int {
	for i := len(args) - 2; i >= 2; i -= 2 { // every option has one argument, and the last COUNT applies
		if bytes.EqualFold(args[i], []byte("COUNT")) {
			n, _ := protocol.ParseInt(args[i+1])
			return int(min(n, 1<<20))
		}
	}
	return 10
}

// beginScans takes SCAN to the partitions from p up to end, from the first's cursor and
// the others' beginnings.
func (l *Log) beginScans(f *inflight, c *engine.Call, p, end int) {
	cmd := c.Cmd
	readAll := func(p int, next []byte) bool {
		return string(next) == "0" || p+1 < l.host.Layout().Count() && bytes.Equal(next, l.cursorAt(cmd, p+1))
	}
	g := &gather{join: func(g *gather, out *protocol.Writer) { g.scan(out, readAll) }}
	for q := p; q < end; q++ {
		args := c.Args
		if q > p {
			args = append([][]byte(nil), c.Args...)
			args[1] = l.cursorAt(cmd, q)
		}
		b, i := f.put(c, q, args, false)
		g.parts = append(g.parts, part{b: b, i: i, pos: []int{q}})
	}
	f.addSlot(replySlot{gather: g})
}

// scan joins what partitions were read, up to the first that was not read to its end;
// readAll tells that by the cursor it answered.
func (g *gather) scan(out *protocol.Writer, readAll func(p int, next []byte) bool) {
	var cursor []byte
	var found [][]byte
	n := 0
	for _, p := range g.parts {
		_, rest := wire.ArrayOf(p.b.last)
		cursor, rest = wire.NextElement(rest)
		m, keys := wire.ArrayOf(rest)
		n, found = n+m, append(found, keys)
		if !readAll(p.pos[0], wire.BulkOf(cursor)) {
			break
		}
	}
	out.Array(2)
	out.Raw(cursor)
	out.Array(n)
	for _, keys := range found {
		out.Raw(keys)
	}
}
