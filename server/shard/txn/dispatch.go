package txn

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
)

// callsPerPause is the number of calls after which the home admits waiting reads of unchanged keys. A transaction
// with only local participants would otherwise never yield.
const callsPerPause = 128

// Run implements engine.Remote. It runs a call in the partitions of its keys, unless they are all in the home.
func (co *coordinator) Run(tx *engine.Tx, c *engine.Call) (ran bool) {
	if co.calls++; co.calls%callsPerPause == 0 && !co.failed() {
		co.yield(func() {})
	}
	co.limitRoundTrips()
	co.checkOverdraft(&c.Budget)
	if co.failed() { // the home may not be locked any more
		c.Out.Error(host.ErrDown)
		return true
	}
	partitions, mark, p := co.layout(), c.Out.Mark(), co.id.Home
	co.written.note(partitions, c.Cmd, c.Args)
	if c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0]); len(c.Keys) > 0 {
		p = partitions.Of(c.Keys[0])
	}
	switch {
	case c.Cmd.Is(command.AllKeys):
		co.runOnKeyspace(tx, c)
	case len(c.Keys) > 0 && (c.Cmd.Apart != nil && c.Cmd.Apart(c.Args) != nil || !partitions.AllIn(p, c.Keys[1:])):
		if co.readInPlace(tx, c) { // the handler has counted its own reply
			return true
		}
		co.runApart(tx, c)
	case p == co.id.Home:
		return false
	case co.deferDelete(p, c):
		c.Changes = 1
		c.Out.Int(1)
	case co.reachLocal(p):
		co.runDirectly(co.heldAs(p), c)
		return true
	default:
		reply := co.readPrefetched(p, c)
		if c.Changes = 0; reply == nil {
			c.Changes, reply = co.call(p, co.manager.calls.callOf(c, c.Args))
			wire.AdoptBuffer(c.Out, reply)
		}
		wire.RelayReply(c.Out, reply)
	}
	c.CountReply(mark)
	return true
}

// layout returns the partitions that the transaction can use, which are those of its home's kind.
func (co *coordinator) layout() layout.Layout { return co.manager.host.Layout().Beside(co.id.Home) }

// runDirectly runs a call in a local participant with the client's own writer and memory budget. A large string is
// then sent without a copy, and does not count against the reply limit.
func (co *coordinator) runDirectly(h *heldPartition, c *engine.Call) {
	if h.deletes.listed = nil; len(h.deletes.calls) > 0 {
		co.send(h, nil)
	}
	db, now := c.DB, c.Now
	ran := !co.failed() && co.within(h, !replica.IsPlainRead(c.Cmd), func(tx *engine.Tx) {
		c.DB, c.Now = h.local.batch.DB, h.local.batch.Now
		c.DB.Select(db.Index())
		tx.RunHere(c)
	})
	if c.DB, c.Now = db, now; !ran {
		c.Out.Error(host.ErrDown)
	}
}

// call runs a call in a partition other than the home. If that fails, the whole group aborts.
func (co *coordinator) call(p int, x wire.TxCall) (changes int, reply []byte) {
	co.reachLocal(p) // a call that is sent with the lock would not have the home's time
	if co.failed() || !co.reach(p, x) {
		return 0, wire.ErrorReply(host.ErrDown)
	}
	switch h := co.heldAs(p); {
	case len(h.ahead) > 0 && slices.EqualFunc(h.ahead[0].Args, x.Args, bytes.Equal):
		return h.takeResult()
	case co.group[0].plan != nil: // the body has departed from the plan
		co.err = host.ErrNotLogged
	default:
		if results, ok := co.send(h, &x); ok {
			return nextResult(&results)
		}
	}
	return 0, wire.ErrorReply(host.ErrDown)
}

// takeResult returns the result of the next call that was sent with the lock.
func (h *heldPartition) takeResult() (changes int, reply []byte) {
	changes, reply = nextResult(&h.results)
	if h.ahead = h.ahead[1:]; len(h.ahead) == 0 {
		h.ahead, h.results = nil, pack.Reader{} // they may be large
	}
	return changes, reply
}

