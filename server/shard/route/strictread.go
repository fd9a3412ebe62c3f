package route

import (
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Strict reads of several partitions, such as one MGET or a pipeline of GETs, must appear to run in order. They run
// concurrently and without locks, and each replica reports how long the keys that it read have been unchanged. If that
// reaches back to the submission everywhere, all values were current at that instant. Otherwise reread.go repeats them.

// ChecksStrictReads reports whether all members can check strict reads. Until then, such reads lock or wait.
func (rt *Router) ChecksStrictReads() bool {
	return rt.host.Up() && rt.host.Supports(meta.FeatureRelease12)
}

// JoinStrictReads reports whether a command can join the collected calls although they use other partitions, because
// all are plain reads. If so, the reads are checked together.
func (rt *Router) JoinStrictReads(calls engine.Inflight, cmd *command.Command) bool {
	f := calls.(*inflight)
	if f.hasOtherCalls || !replica.IsPlainRead(cmd) || !rt.ChecksStrictReads() {
		return false
	}
	f.strict = true
	return true
}

// isStrictRead reports whether a split read needs the strict check. A client that accepts stale data does not get it.
func (rt *Router) isStrictRead(c *engine.Call) bool {
	_, strict := StrictKey(c.StrictKeys, c.Cmd, c.Args)
	return strict && (c.Age == command.Newest || c.Age == command.ByLease) && rt.ChecksStrictReads()
}

// beginStrictChecks requests the strict check for the reads of f.
func (f *inflight) beginStrictChecks() {
	for i := range f.slots {
		f.slots[i].repeatable = f.slots[i].repeatable || !f.hasOtherCalls
	}
	f.hasSplitRead = true
	for _, b := range f.batches {
		if !f.hasOtherCalls || wantsCheck(b) {
			b.check.mode, b.check.strict = max(b.check.mode, checkFirst), true
		}
	}
}

// checkStrict performs the strict check of a batch that has run on this node. The origin of a forwarded batch judges the result.
func (rt *Router) checkStrict(b *batch) {
	quiet := rt.unchangedFor(b)
	b.check.version, b.check.checked = uint64(quiet), true
	if b.inflight != nil {
		rt.checkQuiet(b, quiet)
	}
}

// unchangedFor returns how long the keys of a batch have been unchanged on this node.
func (rt *Router) unchangedFor(b *batch) time.Duration {
	args, keys := make([][]byte, 0, 16), make([][]byte, 0, 16)
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		args = wire.ReadArgs(&d, args)
		cmd, err := rt.host.Table.Resolve(args)
		if err != nil {
			return 0
		}
		keys = cmd.KeysOf(args, keys)
	}
	return rt.host.Engine.UnchangedFor(b.Partition, b.DB, keys, rt.host.Cluster.Now())
}
