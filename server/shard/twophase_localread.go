package shard

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A command such as SINTER or SINTERSTORE reads its operands in place if this node can read all their partitions.

// isPlainRead reports whether a command changes nothing, never blocks and reads only the keys that it names.
func isPlainRead(cmd *command.Command) bool {
	others := command.Write | command.Blocking
	if cmd.Name != "PFCOUNT" { // it has the flag as in Redis, but never caches its result in the key
		others |= command.MayReplicate
	}
	return cmd.Is(command.Read) && cmd.Flags&others == 0 && cmd.Apart == nil && namesItsKeys(cmd)
}

// ReadLocal runs a read of several partitions without a transaction, like readUnsplit. If it returns
// false, it has written no reply.
func (l *Log) ReadLocal(c *engine.Call) (done bool) {
	if !isPlainRead(c.Cmd) || !l.host.Up() || l.host.Strict {
		return false
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	now, budget := c.Now, c.Budget
	c.Now = max(now, l.host.Clock.Millis())
	done = l.lookAtKeys(c, readOrUnwind)
	if c.Now = now; !done {
		c.Budget = budget
		return false
	}
	l.countLocalRead(c, l.host.Layout().OfKeys(c.Keys))
	return true
}

// countLocalRead counts a read as the transaction that it replaces, so that its partitions keep one leader.
func (l *Log) countLocalRead(c *engine.Call, list []int) {
	if c.Node == 0 { // otherwise the client's node has counted it
		l.demand.CountTransaction(&engine.Batch{Keys: c.Keys})
	}
	l.demand.CountLinks(list, 1)
}

// readInPlace runs a transaction's read of several local partitions, and reports whether it did.
func (co *coordinator) readInPlace(tx *engine.Tx, c *engine.Call) bool {
	return isPlainRead(c.Cmd) && co.withOperands(co.log.host.Layout().OfKeys(c.Keys), co.id.Home, c.Now, func() { tx.RunHere(c) })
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
	var others []*participant
	for _, p := range list {
		if p == co.id.Home {
			continue
		}
		h := co.localFor(p)
		if h == nil {
			return false
		}
		others = append(others, h.local)
	}
	for _, x := range others {
		if !co.enter(x) {
			return false
		}
		usable := x.batch.Now == now
		if pr := x.turn.open; pr.part.mayMeetUncommittedExpiry(now) { // run does not use the view that this partition watches
			usable = usable && !pr.readOnly
			pr.sawExpiry = pr.sawExpiry || usable
		}
		if x.p == target {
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
