package shard

import (
	"bytes"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Most transactions are a few plain commands on one slot, without WATCH. Nothing of them depends on who runs
// them, so they need not be run ahead: they are an atomic batch, which travels as any other, and which each
// replica runs under one hold of the partition's stripes. Many are in flight, and no read waits for them.
//
// Such a batch begins with a command of one empty word, which no client can send. Its reply is the head of
// EXEC's array, or the error that the whole batch was refused with.

// beginAtomic is that command, encoded.
const beginAtomic = "\x01\x00"

func (b *batch) isAtomic() bool { return bytes.HasPrefix(b.Body, []byte(beginAtomic)) }

// ProposeAtomic is Propose of calls that happen at one instant; c says whose they are. Their Inflight must be empty. It
// gets a reply for the head of the array and, unless that is an error, one for each call. False: it takes
// Transact to run them, and nothing was done.
func (l *Log) ProposeAtomic(c *engine.Call, calls [][][]byte) bool {
	p, flags, ok := l.planAtomic(calls)
	if !ok {
		return false
	}
	l.demand.CountIn(p, c.Home)
	f, _ := c.Inflight.(*inflight)
	if f == nil {
		f = l.inflights.Get().(*inflight)
		defer l.awaitInflight(f, c.Out)
	}
	b, head := f.put(c, p, [][]byte{{}}, false)
	b.Flags |= flags
	f.addSlot(replySlot{b: b, i: head, elements: len(calls)})
	for _, args := range calls {
		b.Add(args)
		f.addSlot(replySlot{b: b, i: b.Count - 1})
	}
	return true
}

// planAtomic returns the partition and the flags of an atomic batch of these calls, if they can be one. It
// has lockedFor commands at most, since whoever reads the stripe waits for all.
func (l *Log) planAtomic(calls [][][]byte) (p int, flags uint8, ok bool) {
	if len(calls) > lockedFor || !l.host.Up() || !l.host.Supports(meta.FeatureRelease5) {
		return 0, 0, false
	}
	var keys [][]byte
	var size int64
	for _, args := range calls {
		cmd, err := l.host.Table.Resolve(args)
		if err != nil || !isPlainCall(cmd, args) {
			return 0, 0, false
		}
		if cmd.Is(command.Write) {
			flags |= wire.FlagWrites
		}
		if cmd.Is(command.DenyOOM) {
			flags |= wire.FlagMemory
		}
		keys, size = cmd.KeysOf(args, keys), size+wire.ArgBytes(args)
	}
	if flags&wire.FlagWrites == 0 || len(keys) == 0 || !l.host.Layout().Together(keys) || size > wire.MaxEntry || l.host.CheckWriteSize(size) != nil {
		return 0, 0, false
	}
	return l.host.Layout().Of(keys[0]), flags, true
}

// isPlainCall tells whether a call touches no keys but those that it names, soon ends, and does the same on every replica.
func isPlainCall(cmd *command.Command, args [][]byte) bool {
	const others = command.AllKeys | command.AtOnce | command.Unbounded | command.Blocking
	return cmd.Run != nil && cmd.HasKeys() && cmd.Flags&others == 0 && cmd.Apart == nil && !speculates(cmd, args)
}

// replayAtomic is runBatch of an atomic batch.
func (pt *partition) replayAtomic(e *wire.Entry, b *batch, answer []byte) []byte {
	pt.prefetch.skip(b.Count)
	pt.call.DB.LockAll()
	defer pt.call.DB.Unlock()
	if pt.Observers.hold() {
		defer pt.Observers.release(true)
	}
	return pt.runAtomic(e, b, answer, func(c *engine.Call) {
		pt.log.host.Engine.Replay(c)
		pt.markCall(e, c, true)
	})
}

// speculateAtomic is runBatchHere of an atomic batch. Those who wait for its keys are served when all of it is done.
func (pt *partition) speculateAtomic(e *wire.Entry, b *batch, kept *[]byte) {
	pt.log.host.Engine.SpeculateBatch(&engine.Batch{DB: pt.call.DB, Now: e.Now, Body: func(tx *engine.Tx) {
		b.answer = pt.runAtomic(e, b, b.answer[:0], tx.RunHere)
	}}, kept)
}

// runAtomic runs the commands of an atomic batch, whose stripes are locked, and appends their replies.
func (pt *partition) runAtomic(e *wire.Entry, b *batch, answer []byte, run func(*engine.Call)) []byte {
	if b.Has(wire.FlagNoMemory) {
		return append(answer, wire.Refuse(b.Count, protocol.ErrOOM)...)
	}
	c := &pt.call
	pt.setClient(b)
	pt.out.Array(b.Count - 1)
	answer = pt.flatten(&pt.out, answer)
	for d := (pack.Reader{Rest: b.Body[len(beginAtomic):]}); d.More(); {
		pt.args = wire.ReadArgs(&d, pt.args)
		c.Rand = command.NewRand(e.Seed)
		e.Seed += host.SeedStep
		if cmd, err := pt.resolve(b); err != nil {
			pt.out.Error(err)
		} else {
			c.Cmd, c.Args = cmd, pt.args
			forkRand(&c.Call)
			pt.expectMark(cmd, pt.args)
			run(c)
		}
		answer = pt.flatten(&pt.out, answer)
	}
	return answer
}
