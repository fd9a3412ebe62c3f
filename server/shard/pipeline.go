package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
)

// MayOvertake reports whether a command could take effect before one of the collected calls if they
// were submitted together. The calls for one partition form a batch, which runs in order, but the
// batches of different partitions run concurrently. If writesOnly is set, reads may be overtaken.
func (l *Log) MayOvertake(calls engine.Inflight, cmd *command.Command, args [][]byte, writesOnly bool) bool {
	p, one := l.solePartition(cmd, args)
	return slices.ContainsFunc(calls.(*inflight).batches, func(b *batch) bool {
		return (!one || b.p != p) && (!writesOnly || b.Has(wire.FlagWrites))
	})
}

// SharesCommit reports whether a command on keys can join a batch that began with the key first, without calls
// between leaders. If only the placement of the leaders prevents that, it counts as demand for gathering them.
func (l *Log) SharesCommit(first []byte, keys [][]byte, oneSlot bool) bool {
	if l.host.Layout().Single() || !l.host.Up() {
		return l.host.Up()
	}
	if oneSlot {
		return l.host.Layout().Together(keys) && protocol.Slot(first) == protocol.Slot(keys[0])
	}
	home := l.host.Layout().Of(first)
	for _, key := range keys {
		switch p := l.host.Layout().Of(key); {
		case p == home:
		case !l.host.SameReplicas(home, p):
			return false
		case l.leaders.Leader(p) != l.leaders.Leader(home):
			l.demand.CountLinks([]int{home, p}, 1)
			return false
		}
	}
	return true
}

// Scatters reports whether Propose or Read would split a command such as MSET among several
// partitions. It returns false until every node can run such a command as a forwarded transaction.
func (l *Log) Scatters(cmd *command.Command, args [][]byte) bool {
	if !scatter.Splits(cmd) {
		return false
	}
	_, one := l.solePartition(cmd, args)
	return !one && l.host.Supports(meta.FeatureRelease6)
}

// solePartition returns the partition of a command's keys, and whether there is exactly one.
func (l *Log) solePartition(cmd *command.Command, args [][]byte) (p int, one bool) {
	switch {
	case l.host.Layout().Single():
		return 0, true
	case cmd.Is(command.AllKeys):
		return 0, false
	case cmd.OneKey() != 0:
		return l.host.Layout().Of(args[cmd.OneKey()]), true
	}
	keys := cmd.KeysOf(args, nil)
	if len(keys) == 0 {
		return 0, false
	}
	p = l.host.Layout().Of(keys[0])
	return p, l.host.Layout().AllIn(p, keys[1:])
}
