package shard

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Where all calls of a transaction are known before, each other partition gets its own with the first
// message, and its run may end with that.

// plannedCall is a call that was sent ahead, and its outcome when that has come.
type plannedCall struct {
	call    wire.TxCall
	changes int
	reply   []byte
}

// plan makes the lists of calls to be sent ahead, if that can be done for all.
func (co *coordinator) plan() {
	t, l := co.batch, co.log
	if t.Queue == nil {
		return
	}
	planned := map[int][]plannedCall{}
	add := func(p int, args [][]byte) {
		if p != co.id.Home {
			planned[p] = append(planned[p], plannedCall{call: l.callOf(t.Caller, args)})
		}
	}
	for _, args := range t.Queue {
		cmd, err := l.o.Table.Resolve(args)
		if err != nil || cmd.Flags&(command.AllKeys|command.AtOnce) != 0 || cmd.Apart != nil {
			return
		}
		keys := l.partitionsOf(cmd.KeysOf(args, nil))
		switch {
		case len(keys) == 0:
			return
		case len(keys) == 1:
			add(keys[0], args)
			continue
		}
		join := gatherOf(cmd)
		if join == nil {
			return
		}
		c := engine.Call{Call: command.Call{Cmd: cmd, Args: args}}
		g, apart := l.takeApart(&c, join, false)
		if g == nil {
			return
		}
		for i := range g.parts {
			add(g.parts[i].i, apart[i])
		}
	}
	co.planned = planned
}

// readPlanned takes the outcome of the calls that were sent ahead to a partition.
func readPlanned(calls []plannedCall, d *pack.Reader) {
	for i := range calls {
		x := &calls[i]
		x.changes, x.reply = int(d.Uvarint()), d.Bytes()
	}
}

// takePlanned is the outcome of the next call in a partition. It must be the one that was sent.
func (co *coordinator) takePlanned(p int, args [][]byte) (changes int, reply []byte) {
	list := co.planned[p]
	if len(list) == 0 || !slices.EqualFunc(list[0].call.Args, args, bytes.Equal) {
		co.err = errNotLogged
		return 0, errorReply(errDown)
	}
	co.planned[p] = list[1:]
	return list[0].changes, list[0].reply
}
