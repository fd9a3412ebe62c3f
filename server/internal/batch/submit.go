package batch

import (
	"slices"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
)

// work describes a batch to submit.
type work struct {
	calls []request.Call // all commands, including those that stay on this node

	// describe sets the fields that depend on the kind of work: the keys, the needs, Body and Encode.
	describe func(*engine.Batch)
	// transact replaces engine.Log.Transact for work that may have to run again. It may be nil.
	transact func(*engine.Batch)
	// explain returns the error for the client, given a batch that has failed. It may be nil.
	explain func(*engine.Batch) error
}

// submit builds a batch in b, and waits until the log has run or refused it. The reply is in c.Out, unless b.Err is set.
func (r *Runner) submit(c *engine.Call, b *engine.Batch, w work) {
	caller, remote := r.caller, r.caller.remote
	*b = engine.Batch{DB: c.DB, Now: c.Now, Out: c.Out, OneSlot: caller.OneSlot(), Routed: caller.routed}
	if b.Attempt = r.newAttempt(c); remote != nil {
		b.Origin, b.Seq, b.Home, b.Epoch = remote.origin, remote.seq, remote.home, remote.epoch
	}
	w.describe(b)

	reads, mark := r.NoteReads(w.calls...), c.Out.Mark()
	if w.transact != nil {
		w.transact(b)
	} else {
		r.srv.o.Log.Transact(b)
	}
	r.detachKeptArgs(b, w.calls...)
	if len(reads) > 0 {
		r.srv.o.Notifier.Check(reads)
	}
	r.settleUndeclared(b, mark)

	if b.Err == nil {
		return
	}
	if b.Err == protocol.ErrCrossSlot {
		b.Err = caller.severalSlots(b.Err)
	}
	if w.explain != nil {
		b.Err = w.explain(b)
	}
	if remote != nil {
		remote.err = b.Err
	}
}

// refuseOOM is the engine.Batch.OutOfMemory of work that has no error of its own.
func refuseOOM() error { return protocol.ErrOOM }

// newAttempt returns the attempt of a transaction or script. A Redis replica reserves nothing, because its
// master decides what is evicted.
func (r *Runner) newAttempt(c *engine.Call) command.Attempt {
	if r.srv.o.Node.IsReplica() {
		return command.Attempt{}
	}
	a := command.Attempt{Claim: c.Budget.Own.Claim, NoDeferral: c.Cmd.Flags&(command.Write|command.Blocking) != 0}
	r.caller.claim.Lend(&a)
	if r.caller.remote != nil {
		a.Allowance = r.caller.remote.allowance
	}
	return a
}

// detachKeptArgs leaves the arguments of a finished batch to the garbage collector if the log may still read them.
func (r *Runner) detachKeptArgs(b *engine.Batch, calls ...request.Call) {
	if !b.KeepsArgs {
		return
	}
	if r.caller.remote != nil {
		bufpool.Detach(r.caller.remote.message)
		return
	}
	for _, q := range calls {
		for _, a := range q.Args {
			if len(a) >= bufpool.Smallest {
				bufpool.Detach(a)
			}
		}
	}
}

// quotaWrites returns the calls of a transaction that count against prefix quotas. A script without
// flags may only read or delete, so it counts only beside a call that is known to need memory.
func (r *Runner) quotaWrites(calls ...request.Call) (writes []engine.Write) {
	if !r.srv.o.Keyspace.Bounded() {
		return nil
	}
	grows := slices.ContainsFunc(calls, func(q request.Call) bool { return r.srv.FlagsOf(q.Cmd, q.Args)&command.DenyOOM != 0 })
	db := r.caller.DB()
	for _, q := range calls {
		if q.Cmd.Name == "SELECT" {
			if named := q.Cmd.Databases(q.Args); len(named) == 1 && named[0] < r.srv.o.Keyspace.Databases() {
				db = named[0]
			}
		} else if q.Cmd.Is(command.Write) || grows && r.srv.FlagsOf(q.Cmd, q.Args)&command.MayReplicate != 0 {
			writes = append(writes, engine.Write{DB: db, Cmd: q.Cmd, Args: q.Args})
		}
	}
	return writes
}

// countFailure counts a reply that another node wrote, from mark on, among those of this one, if
// it is an error.
func countFailure(out *protocol.Writer, mark int) (failed bool) {
	reply, _ := out.Since(mark)
	if len(reply) == 0 || reply[0] != '-' {
		return false
	}
	text := string(reply[1 : len(reply)-len("\r\n")])
	out.Truncate(mark)
	out.ErrorAsIs(text)
	return true
}

// executionClock returns a time in ns that stands still while a batch waits for the lock of another partition.
func executionClock(tx *engine.Tx) int64 { return stats.Nanotime() - tx.LockWait() }
