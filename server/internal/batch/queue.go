package batch

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
)

// execution is EXEC under way.
type execution struct {
	runner   *Runner
	call     *engine.Call
	times    stats.Run
	tx       *engine.Tx
	batch    *engine.Batch   // nil for the steps of a pipeline, which defer no commands
	deferred []*deferredCall // what cannot run under the stripes' locks

	uncounted bool  // the client's node counts the commands
	consumes  bool  // commands are freed once they have run
	consumed  int64 // bytes of such commands that are still charged

	defersPubSub bool
}

// deferredCall is a command of the server's own that looks at the keyspace by itself, as
// INFO does: it would wait for stripes that EXEC holds, so it runs when they are
// free again. Its reply stands where it belongs.
type deferredCall struct {
	request.Call
	out  protocol.Writer // its reply
	rest protocol.Writer // what the commands behind it replied
}

// add has the batch hold what a command touches. Of the server's own only scripts
// touch keys.
func (x *execution) add(b *engine.Batch, cmd *command.Command, args [][]byte) {
	switch {
	case !x.runner.srv.isLocal(cmd):
		b.Add(cmd, args)
	case cmd.Group == "scripting":
		b.All = true
		b.Keys = cmd.KeysOf(args, b.Keys)
		b.Want(args)
	}
}

// spillReplies is the size from which the replies of a transaction are kept in chunks.
const spillReplies = 512 << 10

// runQueue runs the commands of the queue.
func (x *execution) runQueue(tx *Transaction, out *protocol.Writer) {
	start := out.Mark()
	x.times.Start()
	for i, q := range tx.queue {
		if x.call.Budget.Held > spillReplies && !x.tx.Attempt().Unwound() {
			if out.Mark()-start > 4*spillReplies {
				out.SpillInPlace(start)
			}
			out.SpillAfter(start)
			x.call.Budget.CoverReplies()
		}
		if x.tx.Attempt().Unwound() {
			return
		}
		if x.runQueued(q); x.consumes {
			x.consumeQueued(tx, &tx.queue[i])
		} else if x.uncounted {
			x.runner.session.NoteSlow(q.Cmd, q.Args, x.call.Now, x.times.Lap())
		}
	}
}

// runQueued runs one command of the queue.
func (x *execution) runQueued(q request.Call) { x.runCall(q, q) }

// runCall checks and counts q, and runs the equivalent call as.
func (x *execution) runCall(q, as request.Call) {
	c, r := x.call, x.runner
	if err := x.check(q); err != nil {
		c.Out.Error(err)
		return
	}
	own := r.srv.isLocal(q.Cmd)
	if own && (request.MayWait(q.Cmd) || r.session.CoversAllNodes(q.Cmd) || x.defersPubSub && q.Cmd.Group == "pubsub") {
		last := &deferredCall{Call: q}
		x.deferred = append(x.deferred, last)
		x.batch.Partial = true
		last.out.SetProto(c.Out.Proto())
		last.rest.SetProto(c.Out.Proto())
		c.Out = &last.rest
		return
	}
	failures, lockWait := c.Out.Errors(), x.tx.LockWait()
	c.Cmd, c.Args = as.Cmd, as.Args
	c.Rand = c.Rand.Fork()
	if own {
		r.session.RunLocal(c, x.tx)
	} else {
		c.Tracked = r.tracks(q.Cmd)
		c.Budget.QuotaAdmitted = true
		x.tx.Run(c)
		c.Budget.QuotaAdmitted = false
		if q.Cmd.Is(command.Write) {
			r.srv.o.Changes.Add(int64(c.Changes))
		}
	}
	if x.times.Exclude(x.tx.LockWait() - lockWait); !x.uncounted {
		x.account(q, c.Out, c.Out.Errors() != failures)
	}
}

// consumeQueued frees a command that a standalone EXEC has run, so that the data of a large transaction is not
// held twice. Long arguments stay in their buffers, which the keyspace can take over.
func (x *execution) consumeQueued(tx *Transaction, q *request.Call) {
	srv, size := x.runner.srv, request.Size(q.Args)
	if tx.long != nil && size >= store.LongString {
		return
	}
	q.Args = nil
	if x.consumed += int64(size); x.consumed >= claim.GarbageStep(srv.o.Keyspace.MaxMemory()) {
		tx.bytes.Add(-x.consumed)
		srv.o.Node.ChargeQueue(-x.consumed)
		srv.o.Keyspace.Reservations().Overdraw(x.consumed)
		x.consumed = 0
	}
}

// runDeferred runs a deferred command and puts its reply, and those behind it, in place.
func (x *execution) runDeferred(l *deferredCall, out *protocol.Writer) {
	c, r := x.call, x.runner
	c.Out, c.Cmd, c.Args = &l.out, l.Cmd, l.Args
	x.times.Start()
	r.session.RunLocal(c, nil)
	x.account(l.Call, c.Out, l.out.Errors() != 0)
	l.out.MoveTo(out)
	l.rest.MoveTo(out)
}

// account enters a call of the queue in the figures, and shows it to monitors.
func (x *execution) account(q request.Call, out *protocol.Writer, failed bool) {
	r, ns := x.runner, x.times.Lap()
	outcome := stats.OK
	if failed {
		outcome = stats.Failed
		r.srv.o.Stats.Errors.Add(out.LastErrorCode())
	}
	if q.Cmd.Is(command.Agreed) && !failed {
		r.srv.o.Timeline.NotePrefixRule(r.caller.actor(), q.Args)
	}
	x.times.Shard.Record(request.FigureOf(q.Cmd), ns, outcome)
	r.session.NoteSlow(q.Cmd, q.Args, x.call.Now, ns)
	if r.srv.o.Monitors.Active() {
		r.session.Show(ByClient, q.Cmd, q.Args)
	}
}

func (r *Runner) newExecution(c *engine.Call) execution {
	return execution{runner: r, call: c, times: stats.Run{Shard: r.srv.o.Stats.Shared()}}
}

// check returns the reason why a queued command may not run now, or nil.
func (x *execution) check(q request.Call) error {
	if err := x.runner.session.Check(Site{Stage: InExec, Call: x.call}, q.Cmd, q.Args); err != nil {
		return err
	}
	if leavesBatch(x.tx, q.Cmd, q.Args) {
		return errExecForeign
	}
	return nil
}

// leavesBatch reports whether a command uses a key or channel outside the running batch.
func leavesBatch(tx *engine.Tx, cmd *command.Command, args [][]byte) bool {
	return tx.TouchesOtherKeys(cmd, args) || request.Publishes(cmd) && tx.Probes(args[1])
}
