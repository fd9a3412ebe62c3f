package shard

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Releases up to 0.4.0 log a simple transaction as an atomic batch, which each replica runs under one hold of the
// partition's stripes. This release creates none, but finds them in stored logs and receives them during an upgrade.
//
// Such a batch begins with a command of one empty word, which no client can send. Its reply is the head of
// EXEC's array, or the error that the whole batch was refused with.

// beginAtomic is that command, encoded.
const beginAtomic = "\x01\x00"

func (b *batch) isAtomic() bool { return bytes.HasPrefix(b.Body, []byte(beginAtomic)) }

// replayAtomic is runBatch of an atomic batch.
func (pt *partition) replayAtomic(e *wire.Entry, b *batch, answer []byte) []byte {
	pt.prefetch.skip(b.Count)
	pt.call.DB.LockAll()
	defer pt.call.DB.Unlock()
	tap := pt.tap.Load()
	tap.hold()
	defer tap.release()
	return pt.runAtomic(e, b, answer, func(c *engine.Call) {
		pt.log.engine.Replay(c)
		pt.markCall(e, c, true)
	})
}

// speculateAtomic is runBatchHere of an atomic batch. Those who wait for its keys are served when all of it is done.
func (pt *partition) speculateAtomic(e *wire.Entry, b *batch, kept *[]byte) {
	pt.log.engine.SpeculateBatch(&engine.Batch{DB: pt.call.DB, Now: e.Now, Body: func(tx *engine.Tx) {
		b.answer = pt.runAtomic(e, b, b.answer[:0], tx.RunHere)
	}}, kept)
}

// runAtomic runs the commands of an atomic batch, whose stripes are locked, and appends their replies.
func (pt *partition) runAtomic(e *wire.Entry, b *batch, answer []byte, run func(*engine.Call)) []byte {
	if b.Has(wire.FlagNoMemory) {
		return append(answer, refuse(b.Count, protocol.ErrOOM)...)
	}
	c := &pt.call
	pt.setClient(b)
	pt.out.Array(b.Count - 1)
	answer = pt.flatten(&pt.out, answer)
	for d := (pack.Reader{Rest: b.Body[len(beginAtomic):]}); d.More(); {
		pt.args = wire.ReadArgs(&d, pt.args)
		c.Rand = command.NewRand(e.Seed)
		e.Seed += seedStep
		if cmd, err := pt.resolve(b); err != nil {
			pt.out.Error(err)
		} else {
			c.Cmd, c.Args = cmd, pt.args
			pt.expectMark(cmd, pt.args)
			run(c)
		}
		answer = pt.flatten(&pt.out, answer)
	}
	return answer
}
