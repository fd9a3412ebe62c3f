package shard

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The leader replaces a command that cannot fit by a refusal, so that all replicas return the
// same error and none of them receives the value. A refusal has an empty name, which no client
// can send:
//
//	"" prefix      the quota of the prefix is used up
//	"" "" error    any other error; since meta.FeatureRelease6

// refusalError returns the error that a refusal stands for, or nil if args are a command.
func refusalError(args [][]byte) error {
	switch {
	case len(args) < 2 || len(args[0]) > 0:
		return nil
	case len(args) == 2:
		return protocol.PrefixFull(string(args[1]))
	}
	return protocol.Error(args[2])
}

// refuseExcess replaces the commands of a batch that cannot fit, and returns the memory that
// the others need. A transaction is refused as a whole.
func (pt *partition) refuseExcess(b *batch, plan memory.Plan) budget.Write {
	if b.isTransaction() {
		w := pt.writeOf(b)
		for _, p := range w.Prefixes {
			if p.Bytes > plan.MaxWrite(pt.p, p.Prefix) {
				pt.refuseTransaction(b, p.Prefix)
				return budget.Write{Partition: pt.p}
			}
		}
		return w
	}
	var args [][]byte
	var kept wire.Batch
	w, grows := budget.Write{Partition: pt.p}, false
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		args = wire.ReadArgs(&d, args)
		if cmd, err := pt.log.host.Table.Resolve(args); err != nil {
			kept.Add(args)
		} else if refusal := pt.refusalOf(cmd, args, &w, plan); refusal != nil {
			kept.Add(refusal)
		} else {
			kept.Add(args)
			grows = grows || cmd.Is(command.DenyOOM)
		}
	}
	b.ReplaceCommands(&kept)
	if grows {
		w.Bytes = b.needs()
	}
	return w
}

func (b *batch) isTransaction() bool { return b.exclusive != nil || b.isAtomic() }

// refuseTransaction makes a whole transaction fail because the quota of a prefix is used up.
func (pt *partition) refuseTransaction(b *batch, prefix string) {
	pt.log.host.Keyspace.Refused(prefix)
	b.Flags |= wire.FlagNoMemory
	if b.exclusive != nil {
		b.exclusive.fullPrefix = prefix
		return
	}
	var refusals wire.Batch
	for range b.Count { // the first one replaces beginAtomic, whose reply stands for the whole batch
		refusals.Add([][]byte{nil, []byte(prefix)})
	}
	b.ReplaceCommands(&refusals)
}

// refusalOf returns the refusal of a command that does not fit behind w. Otherwise it returns
// nil and adds the command to the prefixes of w.
func (pt *partition) refusalOf(cmd *command.Command, args [][]byte, w *budget.Write, plan memory.Plan) [][]byte {
	l, need := pt.log, engine.NeedOf(args)
	if room := plan.MaxWrite(pt.p, ""); cmd.Is(command.DenyOOM) && need > wire.MaxEntry && need+need/8 > room && l.host.Supports(meta.FeatureRelease6) {
		return [][]byte{nil, nil, []byte(host.ErrNoRoom(need+need/8, max(room, 0)))}
	}
	quotas := l.host.Engine.AddQuotaNeeds(nil, pt.p, cmd, args)
	for _, q := range quotas {
		prefix := q.Prefix
		room := plan.MaxWrite(pt.p, prefix)
		if !l.host.Keyspace.Group(prefix).Evicts {
			room -= w.BytesOf(prefix)
		}
		if need > room {
			l.host.Keyspace.Refused(prefix)
			return [][]byte{nil, []byte(prefix)}
		}
	}
	for _, q := range quotas {
		// A pipeline may be larger than a quota that evicts. The excess is evicted afterwards.
		w.AddPrefix(q.Prefix, min(need, plan.MaxWrite(pt.p, q.Prefix)-w.BytesOf(q.Prefix)))
	}
	return nil
}
