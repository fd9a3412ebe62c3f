package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/stats"
)

// Step is a script, a data command or an EXEC in a pipeline.
type Step struct {
	request.Call
	Tx *Transaction // of an EXEC

	// Only the session that collects the steps uses these fields.
	Keys   [][]byte
	Offset int // of the reply, among the replies that were known immediately

	// The result.
	Reply   []byte
	Popped  command.Popped // of a blocking pop
	Failure string         // the error code to count, or ""
	Counted bool           // the command statistics already include it
	Nanos   int64          // execution time on this node
}

// Calls returns the commands that the step runs.
func (st *Step) Calls() []request.Call {
	if st.Tx != nil {
		return st.Tx.queue
	}
	return []request.Call{st.Call}
}

// The leader runs the steps of a pipeline until it reaches a limit, and the client's node submits the rest again.
// The result of one submission is an error, or:
//
//	'+' | reply* | the length of each reply u64 | the number of replies u64

const (
	// maxPipelineRun limits how long one connection holds its partitions.
	maxPipelineRun = 10 * time.Millisecond
	// maxPipelineResult leaves nearly all of command.MaxRetriedReply to the last step.
	maxPipelineResult = 12 << 10
	lengthSize        = 8
)

// RunSteps submits steps as one batch, and returns how many of them have a reply. If the last step is a blocking pop,
// putBack gets its reply in case the outcome is unknown at first. Otherwise putBack is nil.
func (r *Runner) RunSteps(c *engine.Call, steps []Step, putBack func(reply []byte)) (n int) {
	b := r.transactSteps(c, steps, putBack)
	result := c.Out.Drain()
	if b.Err != nil || request.IsErrorReply(result) {
		return failSteps(c, b, steps)
	}
	for i, reply := range stepReplies(result) {
		st := &steps[i]
		st.Reply, st.Popped = command.CutPopped(reply)
		n = i + 1
		if !request.IsErrorReply(st.Reply) {
			st.Failure = ""
			r.countQueue(st)
		} else if b.Elsewhere {
			st.Failure = request.CodeOf(st.Reply)
		}
	}
	return n
}

// RunAsTransaction runs steps that are data commands like the queue of an EXEC, which locks all their partitions in
// advance. It returns false if none has taken effect, and none has a reply.
func (r *Runner) RunAsTransaction(c *engine.Call, steps []Step) (done bool) {
	tx := &Transaction{queue: r.srv.flattenSteps(steps)}
	for _, q := range tx.queue {
		tx.flags, tx.lacks = tx.flags|q.Cmd.Flags, tx.lacks|^q.Cmd.Flags
	}
	b := r.runTransaction(c, tx)
	result := c.Out.Drain()
	if request.IsErrorReply(result) {
		return failSteps(c, b, steps) > 0
	}

	for i, reply := range protocol.Elements(result) {
		steps[i].Reply, steps[i].Counted = reply, true
	}
	return true
}

// failSteps gives an error to all steps of a failed batch that may have committed. It returns their number, or 0 if
// the batch has certainly not committed.
func failSteps(c *engine.Call, b *engine.Batch, steps []Step) (n int) {
	if !b.Uncertain {
		return 0
	}
	var cause protocol.Error
	if !errors.As(b.Err, &cause) || cause.Code() != host.ErrUnknownOutcome.Code() {
		cause = host.ErrUnknownOutcome
	}
	for i := range steps {
		if slices.ContainsFunc(steps[i].Calls(), func(q request.Call) bool { return !q.Cmd.Is(command.Read) }) {
			c.Out.Error(cause)
		} else {
			c.Out.Error(host.ErrReplyLost)
		}
		reply := c.Out.Drain()
		steps[i].Reply, steps[i].Failure = reply, request.CodeOf(reply)
	}
	return len(steps)
}

// stepReplies yields the replies in the result of a submission, which must not be an error.
func stepReplies(result []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		n := int(binary.LittleEndian.Uint64(result[len(result)-lengthSize:]))
		replies, lengths := result[1:], result[len(result)-(n+1)*lengthSize:]
		for i := range n {
			size := binary.LittleEndian.Uint64(lengths[i*lengthSize:])
			if !yield(i, replies[:size]) {
				return
			}
			replies = replies[size:]
		}
	}
}

// countQueue counts the commands of an EXEC that has run in a batch.
func (r *Runner) countQueue(st *Step) {
	if st.Tx == nil {
		return
	}
	var replies [][]byte
	if bytes.Contains(st.Reply, []byte("\n-")) {
		replies = protocol.Elements(st.Reply)
	}
	counters := r.srv.o.Stats
	for i, q := range st.Tx.queue {
		failed := i < len(replies) && request.IsErrorReply(replies[i])
		if failed {
			counters.Errors.Add(request.CodeOf(replies[i]))
		}
		counters.Shared().Record(request.FigureOf(q.Cmd), 0, request.OutcomeOf(failed))
	}
}

