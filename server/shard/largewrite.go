package shard

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Forwards reports whether a write to a key would be sent to another node.
func (l *Log) Forwards(key []byte) bool {
	return l.host.Up() && !l.leaders.Leads(l.host.Layout().Of(key))
}

// adoptArguments points a large call's arguments at their copy in its batch, so that the caller can free the
// originals while the write is replicated. Batches of this size are never reused.
func (f *inflight) adoptArguments(c *engine.Call) {
	b := f.slots[0].b
	if c.ReleaseArgs == nil || len(f.slots) != 1 || b == nil || !b.Framed() {
		return
	}
	c.Args, c.Keys = wire.ReadArgs(&pack.Reader{Rest: b.Body}, nil), nil
	c.ReleaseArgs()
}

// releaseEntry drops the scratch slices that point into the last entry, which would keep all of it in memory.
// It must be called with applyMu held.
func (pt *partition) releaseEntry() {
	pt.args, pt.call.Keys, pt.call.Events = emptied(pt.args), emptied(pt.call.Keys), emptied(pt.call.Events)
	pt.call.Args = nil
	pt.prefetch.begin(pack.Reader{})
}

// emptied returns a scratch slice that refers to nothing. A long one is dropped instead of being cleared.
func emptied[T any](scratch []T) []T {
	const longest = 128
	if cap(scratch) > longest {
		return nil
	}
	clear(scratch[:cap(scratch)])
	return scratch[:0]
}
