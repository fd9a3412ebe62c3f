package shard

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
)

// If all calls of a transaction are known in advance, each other partition receives its calls with the
// first message. That message may also end its run.

// plannedCall is a call that was sent ahead, together with its result once that has arrived.
type plannedCall struct {
	call    wire.TxCall
	changes int
	reply   []byte
}

// plan lists the calls to send ahead, unless one of them cannot be planned.
func (co *coordinator) plan() {
	t, l := co.batch, co.log
	if t.Queue == nil {
		return
	}
	planned := map[int][]plannedCall{}
	add := func(p int, cmd *command.Command, args [][]byte) {
		if p != co.id.Home {
			planned[p] = append(planned[p], plannedCall{call: l.callOf(t.Caller, args)})
		} else if !isPlainRead(cmd) {
			co.homeWrites.add(cmd, args)
		}
	}
	for _, args := range t.Queue {
		cmd, err := l.host.Table.Resolve(args)
		if err != nil || cmd.Flags&(command.AllKeys|command.AtOnce) != 0 || cmd.Apart != nil {
			return
		}
		co.noteWrites(cmd, args)
		keys := l.host.Layout().OfKeys(cmd.KeysOf(args, nil))
		switch {
		case len(keys) == 0:
			return
		case len(keys) == 1:
			add(keys[0], cmd, args)
			continue
		}
		if !scatter.Splits(cmd) {
			return
		}
		c := engine.Call{Call: command.Call{Cmd: cmd, Args: args}}
		g, apart := scatter.Split(l.host.Layout(), c.Cmd, c.Args, false)
		if g == nil {
			return
		}
		for i := range g.Parts {
			add(g.Parts[i].Partition, cmd, apart[i])
		}
	}
	co.planned = planned
}

// hidePlannedWrites makes reads wait for the keys that the transaction is about to change in the home. It
// must be called before the message that ends another partition's run, because a partition without
// changes is unlocked immediately. A client could otherwise write there after the transaction, and then
// read the home as it was before the transaction.
func (co *coordinator) hidePlannedWrites() {
	co.turn.open.speculation.hide(co.homeWrites)
}

// readPlanned decodes the results of the calls that were sent ahead to a partition.
func readPlanned(calls []plannedCall, d *pack.Reader) {
	for i := range calls {
		x := &calls[i]
		x.changes, x.reply = int(d.Uvarint()), d.Bytes()
	}
}

// takePlanned returns the result of the next planned call in a partition. The attempt fails if args are not
// that call.
func (co *coordinator) takePlanned(p int, args [][]byte) (changes int, reply []byte) {
	list := co.planned[p]
	if len(list) == 0 || !slices.EqualFunc(list[0].call.Args, args, bytes.Equal) {
		co.err = host.ErrNotLogged
		return 0, wire.ErrorReply(host.ErrDown)
	}
	co.planned[p] = list[1:]
	return list[0].changes, list[0].reply
}
