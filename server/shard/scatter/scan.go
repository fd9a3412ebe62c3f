package scatter

import (
	"bytes"
	"strconv"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// NewScan returns the gather for a SCAN or CLUSTERSCAN of consecutive partitions.
func NewScan(l layout.Layout, ks *store.Keyspace, cmd *command.Command) *Gather {
	readAll := func(p int, next []byte) bool {
		return string(next) == "0" || l.Has(p+1) && bytes.Equal(next, CursorAt(l, ks, cmd, p+1))
	}
	return &Gather{join: func(g *Gather, out *protocol.Writer) { g.scan(out, readAll) }}
}

// scan joins the pages of the partitions, up to the first one whose cursor shows that it has more keys.
func (g *Gather) scan(out *protocol.Writer, readAll func(p int, next []byte) bool) {
	var cursor []byte
	var found [][]byte
	n := 0
	for _, p := range g.Parts {
		_, rest := wire.ArrayOf(p.Reply)
		cursor, rest = wire.NextElement(rest)
		m, keys := wire.ArrayOf(rest)
		n, found = n+m, append(found, keys)
		if !readAll(p.Partition, wire.BulkOf(cursor)) {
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

// CursorAt returns the SCAN or CLUSTERSCAN cursor for the start of partition p.
func CursorAt(l layout.Layout, ks *store.Keyspace, cmd *command.Command, p int) []byte {
	if cmd.HasKeys() {
		return []byte(command.CursorOfSlot(l.FirstSlot(p)).In(ks))
	}
	return strconv.AppendUint(nil, ks.ClientCursor(ks.CursorOf(p)), 10)
}

// ScanPartition returns the partition of a SCAN cursor, which may not exist.
func ScanPartition(l layout.Layout, ks *store.Keyspace, cursor []byte) (p int, valid bool) {
	n, valid := command.Cursor(cursor)
	position, _ := ks.Position(n)
	return ks.PartitionAt(l.Kind(), position), valid
}

// ClusterScanPartition returns the partition of a CLUSTERSCAN cursor.
func ClusterScanPartition(l layout.Layout, cursor []byte) int {
	at, _ := command.ReadClusterCursor(cursor) // any partition rejects an invalid cursor
	return l.OfSlot(at.Slot())
}

// ScanCount returns the COUNT option of a scan, or its default. It does not validate the arguments.
func ScanCount(args [][]byte) int {
	for i := len(args) - 2; i >= 2; i -= 2 { // every option has one argument, and the last COUNT applies
		if bytes.EqualFold(args[i], []byte("COUNT")) {
			n, _ := protocol.ParseInt(args[i+1])
			return int(min(n, 1<<20))
		}
	}
	return 10
}
