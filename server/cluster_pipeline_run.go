package server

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

// run runs all steps on a worker. If the log refuses a batch, for example for lack of memory, the remaining steps
// run one at a time, so that only the ones at fault fail.
func (p *pipeline) run(l *execContext) {
	s, refused := p.session, false
	for steps := p.steps; len(steps) > 0; {
		n := 0
		for !refused && n < len(steps) && s.cluster.shards.SharesCommit(steps[0].keys[0], steps[n].keys, s.oneSlot()) {
			n++
		}
		if l.call.Now = s.srv.clock.Millis(); n > 1 {
			n = p.runTogether(l.load(steps[0].Cmd, steps[0].Args), steps[:n])
			refused = n == 0
		} else {
			p.runAlone(l, &steps[0])
			n = 1
		}
		for _, st := range steps[:n] {
			s.srv.dropTransaction(st.tx)
		}
		steps = steps[n:]
		s.reservation.Release()
	}
}

func (p *pipeline) runAlone(l *execContext, st *pipelineStep) {
	if request.IsBlockingPop(st.Cmd) {
		return // the session reads it again
	}
	s, failures := p.session.session, l.out.Errors()
	if st.tx != nil {
		s.newExecution(l.load(st.Cmd, st.Args)).run(st.tx)
	} else {
		s.run(l, st.Cmd, st.Args)
	}
	if w := s.wait.call.Load().worker(); w != nil {
		st.ns, w.executed = w.executed, 0
	}
	if st.reply = l.out.Drain(); l.out.Errors() != failures {
		st.failure = l.out.LastErrorCode()
	} else if request.IsErrorReply(st.reply) {
		st.failure = request.CodeOf(st.reply)
	}
}