// transactSteps runs a prefix of steps as one transaction, and writes the result to c.Out.
func (r *Runner) transactSteps(c *engine.Call, steps []Step, putBack func(reply []byte)) *engine.Batch {
	b, calls := new(engine.Batch), r.srv.flattenSteps(steps)
	r.submit(c, b, work{calls: calls, describe: func(b *engine.Batch) {
		b.Attempt.NoDeferral = false // even if the first step is a write
		brief := r.addSteps(b, steps)
		if putBack != nil {
			b.Unclaimed = replyOfStep(len(steps)-1, putBack)
		}
		b.OutOfMemory = refuseOOM
		b.Encode = func() []byte { return r.pack(b, calls, remotePipeline) }
		b.Body = func(tx *engine.Tx) {
			c.Now = b.Now // the log's time
			x := r.newExecution(c)
			x.runSteps(tx, brief)
		}
	}})
	return b
}

// addSteps adds the keys and the needs of all steps to a batch. It returns the steps that may run together.
func (r *Runner) addSteps(b *engine.Batch, steps []Step) []Step {
	brief := 1
	for i := range steps {
		calls := steps[i].Calls()
		b.Writes = append(b.Writes, r.quotaWrites(calls...)...)
		for _, q := range calls {
			r.addCall(b, q)
		}
		if !b.MayRunLong { // the client's node may not have known that a script is slow
			brief = i + 1
		}
	}
	return steps[:brief]
}

// replyOfStep returns a function that passes one reply in the result of a submission to use.
func replyOfStep(step int, use func(reply []byte)) func(result []byte) {
	return func(result []byte) {
		if request.IsErrorReply(result) {
			return
		}
		for i, reply := range stepReplies(result) {
			if i == step {
				use(reply)
			}
		}
	}
}

// addCall adds the keys and the needs of a call to a batch.
func (r *Runner) addCall(b *engine.Batch, q request.Call) {
	if !request.RunsScript(q.Cmd) {
		b.Add(q.Cmd, q.Args)
		b.HasWrites = b.HasWrites || q.Cmd.Is(command.Write)
		return
	}
	traits, _ := r.TraitsOf(q)
	b.Keys = q.Cmd.KeysOf(q.Args, b.Keys)
	b.Want(q.Args)
	b.All = b.All || !traits.Declared
	b.Undeclared = b.Undeclared || traits.undeclared
	b.MayRunLong = b.MayRunLong || !traits.Brief
	if traits.undeclared || b.Command == nil {
		b.Command, b.Script = q.Cmd, traits.name
	}
}

// runSteps is the body of transactSteps.
func (x *execution) runSteps(tx *engine.Tx, steps []Step) {
	c, out := x.call, x.call.Out
	x.tx, x.runner.execTx, x.uncounted = tx, tx, true
	defer func() { x.runner.execTx = nil }()
	lengths, began := make([]byte, 0, (len(steps)+1)*lengthSize), stats.Nanotime()
	out.Raw([]byte{'+'})
	for i := range steps {
		st, before, failures := &steps[i], out.Len(), out.Errors()
		c.Budget.BeginTransaction(tx.Attempt())
		if st.Tx != nil {
			out.Array(len(st.Tx.queue))
			x.runQueue(st.Tx, out)
		} else {
			start := executionClock(tx)
			x.runCall(st.Call, x.runner.notedPop(st.Call))
			st.Nanos = executionClock(tx) - start
		}
		if out.Errors() != failures {
			st.Failure = out.LastErrorCode()
		}
		lengths = binary.LittleEndian.AppendUint64(lengths, uint64(out.Len()-before))
		if out.Len()+len(lengths) > maxPipelineResult || stats.Nanotime()-began > int64(maxPipelineRun) || !tx.NextStep() {
			break
		}
	}
	out.Raw(binary.LittleEndian.AppendUint64(lengths, uint64(len(lengths)/lengthSize)))
}

// flattenSteps returns the commands of steps as the client sent them.
func (srv *Service) flattenSteps(steps []Step) []request.Call {
	n := len(steps)
	for i := range steps {
		if tx := steps[i].Tx; tx != nil {
			n += 1 + len(tx.queue)
		}
	}
	calls := make([]request.Call, 0, n)
	for _, st := range steps {
		if st.Tx != nil {
			calls = append(append(calls, srv.multi), st.Tx.queue...)
		}
		calls = append(calls, st.Call)
	}
	return calls
}

// parseSteps reverses flattenSteps. It returns nil if a transaction has no EXEC.
func parseSteps(calls []request.Call) []Step {
	steps := make([]Step, 0, len(calls))
	for ; len(calls) > 0; calls = calls[1:] {
		var tx *Transaction
		if calls[0].Cmd.Name == "MULTI" {
			end := slices.IndexFunc(calls, func(q request.Call) bool { return q.Cmd.Name == "EXEC" })
			if end < 0 {
				return nil
			}
			tx, calls = &Transaction{queue: calls[1:end]}, calls[end:]
		}
		steps = append(steps, Step{Call: calls[0], Tx: tx})
	}
	return steps
}
