package multikey

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/transfer"
)

// RENAME and COPY pass a large value through package transfer. The command itself runs on stand-ins, which
// determine its reply and its events.

// checkedMove is the size from which a command asks whether its destination exists before it copies the source.
const checkedMove = 64 << 10

// describeSource replies with the kind of a key's value, and its size if it can be transferred in pieces, or else 0.
func describeSource(c *command.Call) {
	var size int64
	if v, found := c.DB.Peek(c.Args[1]); found && v.CanCapture() {
		size = v.Size()
	}
	c.Out.Array(2)
	c.Out.BulkString(kindOf(c.DB, c.Args[1]))
	c.Out.Int(size)
}

// standInForSource puts a stand-in for the call's first key into the runner's keyspace. size is that of the
// value if it can be transferred in pieces, or else 0.
func (c *call) standInForSource(db int) (size int64, err []byte) {
	src := c.keys()[0]
	if c.transfers == nil {
		return 0, c.standIns(db, [][]byte{src})
	}
	reply := c.step(db, []byte(sourceName), src)
	if failed(reply) {
		return 0, reply
	}
	described := protocol.Elements(reply)
	c.standIn(db, src, string(bulkOf(described[0])))
	return intOf(described[1]), nil
}

// moveLimit returns the bytes that a RENAME or COPY may copy within its transaction.
func (c *call) moveLimit() int64 {
	return min(c.limit, max(c.Budget.Limit(reserve.Replicated.Copies())-c.Budget.Attempt().Moved, largeCopy))
}

// moveStaged runs a RENAME or COPY whose source has the given size, and replies. It returns false, and has changed
// nothing, if the value cannot be staged but is small enough to be copied within the transaction.
func (c *call) moveStaged(from, to int, size int64) (done bool) {
	defer c.clear()
	src, dst := c.keys()[0], c.keys()[1]
	c.standIn(from, src, c.movedKind.String())
	if err := c.standIns(to, [][]byte{dst}); err != nil {
		c.reply(err)
		return true
	}
	reply, events := c.native(c.Args)
	if len(events) == 0 {
		c.reply(reply)
		return true
	}
	promoted, refusal := c.transfers.Move(transfer.Step(c.step), transfer.Request{
		From: transfer.Key{DB: from, Name: string(src)}, To: transfer.Key{DB: to, Name: string(dst)},
		Events: appendEvents(nil, events, to, dst), MaxWrite: c.limit, MaxChanges: c.moveLimit(),
		Born:  func(tags []byte) uint64 { return c.bornAt(dst, tags) },
		Admit: func() protocol.Error { return c.AdmitDuplicate(dst, size) },
	})
	switch {
	case refusal != "" && size <= c.moveLimit():
		return false
	case refusal != "":
		if refusal.Code() != protocol.ErrOOM.Code() { // as for any other command, OOM fails this one only
			c.transfers.Abort(refusal)
		}
		c.Out.Error(refusal)
		return true
	case promoted:
		ofSource := slices.DeleteFunc(events, func(ev command.Event) bool { return ev.DB == to && string(ev.Key) == string(dst) })
		if err := c.write(ofSource); err != nil {
			reply = err
		}
	}
	c.reply(reply)
	return true
}
