package shard

import (
	"math"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/budget"
)

// A prefix quota is a limit of the memory planner, like maxmemory, so writes wait for it and
// leaders evict for it in the same way. This file finds the quotas that a write counts against.

// writeOf returns the memory that a batch may need.
func (pt *partition) writeOf(b *batch) budget.Write {
	w := budget.Write{Partition: pt.p, Bytes: b.needs()}
	if b.exclusive != nil || !pt.log.ks.Bounded() {
		return w
	}
	var args [][]byte
	var prefixes []string
	for d := (pack.Reader{Rest: b.body}); d.More(); {
		args = readArgs(&d, args)
		if cmd := pt.growingCommand(args); cmd != nil {
			prefixes = pt.quotaPrefixes(cmd, args, prefixes[:0])
			for _, prefix := range prefixes {
				w.AddPrefix(prefix, engine.NeedOf(args))
			}
		}
	}
	return w
}

// growingCommand returns the command that args call, or nil if it never needs memory.
func (pt *partition) growingCommand(args [][]byte) *command.Command {
	if cmd, err := pt.log.o.Table.Resolve(args); err == nil && cmd.Is(command.DenyOOM) {
		return cmd
	}
	return nil
}

// quotaPrefixes appends the distinct prefixes with a quota that a command writes to.
func (pt *partition) quotaPrefixes(cmd *command.Command, args [][]byte, list []string) []string {
	cmd.EachWritten(args, func(key []byte) bool {
		if _, prefix := pt.log.ks.Fit(key, 0); prefix != "" && !slices.Contains(list, prefix) {
			list = append(list, prefix)
		}
		return true
	})
	return list
}

// publishQuotas tells the keyspace how much room each quota has. Scripts and transactions check
// their commands there while they run. It must be called with memory.mu held.
func (l *Log) publishQuotas(local budget.Local) {
	if !l.ks.Bounded() {
		return
	}
	l.ks.Hosted(len(local.Led) + len(local.Followed))
	for _, p := range slices.Concat(local.Led, local.Followed) {
		for _, u := range p.Groups[1:] {
			if room := l.memory.planner.MaxWrite(p.ID, u.Prefix); room != math.MaxInt64 {
				l.ks.SetPrefixRoom(p.ID, u.Prefix, u.Stored, room)
			}
		}
	}
}
