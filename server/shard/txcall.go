package shard

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// Messages of a transaction between its coordinator and the leaders of other partitions (callTx):
//
//	what u8 | transaction | partition | whatever belongs to it
//
// They are answered with a status and what belongs to that.

// txDo says what a message is for. The first three may come together.
type txDo uint8

const (
	txJoin    txDo = 1 << iota // begin a run: memory | guards
	txCalls                    // run calls, one behind the other
	txPrepare                  // the run ends: log what it has changed
	txTry                      // of a run that begins: not if others are there
	txAbort                    // the transaction does not count
	txCommit                   // it counts
	txAsk                      // does it count? To its home
	txAtOnce                   // of a run that begins: others are locked beside it, in no order
)

// txStatus is how a message was answered.
type txStatus uint8

const (
	txDone      txStatus = iota // prepared u8 | (changes, (length, reply))*
	txMoved                     // nothing counts: the partition is led elsewhere, or the run has ended
	txBroken                    // a guard was broken
	txBusy                      // a transaction there has run for too long
	txFull                      // there is no memory
	txRefused                   // the text of an error: it can never be run
	txUnderway                  // not decided yet
	txCommitted                 // it counts
	txAborted                   // it does not
)

// txCall is a call of a transaction, as it is sent:
//
//	flags u8 | database | client | node u64 | arguments, (length, bytes)*
type txCall struct {
	flags  uint8
	db     int
	client uint64
	node   uint64
	args   [][]byte
}

const (
	txRESP3 uint8 = 1 << iota
	txNoTouch
	txScripted
	txCut        // runs no command, but adds the partition to the cut whose ID is in client
	txRepeat     // repeats a read whose hits and misses are already counted
	txBlockReads // runs no command, but makes all reads of the partition wait for the transaction
	txUsage      // runs no command, but appends engine.Tx.Memory to the answer as a u64
)

// callOf is a call with the arguments given, which may be fewer than its own.
func (l *Log) callOf(c *engine.Call, args [][]byte) txCall {
	x := txCall{db: c.DB.Index(), client: c.Origin, node: c.Node, args: args}
	if x.node == 0 {
		x.node = l.origin
	}
	if c.Out.Proto() == 3 {
		x.flags |= txRESP3
	}
	if c.NoTouch {
		x.flags |= txNoTouch
	}
	if c.Scripted {
		x.flags |= txScripted
	}
	return x
}

// size returns an upper bound of the call's encoded size.
func (x *txCall) size() int {
	size := 1 + 4*binary.MaxVarintLen64
	for _, a := range x.args {
		size += binary.MaxVarintLen32 + len(a)
	}
	return size
}

func (x *txCall) append(b []byte) []byte {
	b = slices.Grow(b, x.size())
	b = binary.AppendUvarint(append(b, x.flags), uint64(x.db))
	b = binary.AppendUvarint(b, x.client)
	b = binary.LittleEndian.AppendUint64(b, x.node)
	b = binary.AppendUvarint(b, uint64(len(x.args)))
	for _, a := range x.args {
		b = pack.AppendBytes(b, a)
	}
	return b
}

// longest returns the call's longest argument.
func (x *txCall) longest() []byte {
	return slices.MaxFunc(x.args, func(a, b []byte) int { return len(a) - len(b) })
}

func readTxCall(d *pack.Reader) txCall {
	x := txCall{flags: d.Byte(), db: int(d.Uvarint() & (1<<31 - 1)), client: d.Uvarint(), node: d.U64()}
	x.args = readArgs(d, nil)
	return x
}

// resolveStep finds the command of a call of a transaction.
func (l *Log) resolveStep(args [][]byte) (*command.Command, error) {
	if l.o.StepCommand != nil {
		if cmd := l.o.StepCommand(args[0]); cmd != nil {
			return cmd, nil
		}
	}
	return l.o.Table.Resolve(args)
}

// runTxCall runs a call of a transaction over several partitions in one of them, and appends how it ended.
func (l *Log) runTxCall(run func(*engine.Call), b *engine.Batch, x txCall, answer []byte) []byte {
	var out protocol.Writer
	out.SetProto(2 + int(x.flags&txRESP3))
	c := engine.Call{Call: command.Call{
		Args: x.args, DB: b.DB, Now: b.Now, Rand: command.NewRand(l.seed.Add(seedStep)), Out: &out,
		Settings: l.o.Settings(), NoTouch: x.flags&txNoTouch != 0, Scripted: x.flags&txScripted != 0,
	}}
	c.Origin, c.Node = x.client, x.node
	c.Budget = l.newBudget(len(answer))
	cmd, err := l.resolveStep(x.args)
	switch {
	case err != nil:
		out.Error(err)
	case cmd.Run == nil || x.db >= b.DB.Databases():
		out.Error(protocol.UnknownCommand(x.args))
	default:
		b.DB.Select(x.db)
		c.Cmd = cmd
		l.collectBeforeApply(x.longest())
		if x.flags&txRepeat != 0 {
			defer b.DB.MuteLookups(b.DB.MuteLookups(true))
		}
		run(&c)
	}
	if n := out.Len(); n > len(answer) { // leave room for the numbers and the status byte
		answer = slices.Grow(answer, n+2*binary.MaxVarintLen64+1)
	}
	answer = binary.AppendUvarint(answer, uint64(c.Changes))
	return out.AppendTo(binary.AppendUvarint(answer, uint64(out.Len())))
}
