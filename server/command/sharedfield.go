package command

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/dedup"
)

// minSharedField is the size from which readers share a hash field. A shorter one fits into a recycled buffer.
const minSharedField = 256 << 10

// recentFields finds copies by their content, so a write need not invalidate them.
var recentFields dedup.Recent

// bulkField replies with the value of a hash field. A field cannot be pinned, so its readers share one copy.
func (c *Call) bulkField(v []byte) {
	b := &c.Budget
	if len(v) < minSharedField || b.Copied || !b.running {
		c.Out.Bulk(v)
		return
	}
	if shared := recentFields.Find(v); shared != nil {
		dedup.Bulk(c.Out, shared)
		return
	}
	if b.largest >= minSharedField { // a reply of many large fields is measured before it is built
		c.Out.Bulk(v)
		return
	}
	if c.countString(len(v), true) {
		b.coverCall(b.temporary+b.pinned, int64(len(v)))
		v = bytes.Clone(v)
		recentFields.Add(v)
		c.Out.BulkPinned(protocol.Private(v))
	}
}
