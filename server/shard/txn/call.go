package txn

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// callRunner runs single calls in a locked partition.
type callRunner struct {
	Commands
	host *host.Host
	cuts *Cuts
}

// callOf returns the message form of a call with the given arguments, which may be a subset of its own.
func (cr *callRunner) callOf(c *engine.Call, args [][]byte) wire.TxCall {
	x := wire.TxCall{DB: c.DB.Index(), Client: c.Origin, Node: c.Node, Args: args}
	if x.Node == 0 {
		x.Node = cr.host.Origin()
	}
	if c.Out.Proto() == 3 {
		x.Flags |= wire.CallRESP3
	}
	if c.NoTouch {
		x.Flags |= wire.CallNoTouch
	}
	if c.Scripted {
		x.Flags |= wire.CallScripted
	}
	return x
}

// resolveStep finds the command of a call of a transaction.
func (cr *callRunner) resolveStep(args [][]byte) (*command.Command, error) {
	if cr.StepCommand != nil {
		if cmd := cr.StepCommand(args[0]); cmd != nil {
			return cmd, nil
		}
	}
	return cr.host.Table.Resolve(args)
}

// txCallState holds the large temporary values of runTxCall, so that they can be pooled.
type txCallState struct {
	call engine.Call
	out  protocol.Writer
}

var txCallStates = sync.Pool{New: func() any { return new(txCallState) }}

func (s *txCallState) release() {
	*s = txCallState{}
	txCallStates.Put(s)
}

// runTxCall runs a call of a cross-partition transaction in one partition, and appends its result to
// answer.
func (cr *callRunner) runTxCall(run func(*engine.Call), b *engine.Batch, x wire.TxCall, answer []byte) []byte {
	state := txCallStates.Get().(*txCallState)
	defer state.release()
	c, out := &state.call, &state.out
	out.SetProto(2 + int(x.Flags&wire.CallRESP3))
	*c = engine.Call{Call: command.Call{
		Args: x.Args, DB: b.DB, Now: b.Now, Rand: command.NewRand(cr.host.NewSeed()), Out: out,
		Settings: cr.host.Settings(), NoTouch: x.Flags&wire.CallNoTouch != 0, Scripted: x.Flags&wire.CallScripted != 0,
	}}
	c.Origin, c.Node = x.Client, x.Node
	if c.Budget = cr.host.NewBudget(len(answer)); c.Scripted { // its writes are limited together
		c.Budget.ResumeBatch(b.DatasetBefore)
	}
	cmd, err := cr.resolveStep(x.Args)
	switch {
	case err != nil:
		out.Error(err)
	case cmd.Run == nil || x.DB >= b.DB.Databases():
		out.Error(protocol.UnknownCommand(x.Args))
	default:
		b.DB.Select(x.DB)
		c.Cmd = cmd
		cr.host.CollectBeforeApply(x.Longest())
		if x.Flags&wire.CallRepeat != 0 {
			defer b.DB.MuteLookups(b.DB.MuteLookups(true))
		}
		began := cr.host.Slow.BeginCall(c)
		run(c)
		cr.host.Slow.EndCall(c, began)
	}
	if reply, whole := out.Bytes(); whole && len(reply) > max(wire.MaxEntry, len(answer)) { // take over the buffer
		answer = binary.AppendUvarint(answer, uint64(c.Changes))
		return slices.Insert(reply, 0, binary.AppendUvarint(answer, uint64(len(reply)))...)
	}
	if n := out.Len(); n > len(answer) { // leave room for the numbers and a usage report
		answer = slices.Grow(answer, n+2*binary.MaxVarintLen64+usageLen)
	}
	answer = binary.AppendUvarint(answer, uint64(c.Changes))
	return out.AppendTo(binary.AppendUvarint(answer, uint64(out.Len())))
}