// runIn runs a call in the partition of its keys, at home or elsewhere.
func (co *coordinator) runIn(tx *engine.Tx, p int, x wire.TxCall) (changes int, reply []byte) {
	if p != co.id.Home || co.failed() {
		return co.call(p, x)
	}
	db := co.batch.DB.Index()
	defer co.batch.DB.Select(db)
	d := pack.Reader{Rest: co.manager.calls.runTxCall(tx.RunHere, co.batch, x, nil)}
	return nextResult(&d)
}

// runApart runs a call whose keys lie in several partitions.
func (co *coordinator) runApart(tx *engine.Tx, c *engine.Call) {
	m := co.manager
	if scatter.Splits(c.Cmd) {
		if g, args := scatter.Split(co.layout(), c.Cmd, c.Args, c.Cmd.Is(command.Write)); g != nil {
			c.Changes = 0
			for at := range g.Parts {
				part := &g.Parts[at]
				changes, reply := co.runIn(tx, part.Partition, m.calls.callOf(c, args[at]))
				part.Reply = reply
				c.Changes += changes
			}
			g.Write(c.Out)
		} else {
			c.Out.Error(protocol.WrongArity(c.Cmd.FullName())) // a key has no value
		}
		return
	}
	if m.calls.Steps != nil && m.calls.Steps(c, co.stepOf(tx, c), co.copyReserver(c), co.transfers) {
		return
	}
	c.Out.Error(host.SeveralSlots(protocol.ErrCrossSlot, true))
}

// stepOf returns the function that runs the steps of a command, each in the partition of its first key.
func (co *coordinator) stepOf(tx *engine.Tx, c *engine.Call) engine.Step {
	m := co.manager
	return func(db int, args ...[]byte) []byte {
		if tx.Attempt().Unwound() {
			return wire.ErrorReply(protocol.ErrOOM)
		}
		x := m.calls.callOf(c, args)
		x.DB = db
		cmd, err := m.calls.resolveStep(args)
		if err != nil {
			return wire.ErrorReply(protocol.UnknownCommand(args))
		}
		if cmd.Name == command.TagsSinceName {
			return co.tagsSince(tx, x)
		}
		keys := cmd.KeysOf(args, nil)
		if len(keys) == 0 {
			return wire.ErrorReply(protocol.ErrCrossSlot)
		}
		var changes int
		var reply []byte
		if p := co.layout().Of(keys[0]); !co.layout().AllIn(p, keys[1:]) {
			changes, reply = co.storeInPlace(tx, co.layout().OfKeys(keys), p, x)
		} else {
			changes, reply = co.runIn(tx, p, x)
		}
		c.Changes += changes
		return reply
	}
}

// readInPlace runs a transaction's read of several local partitions, and reports whether it did.
func (co *coordinator) readInPlace(tx *engine.Tx, c *engine.Call) bool {
	return replica.IsPlainRead(c.Cmd) && co.withOperands(co.layout().OfKeys(c.Keys), co.id.Home, c.Now, func() { tx.RunHere(c) })
}

// storeInPlace runs a step that changes only partition target, and reads the other listed partitions.
// It replies with protocol.ErrCrossSlot unless all of them are local.
func (co *coordinator) storeInPlace(tx *engine.Tx, list []int, target int, x wire.TxCall) (changes int, reply []byte) {
	if !co.withOperands(list, target, co.batch.Now, func() { changes, reply = co.runIn(tx, target, x) }) {
		return 0, wire.ErrorReply(protocol.ErrCrossSlot)
	}
	return changes, reply
}

// withOperands calls run while the listed partitions cannot be rolled back, and reports whether it did.
// run must enter partition target itself. All partitions must be local and have the time now, so that
// all calls agree on which keys have expired.
func (co *coordinator) withOperands(list []int, target int, now int64, run func()) bool {
	list = slices.DeleteFunc(list, func(p int) bool { return p == co.id.Home })
	for _, p := range list {
		if !co.reachLocal(p) || !co.sendDeferred() {
			return false
		}
	}
	for _, p := range list {
		x := co.heldAs(p).local
		if !x.enter(co.now) {
			co.err = host.ErrNotLogged
			return false
		}
		usable := x.run.Lend(now)
		if p == target {
			x.leave()
		} else {
			defer x.leave()
		}
		if !usable {
			return false
		}
	}
	run()
	return true
}
