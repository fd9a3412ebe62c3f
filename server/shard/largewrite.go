package shard

import (
	"runtime/debug"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
)

// LargeWrite is the size from which the transient copies of a single write matter for the memory limit.
const LargeWrite = 2 << 20

// CheckWriteSize returns an error if a write of so many bytes exceeds cluster-max-write.
func (l *Log) CheckWriteSize(bytes int64) error { return l.fits(bytes) }

// adoptArguments points a large call's arguments at their copy in its batch, so that the caller can free the
// originals while the write is replicated. Batches of this size are never reused.
func (f *inflight) adoptArguments(c *engine.Call) {
	b := f.slots[0].b
	if c.ReleaseArgs == nil || len(f.slots) != 1 || b == nil || b.frame == nil {
		return
	}
	c.Args, c.Keys = readArgs(&pack.Reader{Rest: b.body}, nil), nil
	c.ReleaseArgs()
}

// collectBeforeApply frees the messages that carried a large entry before the keyspace makes another copy of
// it, if memory is short.
func (l *Log) collectBeforeApply(entry []byte) {
	if size := int64(len(entry)); size >= 2*LargeWrite && l.ks.MaxMemory() > 0 && -l.ks.Over() < 3*size {
		debug.FreeOSMemory()
	}
}
