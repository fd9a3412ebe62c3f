package txn

import (
	"slices"
	"strconv"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A transaction runs commands such as KEYS, SCAN and FLUSHDB in one partition after another. Each
// partition stays locked until the transaction ends, so the result is that of a single keyspace.

// txScanCount is the default COUNT of SCAN in a transaction. It is higher than Redis's 10, because
// each call takes a round trip while other clients wait.
const txScanCount = "256"

// runOnKeyspace runs a command that has the flag AllKeys.
func (co *coordinator) runOnKeyspace(tx *engine.Tx, c *engine.Call) {
	c.Changes = 0
	switch {
	case c.Cmd.Is(command.Write) || scatter.RunsEverywhere(c.Cmd):
		co.runEverywhere(tx, c)
	case c.Cmd.HasKeys():
		_, reply := co.runIn(tx, scatter.ClusterScanPartition(co.layout(), c.Args[1]), co.manager.calls.callOf(c, c.Args))
		wire.RelayReply(c.Out, reply)
	default:
		co.scan(tx, c)
	}
}

// runEverywhere runs a call in every partition and joins the replies.
func (co *coordinator) runEverywhere(tx *engine.Tx, c *engine.Call) {
	// Rolling back a flush reloads the partition, so a write starts only when it has all locks.
	for p := range co.layout().All() {
		if c.Cmd.Is(command.Write) && p != co.id.Home && !co.reach(p) {
			c.Out.Error(host.ErrDown)
			return
		}
	}
	g, call := scatter.All(&c.Call), co.manager.calls.callOf(c, c.Args)
	size, limit := int64(0), c.Budget.ReplyLimit()
	for p := range co.layout().All() {
		changes, reply := co.runIn(tx, p, call)
		if wire.IsError(reply) { // either the arguments are invalid, or nothing will be committed
			wire.RelayReply(c.Out, reply)
			return
		}
		if size += int64(len(reply)); size > limit {
			c.Out.Error(command.ErrReplyMemory(limit))
			return
		}
		if c.Cmd.Name == "KEYS" {
			co.noteListed(p, call.DB, reply)
		}
		c.Changes = max(c.Changes, changes)
		g.Parts = append(g.Parts, scatter.Part{Reply: reply})
	}
	g.Write(c.Out)
}

// scan runs SCAN. It continues in the next partition if one ends before COUNT keys are found.
func (co *coordinator) scan(tx *engine.Tx, c *engine.Call) {
	m := co.manager
	p, valid := scatter.ScanPartition(co.layout(), m.host.Keyspace, c.Args[1])
	if !valid || !co.layout().Has(p) { // every partition gives the same reply
		_, reply := co.runIn(tx, co.id.Home, m.calls.callOf(c, c.Args))
		wire.RelayReply(c.Out, reply)
		return
	}
	count := []byte("COUNT") // the last one applies
	args := slices.Concat(c.Args[:2], [][]byte{count, []byte(txScanCount)}, c.Args[2:])
	want, found := scatter.ScanCount(args), 0
	var next, keys []byte
	for {
		_, reply := co.runIn(tx, p, m.calls.callOf(c, args))
		if wire.IsError(reply) {
			wire.RelayReply(c.Out, reply)
			return
		}
		_, page := wire.ArrayOf(reply)
		next, page = wire.NextElement(page)
		co.noteListed(p, c.DB.Index(), page)
		n, names := wire.ArrayOf(page)
		found, keys = found+n, append(keys, names...)
		if p++; found >= want || len(keys) > wire.MaxEntry || !co.layout().Has(p) || !slices.Equal(wire.BulkOf(next), scatter.CursorAt(co.layout(), m.host.Keyspace, c.Cmd, p)) {
			break
		}
		args = slices.Concat(c.Args, [][]byte{count, []byte(strconv.Itoa(want - found))})
		args[1] = wire.BulkOf(next)
	}
	c.Out.Array(2)
	c.Out.Raw(next)
	c.Out.Array(found)
	c.Out.Raw(keys)
}
