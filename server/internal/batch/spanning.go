package batch

import (
	"cmp"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/multikey"
)

// Spanning has the options of RunSpanning.
type Spanning struct {
	SharesKnown bool               // each partition's share of the command is known, so it can be sent ahead
	Deferrable  bool               // the leader defers a large reply until the client has a turn
	Unclaimed   func(reply []byte) // see engine.Batch.Unclaimed
}

// RunSpanning runs a data command with keys in several partitions as a transaction.
func (r *Runner) RunSpanning(c *engine.Call, how Spanning) {
	var b engine.Batch
	call, mark := request.Call{Cmd: c.Cmd, Args: c.Args}, c.Out.Mark()
	held, executed := c.Budget.Held, int64(0)
	r.submit(c, &b, work{calls: []request.Call{call}, describe: func(b *engine.Batch) {
		b.Command, b.Unclaimed, b.OutOfMemory = c.Cmd, how.Unclaimed, refuseOOM
		b.Add(call.Cmd, call.Args)
		b.LockLazily, b.HasWrites, b.Writes = multikey.TakesFromFirst(c.Cmd), c.Cmd.Is(command.Write), r.quotaWrites(call)
		if how.SharesKnown {
			b.Queue, b.Caller = [][][]byte{c.Args}, c
		}
		if how.Deferrable {
			b.Attempt.Claim, b.Attempt.NoDeferral = cmp.Or[command.Claim](b.Attempt.Claim, r.caller.claim), false
		}
		b.Encode = func() []byte { return r.pack(b, []request.Call{call}, 0) }
		b.Body = func(t *engine.Tx) {
			c.Now = b.Now        // the log's time
			c.Budget.Held = held // a discarded attempt has counted its reply
			c.Budget.Join(t.Attempt())
			began := executionClock(t)
			noted := r.notedPop(call)
			c.Cmd, c.Args = noted.Cmd, noted.Args
			t.Run(c)
			c.Cmd, c.Args = call.Cmd, call.Args
			executed = executionClock(t) - began
		}
	}})
	r.session.NoteExecution(executed)
	if request.IsBlockingPop(c.Cmd) && r.caller.remote == nil {
		c.Popped = cutPopped(c.Out, mark)
	}
	switch {
	case b.Err != nil:
		c.Out.Truncate(mark)
		c.Out.Error(b.Err)
	case b.Elsewhere:
		countFailure(c.Out, mark)
	case c.Cmd.Is(command.Write):
		r.srv.o.Changes.Add(int64(c.Changes))
	}
}
