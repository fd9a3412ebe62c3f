package replica

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// The memory budget of a command (command.Budget) depends on the free memory of one node, so it
// cannot refuse a committed write. The leader therefore forecasts the growth of each batch, and
// speculates a batch that the budget may refuse: only the writes that succeeded are replicated.

// forecast sets the growth of a batch and decides whether to speculate it.
func (a *admission) forecast(b *Request) {
	if a.host.Keyspace.MaxMemory() == 0 {
		return
	}
	rd := a.readers.Get().(*reader)
	defer a.readers.Put(rd)
	var f command.Forecast
	if x := b.turn; x != nil {
		for _, args := range x.Batch.Queue {
			a.forecastCall(&f, rd, x.Batch.DB.Index(), args, false)
		}
	}
	for d, first := (pack.Reader{Rest: b.Body}), true; d.More(); first = false {
		rd.args = wire.ReadArgs(&d, rd.args)
		a.forecastCall(&f, rd, b.DB, rd.args, first)
	}
	clear(rd.args[:cap(rd.args)])
	if f.FullPrefix != "" && b.isTransaction() {
		a.refuseTransaction(b, f.FullPrefix)
		return
	}
	if b.growth = f.Bytes; f.Large() && a.host.Keyspace.Evicts() { // the rest of a larger result is evicted afterwards
		a.controller.Inspect(func(plan memory.Plan) {
			b.growth = max(min(f.Bytes, plan.LargestEviction(a.p)-(b.needs()-f.Bytes)), 0)
		})
	}
	if a.host.Keyspace.Evicts() {
		b.growth += min(f.Small, reserve.Window.Of(a.host.Keyspace.MaxMemory()))
	}
	if f.MayRefuse() {
		b.Flags |= wire.FlagSpeculate
	}
}

// forecastCall adds a call to f if all its keys are in this partition.
func (a *admission) forecastCall(f *command.Forecast, rd *reader, db int, args [][]byte, first bool) {
	c := &rd.call
	if len(args) == 0 {
		return
	}
	cmd := a.host.Table.Lookup(args[0])
	if cmd != nil && len(cmd.Sub) > 0 {
		cmd, _ = a.host.Table.Resolve(args)
	}
	if cmd == nil || cmd.Growth == nil || !cmd.Accepts(len(args)) {
		return
	}
	if cmd.Apart != nil && !a.host.Layout().Beside(a.p).Single() && cmd.Apart(args) != nil {
		return
	}
	c.Keys = cmd.KeysOf(args, c.Keys[:0])
	defer clear(c.Keys)
	for _, key := range c.Keys {
		if a.host.Layout().Beside(a.p).Of(key) != a.p {
			return
		}
	}
	rd.prepare(a.clock, &Request{Batch: wire.Batch{DB: db}})
	c.Cmd, c.Args = cmd, args
	a.host.Engine.Forecast(f, c, first)
	c.ForgetArgs()
}

// measureReplies returns the size that the replies of a batch would have now.
func (a *admission) measureReplies(b *Request) (size int64) {
	rd := a.readers.Get().(*reader)
	defer a.readers.Put(rd)
	rd.prepare(a.clock, b)
	c := &rd.call
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		rd.args = wire.ReadArgs(&d, rd.args)
		cmd, err := a.host.Table.Resolve(rd.args)
		if err != nil || !cmd.ReturnsData(rd.args) {
			continue
		}
		c.Keys = cmd.KeysOf(rd.args, c.Keys[:0])
		c.DB.LockKeys(c.Keys)
		if size += c.ReplySize(cmd, rd.args, c.Keys, b.Allowance/int64(2*b.Count+1)); size >= reserve.Slack {
			c.DB.Begin(c.Now, false)
			for _, key := range c.Keys { // the eviction for the reply should prefer other keys
				c.DB.GetForWrite(key)
			}
		}
		c.DB.Unlock()
	}
	rd.args, c.Keys = wire.Emptied(rd.args), wire.Emptied(c.Keys)
	return size
}

// defersWrite answers a batch with the size of its replies if they exceed its allowance, and reports whether it did.
func (a *admission) defersWrite(b *Request) bool {
	if b.Allowance == 0 {
		return false
	}
	size := a.measureReplies(b)
	if size <= b.Allowance {
		return false
	}
	b.Done(host.DeferredError(size))
	return true
}