// runTogether submits steps as one batch, and returns how many of them have a reply.
func (p *pipeline) runTogether(c *engine.Call, steps []pipelineStep) (n int) {
	b := p.session.transactSteps(c, steps)
	result := c.Out.Drain()
	if b.Err != nil || request.IsErrorReply(result) {
		if !b.Uncertain {
			return 0
		}
		var cause protocol.Error
		if !errors.As(b.Err, &cause) || cause.Code() != host.ErrUnknownOutcome.Code() {
			cause = host.ErrUnknownOutcome
		}
		for i := range steps {
			if slices.ContainsFunc(steps[i].calls(), func(q request.Call) bool { return !q.Cmd.Is(command.Read) }) {
				c.Out.Error(cause)
			} else {
				c.Out.Error(host.ErrReplyLost)
			}
			reply := c.Out.Drain()
			steps[i].reply, steps[i].failure = reply, request.CodeOf(reply)
		}
		return len(steps)
	}
	for i, reply := range stepReplies(result) {
		st := &steps[i]
		st.reply, n = reply, i+1
		if !request.IsErrorReply(st.reply) {
			st.failure = ""
			p.countQueue(st)
		} else if b.Elsewhere {
			st.failure = request.CodeOf(st.reply)
		}
	}
	return n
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

// putBackStep returns the engine.Batch.Unclaimed of steps that end with a pop.
func (s clusterSession) putBackStep(steps []pipelineStep) func(result []byte) {
	last := len(steps) - 1
	putBack := s.putBackLater(steps[last].Cmd, steps[last].Args)
	return func(result []byte) {
		if request.IsErrorReply(result) {
			return
		}
		for i, reply := range stepReplies(result) {
			if i == last {
				putBack(reply)
			}
		}
	}
}

// countQueue counts the commands of an EXEC that has run in a batch.
func (p *pipeline) countQueue(st *pipelineStep) {
	if st.tx == nil {
		return
	}
	var replies [][]byte
	if bytes.Contains(st.reply, []byte("\n-")) {
		replies = protocol.Elements(st.reply)
	}
	counters := p.session.srv.stats
	for i, q := range st.tx.queue {
		failed := i < len(replies) && request.IsErrorReply(replies[i])
		if failed {
			counters.Errors.Add(request.CodeOf(replies[i]))
		}
		counters.Shared().Record(request.FigureOf(q.Cmd), 0, request.OutcomeOf(failed))
	}
}

// transactSteps runs a prefix of steps as one transaction, and writes the result to c.Out.
func (s clusterSession) transactSteps(c *engine.Call, steps []pipelineStep) *engine.Batch {
	b := &engine.Batch{DB: c.DB, Now: c.Now, Out: c.Out, OneSlot: s.oneSlot(), Routed: s.routed, Attempt: s.newAttempt(c)}
	b.Attempt.Recipient = c.Budget.Own.Recipient // even if the first step is a write
	brief := 1
	for i := range steps {
		calls := steps[i].calls()
		b.Writes = append(b.Writes, s.quotaWrites(calls...)...)
		for _, q := range calls {
			s.addCall(b, q)
		}
		if !b.MayRunLong { // the client's node may not have known that a script is slow
			brief = i + 1
		}
	}
	if s.remote == nil && request.IsBlockingPop(steps[len(steps)-1].Cmd) {
		b.Unclaimed = s.putBackStep(steps)
	}
	s.identify(b)
	b.OutOfMemory = func() error { return protocol.ErrOOM }
	b.Encode = func() []byte { return s.pack(b, s.srv.flattenSteps(steps), remotePipeline) }
	b.Body = func(tx *engine.Tx) {
		c.Now = b.Now // the log's time
		s.newExecution(c).runSteps(tx, steps[:brief])
	}
	s.srv.log.Transact(b)
	for i := range steps {
		s.detachKeptArgs(b, steps[i].calls()...)
	}
	return b
}

// addCall adds the keys and the needs of a call to a batch.
func (s clusterSession) addCall(b *engine.Batch, q request.Call) {
	if !request.RunsScript(q.Cmd) {
		b.Add(q.Cmd, q.Args)
		b.HasWrites = b.HasWrites || q.Cmd.Is(command.Write)
		return
	}
	traits, _ := s.traitsOf(q)
	b.Keys = q.Cmd.KeysOf(q.Args, b.Keys)
	b.Want(q.Args)
	b.All = b.All || !traits.declared
	b.Undeclared = b.Undeclared || traits.undeclared
	b.MayRunLong = b.MayRunLong || !traits.brief
	if traits.undeclared || b.Command == nil {
		b.Command, b.Script = q.Cmd, traits.name
	}
}

// runSteps is the body of transactSteps.
func (x *execution) runSteps(tx *engine.Tx, steps []pipelineStep) {
	c, out := x.call, x.call.Out
	x.tx, x.session.execTx, x.uncounted = tx, tx, true
	defer func() { x.session.execTx = nil }()
	lengths, began := make([]byte, 0, (len(steps)+1)*lengthSize), stats.Nanotime()
	out.Raw([]byte{'+'})
	for i := range steps {
		st, before, failures := &steps[i], out.Len(), out.Errors()
		c.Budget.BeginTransaction(tx.Attempt())
		if st.tx != nil {
			out.Array(len(st.tx.queue))
			x.runQueue(st.tx, out)
		} else {
			start := executionClock(tx)
			x.runQueued(st.Call)
			st.ns = executionClock(tx) - start
		}
		if out.Errors() != failures {
			st.failure = out.LastErrorCode()
		}
		lengths = binary.LittleEndian.AppendUint64(lengths, uint64(out.Len()-before))
		if out.Len()+len(lengths) > maxPipelineResult || stats.Nanotime()-began > int64(maxPipelineRun) || !tx.NextStep() {
			break
		}
	}
	out.Raw(binary.LittleEndian.AppendUint64(lengths, uint64(len(lengths)/lengthSize)))
}

// flattenSteps returns the commands of steps as the client sent them.
func (srv *Server) flattenSteps(steps []pipelineStep) []request.Call {
	name := []byte("MULTI")
	calls, multi := make([]request.Call, 0, len(steps)), request.Call{Cmd: srv.table.Lookup(name), Args: [][]byte{name}}
	for _, st := range steps {
		if st.tx != nil {
			calls = append(append(calls, multi), st.tx.queue...)
		}
		calls = append(calls, st.Call)
	}
	return calls
}

// parseSteps reverses flattenSteps. It returns nil if a transaction has no EXEC.
func parseSteps(calls []request.Call) []pipelineStep {
	steps := make([]pipelineStep, 0, len(calls))
	for ; len(calls) > 0; calls = calls[1:] {
		var tx *transaction
		if calls[0].Cmd.Name == "MULTI" {
			end := slices.IndexFunc(calls, func(q request.Call) bool { return q.Cmd.Name == "EXEC" })
			if end < 0 {
				return nil
			}
			tx, calls = &transaction{queue: calls[1:end]}, calls[end:]
		}
		steps = append(steps, pipelineStep{Call: calls[0], tx: tx})
	}
	return steps
}
