package session

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/stats"
)

// inflight is the calls that a session has submitted together to the log, or one that blocks, on
// a node that is alone, too.
type inflight struct {
	pending
	answers answers
	calls   []inflightCall
	args    stats.SavedArgs   // of the calls, for the slow log; data commands have no secrets
	noted   []broadcast.Noted // what a client that caches reads

	reads, readBytes int // calls that are reads, and the size of their replies
	localBytes       int // of the immediate replies between the calls
	writes           writeRun
	strict           strictCall
	unknownAt        int // mark of the first reply that a closed connection replaces, or -1

	shard         *stats.Shard
	began, waited int64 // ns: when they were submitted, and how long they were in flight
	// Its methods as functions, made once.
	completed func()
	finished  func(*network.Conn)
	each      func(i int, out *protocol.Writer, mark int)
}

// answers is who answers the calls: engine.Inflight of the log, or the engine.Waiter of one.
type answers interface {
	Complete(out *protocol.Writer, each func(i int, out *protocol.Writer, mark int))
	Abandon()
}

// inflightCall is a call that is in flight.
type inflightCall struct {
	cmd       *command.Command
	ns        int64 // it took here
	argsAt    int   // offset in inflight.args
	muted     bool  // nobody wants the reply
	*measured       // nil: nobody asks
}

// inflights are used again, but for those with a wait: whoever could end that may look at it once
// more.
var inflights sync.Pool

func newInflight() *inflight {
	f := new(inflight)
	f.work = f
	f.finished = f.finish
	f.completed = func() { f.session.conn.Post(f.finished) }
	f.each = f.account
	return f
}

// release gives back one whose calls are answered.
func (f *inflight) release() {
	if f.blocking != nil || cap(f.calls) > callsKept || cap(f.noted) > callsKept || cap(f.args)+cap(f.strict.key) > argBytesKept {
		return
	}
	clear(f.calls)
	clear(f.noted)
	f.calls, f.noted, f.args, f.strict.exists = f.calls[:0], f.noted[:0], f.args[:0], false
	f.reads, f.readBytes, f.localBytes, f.writes = 0, 0, 0, writeRun{}
	f.answers, f.session, f.shard = nil, nil, nil
	inflights.Put(f)
}

// callsKept bounds the list that is kept for the next submission.
const callsKept = 256

// argBytesKept is the same limit for the saved arguments.
const argBytesKept = 64 << 10

// add appends a call and saves its arguments.
func (f *inflight) add(call inflightCall, args [][]byte) {
	f.writes.add(call.cmd)
	call.argsAt = len(f.args)
	f.calls, f.args = append(f.calls, call), f.args.Append(args)
}

// openInflight has the execution context's next calls collected if they cannot be answered at once.
func (l *execContext) openInflight(log engine.Log) {
	if l.collects == nil {
		l.collects = log.NewInflight()
	}
	l.call.Inflight = nil
	if l.collects != nil {
		l.call.Inflight = l.collects
		l.collects.Out().SetProto(l.out.Proto())
	}
}

// begin notes that a call is to be submitted. What replies from now on stands behind it.
func (s *session) begin(l *execContext, cmd *command.Command) {
	if l.begun == nil {
		l.begun = s.beginInflight(cmd, l.call.Args)
	} else {
		l.begun.localBytes += l.out.Len() - l.out.Pinned()
	}
	l.begun.add(inflightCall{cmd: cmd, ns: l.times.Lap(), muted: s.mutes(cmd)}, l.call.Args)
	if l.measures {
		m := l.measured
		m.ns = l.begun.calls[len(l.begun.calls)-1].ns
		l.begun.calls[len(l.begun.calls)-1].measured = &m
	}
	l.begun.strict.add(s, cmd, l.call.Args)
	s.noteWrite(cmd, l.call.Args)
	if l.call.Tracked && s.push.Caches() {
		l.begun.noted = s.srv.notifier.Note(l.begun.noted, s.conn.ID(), s.caller.DB(), cmd, l.call.Args)
	}
	s.push.EndCachingOption(cmd)
	l.out = l.collects.Out()
	l.call.Out = l.out
	if cmd.Is(command.Read) {
		l.begun.reads++
	}
	if l.begun.blocking != nil || s.claim.WindowFull(l.begun.reads) {
		l.begun.seal()
	}
}

// seal parks the session for the calls, so that no further command joins them.
func (f *inflight) seal() {
	reason := forReplication
	if f.blocking != nil {
		reason = forBlocked
	}
	if s := f.session; s.wait.reason() != reason {
		f.began = stats.Nanotime()
		s.park(reason, nil, f.began)
	}
}

