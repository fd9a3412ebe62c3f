package shard

import (
	"bytes"
	"runtime/debug"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/wire"
)

// LargeWrite is the size from which the transient copies of a single write matter for the memory limit.
const LargeWrite = 2 << 20

// CheckWriteSize returns an error if a write of so many bytes exceeds cluster-max-write.
func (l *Log) CheckWriteSize(bytes int64) error { return l.fits(bytes) }

// Forwards reports whether a write to a key would be sent to another node.
func (l *Log) Forwards(key []byte) bool { return l.up.Load() && !l.leads(l.partOf(key)) }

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

// collectBeforeApply frees the messages that carried a large entry before the keyspace makes another copy of
// it, if memory is short.
func (l *Log) collectBeforeApply(entry []byte) {
	size := int64(len(entry))
	switch {
	case size < maxEntry*3/2 || l.ks.MaxMemory() == 0:
	case size >= LargeWrite && -l.ks.Over() < reserve.Replicated.Copies()*size:
		debug.FreeOSMemory()
		l.ks.Reservations().Overdraw(size)
	default: // such entries create garbage faster than the periodic accounting notices it
		l.ks.Reservations().Overdraw(size)
	}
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

// retain returns a message or a log entry that stays valid after its handler has returned.
func retain(b []byte) []byte {
	if len(b) > cluster.RecycleLimit {
		return b
	}
	return bytes.Clone(b)
}
