package replica

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// replayAtomic is runBatch for an atomic batch.
func (ex *executor) replayAtomic(e *wire.Entry, b *Request, answer []byte) []byte {
	ex.prefetch.skip(b.Count)
	ex.call.DB.LockAll()
	defer ex.call.DB.Unlock()
	if ex.observers.hold() {
		defer ex.observers.release(true)
	}
	return ex.runAtomic(e, b, answer, func(c *engine.Call) {
		ex.host.Engine.Replay(c)
		ex.marks.MarkCall(e, c, true)
	})
}

// runAtomic runs the commands of an atomic batch, whose stripes are locked, and appends their replies.
func (ex *executor) runAtomic(e *wire.Entry, b *Request, answer []byte, run func(*engine.Call)) []byte {
	if b.Has(wire.FlagNoMemory) {
		return append(answer, wire.Refuse(b.Count, protocol.ErrOOM)...)
	}
	ex.setClient(b)
	ex.out.Array(b.Count - 1)
	answer = flatten(&ex.out, answer)
	for d := (pack.Reader{Rest: b.Body[len(wire.BeginAtomic):]}); d.More(); {
		ex.args = wire.ReadArgs(&d, ex.args)
		if cmd := ex.prepareCall(e, b); cmd != nil {
			ex.marks.ExpectMark(cmd, ex.args)
			began := ex.host.Slow.BeginCall(&ex.call)
			run(&ex.call)
			ex.host.Slow.EndCall(&ex.call, began)
		}
		answer = ex.appendReply(answer)
	}
	return answer
}