// suspend makes the calls the session's pending operation.
func (f *inflight) suspend() {
	s := f.session
	s.wait.call.Store(&f.pending)
	if f.seal(); f.blocking == nil {
		return
	}
	s.srv.blocked.n.Add(1)
	if s.wait.hungUp || s.is(closing) || s.srv.isClosing() {
		s.conn.Post(s.cancelBlocking)
	}
}

func (s *session) beginInflight(cmd *command.Command, args [][]byte) (f *inflight) {
	if cmd.Is(command.Blocking) {
		return s.newBlocking(cmd, request.CopyArgs(args))
	}
	if f, _ = inflights.Get().(*inflight); f == nil {
		f = newInflight()
	}
	f.session = s
	return f
}

// runsBatch tells whether a command runs a batch, or prepares one.
func (s *session) runsBatch(cmd *command.Command, args [][]byte) bool {
	return s.srv.locals[cmd.ID()].exec || request.RunsScript(cmd) ||
		cmd.Group == "transactions" && cmd.HasKeys() || // WATCH
		s.spans(cmd, args)
}

// localReplies returns the memory of the replies that wait behind those of the collected calls.
func (l *execContext) localReplies() int64 {
	return int64(l.begun.localBytes + l.out.Len() - l.out.Pinned())
}

// submit submits what this iteration has begun.
func (s *session) submit(l *execContext) {
	if l.pipeline != nil {
		l.pipeline.submit(l)
	}
	if l.begun == nil {
		return
	}
	meanReply := s.claim.StartReads(l.begun.reads, l.localReplies())
	f, calls := l.begun, l.collects
	f.answers = calls
	l.begun, l.collects, l.call.Inflight = nil, nil, nil
	f.cost = len(f.calls)*commandCost + f.reads*min(meanReply, maxTurnCost)
	if w := f.blocking; w != nil {
		w.putBackUnclaimed()
	}
	f.suspend()
	calls.Submit(f.completed)
}

func (f *inflight) abandon() {
	f.session.claim.FinishReads(0, 0)
	f.answers.Abandon()
	if w := f.blocking; w != nil && w.outcome.Swap(abandoned) == finished {
		w.discard()
	}
}

// reply writes the replies in order.
func (f *inflight) reply(c *network.Conn) {
	s, out := f.session, c.Out()
	f.shard, f.waited = s.srv.statsOf(c), s.wait.since-f.began
	f.unknownAt = -1
	if f.answers.Complete(out, f.each); f.unknownAt >= 0 {
		s.closeAt(f.unknownAt)
	}
	s.claim.FinishReads(f.reads, f.readBytes)
	if f.blocking != nil && f.blocking.err == errNowReplica || s.is(closing) {
		c.CloseAfterFlush()
	}
	if f.blocking != nil {
		s.push.RepeatInvalidations(f.blocking.cmd, f.blocking.args)
	}
	if len(f.noted) > 0 {
		s.srv.notifier.Check(f.noted)
	}
	if s.push.Holds() {
		s.push.Release(out)
	}
	f.release()
}

// account enters a call in the figures, whose reply was written from mark on.
func (f *inflight) account(i int, out *protocol.Writer, mark int) {
	t := &f.calls[i]
	served := f.blocking == nil || f.blocking.settle(out, mark)
	if f.session.srv.locals[t.cmd.ID()].exec {
		batch.WrapInExecAbort(out, mark)
	}
	f.session.removals.Confirm(t.cmd, out, mark)
	reply, _ := out.Since(mark)
	failed := len(reply) > 0 && reply[0] == '-'
	if failed {
		f.session.countError(request.CodeOf(reply))
	}
	if f.blocking != nil {
		f.blocking.account(f, served, failed)
	} else {
		f.shard.RecordWaited(request.FigureOf(t.cmd), t.ns, f.waited, request.OutcomeOf(failed))
		if s := f.session; s.srv.isSlow(t.ns) { // the replica that executes the call times the rest
			s.accountSlow(t.cmd, f.args[t.argsAt:], s.conn.Now(), t.ns)
		}
	}
	n := out.SizeSince(mark)
	if t.cmd.Is(command.Read) {
		f.readBytes += n
	}
	if t.measured != nil {
		t.measured.done(f.shard, n)
	}
	if n > f.session.srv.stats.LargeReplies.Limit() {
		f.session.logCommand(&f.session.srv.stats.LargeReplies, t.cmd, [][]byte{[]byte(t.cmd.FullName())}, f.session.conn.Now(), int64(n))
	}
	switch {
	case t.muted:
		out.Truncate(mark)
	case failed:
		f.session.explainOOM(out, mark)
		if f.session.signalOutage(t.cmd, out, mark) && f.unknownAt < 0 {
			f.unknownAt = mark
		}
	case f.blocking != nil:
		p := f.blocking.pop()
		f.session.withholdPop(p, !p.popped.Immediate || time.Since(f.blocking.began) > promptPop, out, mark)
	}
}
