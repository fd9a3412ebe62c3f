package shard

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The memory budget of a command (command.Budget) depends on the free memory of one node, so it
// cannot refuse a committed write. The leader therefore forecasts the growth of each batch, and
// speculates a batch that the budget may refuse: only the writes that succeeded are replicated.

// forecast sets the growth of a batch and decides whether to speculate it.
func (pt *partition) forecast(b *batch) {
	l := pt.log
	if l.host.Keyspace.MaxMemory() == 0 {
		return
	}
	r := l.readers.Get().(*reader)
	defer l.readers.Put(r)
	var f command.Forecast
	if x := b.exclusive; x != nil {
		for _, args := range x.Batch.Queue {
			pt.forecastCall(&f, r, x.Batch.DB.Index(), args, false)
		}
	}
	for d, first := (pack.Reader{Rest: b.Body}), true; d.More(); first = false {
		r.args = wire.ReadArgs(&d, r.args)
		pt.forecastCall(&f, r, b.DB, r.args, first)
	}
	clear(r.args[:cap(r.args)])
	if f.FullPrefix != "" && b.isTransaction() {
		pt.refuseTransaction(b, f.FullPrefix)
		return
	}
	if b.growth = f.Bytes; f.Large() && l.host.Keyspace.Evicts() { // the rest of a larger result is evicted afterwards
		pt.log.memory.Inspect(func(plan memory.Plan) {
			b.growth = max(min(f.Bytes, plan.LargestEviction(pt.p)-(b.needs()-f.Bytes)), 0)
		})
	}
	if l.host.Keyspace.Evicts() {
		b.growth += min(f.Small, reserve.Window.Of(l.host.Keyspace.MaxMemory()))
	}
	if f.MayRefuse() {
		b.Flags |= wire.FlagSpeculate
	}
}

// forecastCall adds a call to f if all its keys are in this partition.
func (pt *partition) forecastCall(f *command.Forecast, r *reader, db int, args [][]byte, first bool) {
	l, c := pt.log, &r.call
	if len(args) == 0 {
		return
	}
	cmd := l.host.Table.Lookup(args[0])
	if cmd != nil && len(cmd.Sub) > 0 {
		cmd, _ = l.host.Table.Resolve(args)
	}
	if cmd == nil || cmd.Growth == nil || !cmd.Accepts(len(args)) {
		return
	}
	if cmd.Apart != nil && !l.host.Layout().Single() && cmd.Apart(args) != nil {
		return
	}
	c.Keys = cmd.KeysOf(args, c.Keys[:0])
	defer clear(c.Keys)
	for _, key := range c.Keys {
		if l.host.Layout().Of(key) != pt.p {
			return
		}
	}
	pt.prepare(r, &batch{Batch: wire.Batch{DB: db}})
	c.Cmd, c.Args = cmd, args
	l.host.Engine.Forecast(f, c, first)
	c.Args = nil
}

// minLimitedAnswer is the size from which an answer counts against the limit of its session.
const minLimitedAnswer = 64 << 10

// limitAnswer replaces the answer of a read-only batch with errors if its session has collected too
// much from all partitions together. Each leader limits only the answer of one batch.
func (f *inflight) limitAnswer(b *batch) {
	size := int64(len(b.answer))
	if size < minLimitedAnswer || b.Has(wire.FlagWrites) {
		return
	}
	own := f.log.host.NewBudget(0)
	limit := max(own.ReplyLimit(), reserve.PipelineReplies.Of(f.log.host.Keyspace.MaxMemory()))
	if total := f.answerBytes.Add(size); total > limit && total > size {
		b.answer = wire.Refuse(b.Count, command.ErrReplyMemory(limit))
	}
}
