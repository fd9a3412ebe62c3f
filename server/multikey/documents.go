package multikey

import "github.com/cachedserver/cached/protocol"

// setDocuments runs JSON.MSET without copying documents. Each partition checks its writes, and if all accept them,
// each runs the command for its keys.
func (c *call) setDocuments() {
	if c.transfers == nil || (len(c.Args)-1)%3 != 0 { // no transaction can be aborted, or the call is malformed
		c.runOnCopies()
		return
	}
	groups := c.groups()
	if err := c.checkDocuments(groups); err != nil {
		c.reply(err)
		return
	}
	for i, keys := range groups {
		if reply := c.step(c.db.Index(), c.part(keys)...); failed(reply) {
			if i > 0 { // memory or a quota has refused this part, so the earlier ones must not commit
				refusal, _, _ := protocol.DecodeReply(reply)
				c.transfers.Abort(protocol.Error(refusal.Str))
			}
			c.reply(reply)
			return
		}
	}
	c.Out.OK()
}

// checkDocuments returns the error that JSON.MSET would reply in one keyspace, or nil. That is the first syntax
// error, or else the error of the first write that fails.
func (c *call) checkDocuments(groups [][]int) (err []byte) {
	first := len(c.refs)
	for _, keys := range groups {
		args := c.part(keys)
		args[0] = []byte(checkName)
		reply := c.step(c.db.Index(), args...)
		if failed(reply) {
			return reply
		}
		fault, _, _ := protocol.DecodeReply(reply)
		if len(fault.Elems) == 0 {
			continue
		}
		rank := keys[fault.Elems[1].Int]
		if isSyntax := fault.Elems[2].Int == 1; isSyntax {
			rank -= len(c.refs)
		}
		if rank < first {
			first, err = rank, errorReply(protocol.Error(fault.Elems[0].Str))
		}
	}
	return err
}
