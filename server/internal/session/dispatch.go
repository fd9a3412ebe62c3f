package session

import (
	"runtime/debug"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
)

// dispatch takes one command through the checks and runs it, as they decide. False: the
// session waits, and reads the same bytes again when it is woken.
func (s *session) dispatch(l *execContext, args [][]byte) (taken bool) {
	cmd, err := s.srv.enabled.Resolve(args) // it exists, and has as many arguments as it takes
	if err == nil {
		if s.limited() && request.HasSharedNames(cmd) {
			args = s.qualify(cmd, args)
		}
		if s.push.Tracker() != nil {
			s.push.BeforeCommand(cmd)
		}
		l.skipsCommit = l.skipsCommit && ignoresData(cmd)
		l.flags, l.evictFirst = cmd.Flags, false
		err = s.check(fromClient, l, nil, cmd, args)
		if cmd.Is(command.Blocking) && (err == nil || err == errWorker) && !s.admitsBlocking(l, cmd) {
			return false
		}
	}
	if (err == nil || err == errWorker) && (cmd.Flags&(command.Removes|command.DenyOOM) != 0 || s.batch.InMulti()) {
		s.expectRemovals(cmd, args, l.call.Now)
	}

	switch err {
	case nil:
		if !s.mayLeadBatch(l, cmd) || !s.srv.mode.collect(s, l, cmd, args) {
			s.execute(l, cmd, args)
		}
	case errWait:
		return false
	case errQueued:
		s.queueInMulti(l, cmd, args)
	case errWorker:
		if s.push.Confirming() {
			return false // it is read again after the confirmations
		}
		if !s.srv.mode.collect(s, l, cmd, args) {
			s.runOnWorker(l, cmd, args)
		}
	default:
		s.reject(l, cmd, args, err)
	}
	l.times.Shard.CountRequest(s.caller.DB())
	return true
}

// execute runs a command on the session's own thread.
func (s *session) execute(l *execContext, cmd *command.Command, args [][]byte) {
	mark, failures := l.out.Mark(), l.out.Errors()
	if l.measures {
		s.measure(l, cmd, args)
	}
	done := s.run(l, cmd, args)
	if l.call.Later {
		s.runOnWorker(l, cmd, args)
		l.call.Later = false
		return
	}
	if s.wait.call.Load() != nil {
		return // it was put aside
	}
	if s.srv.monitors.Active() {
		monitorConn{s}.show(cmd, args)
	}
	if !done {
		s.begin(l, cmd)
		return
	}
	if l.call.Ticket != nil {
		s.await(l)
		return
	}
	s.removals.Confirm(cmd, l.out, mark)
	failed := l.out.Errors() != failures
	if s.time(l, cmd, failed); failed {
		s.signalOutage(cmd, l.out, mark) // the outcome of an immediate reply is known
	}
	if l.measures {
		l.measured.done(l.times.Shard, l.out.SizeSince(mark))
	}
	if l.out.Len() > l.largeReply {
		s.noteLargeReply(l, cmd, args, l.out.SizeSince(mark))
	}
	s.push.EndCachingOption(cmd)
	if s.mutes(cmd) {
		l.out.Truncate(mark)
	} else if s.push.Publishing() {
		s.push.HoldReply(l.out, mark)
	} else if cmd.Is(command.Blocking) && !s.onWorker() {
		s.trackPop(pop{cmd, args, l.call.Popped}, l.out, mark)
	}
}

// run hands a command to whoever can run it: the session itself, or the log that
// orders writes. False: it is under way.
func (s *session) run(l *execContext, cmd *command.Command, args [][]byte) (done bool) {
	if cmd.Flags&(command.Admin|command.Empties) != 0 {
		s.audit(cmd, args)
		if cmd.FullName() == "prefix|list" && s.renumbers() {
			command.WritePrefixes(&l.load(cmd, args).Call, s.shownRules())
			return true
		}
		if d, ok := recorder.DescribeFlush(cmd, args, int64(s.caller.DB())); ok {
			s.srv.recorder.NoteDeletion(s.actor(), d) // beforehand, because a flush that fails may have emptied some partitions
		}
	}
	c := l.load(cmd, args)
	c.Tracked = s.push.Tracker() != nil && s.push.ReportsReads(cmd)
	s.claim.Limit(&c.Budget.Own)
	if own := s.srv.locals[cmd.ID()].run; own != nil {
		s.runOwn(own, c)
		return true
	}
	if s.onWorker() && s.srv.mode.coordinate(s, c) {
		return true
	}
	attempt := &c.Budget.Own
	if s.srv.runsInline { // a cluster retries by itself
		attempt.OnShortage = command.Unwind
	}
	if cmd.Is(command.Write) {
		c.Brief = cmd.Growth != nil && s.wait.call.Load() == nil && s.srv.runsInline
		if done = s.srv.log.Propose(c); attempt.Unwound() {
			l.retryWithMemory(s)
		}
		if done {
			l.dirty += int64(c.Changes)
		}
		c.Brief, attempt.OnShortage = false, command.Overdraw
		return done
	}
	c.Brief = s.wait.call.Load() == nil && s.srv.runsInline
	if done = s.srv.log.Read(c); attempt.Unwound() {
		l.retryWithMemory(s)
	}
	c.Brief, attempt.OnShortage = false, command.Overdraw
	return done
}

// runOwn runs one of the server's own commands. A panic in one has touched no
// value, so its caller is told and the node goes on.
func (s *session) runOwn(own func(*session, *engine.Call), c *engine.Call) {
	mark := c.Out.Mark()
	defer func() {
		if cause := recover(); cause != nil {
			c.Out.Truncate(mark)
			c.Out.Error(protocol.ErrInternalPanic)
			s.srv.node.Panicked(engine.HandlerPanic{Command: c.Cmd.FullName(), Cause: cause, Stack: debug.Stack()})
		}
	}()
	own(s, c)
}

// reject answers a command that a check refused. cmd is nil when there is none
// of that name.
func (s *session) reject(l *execContext, cmd *command.Command, args [][]byte, err error) {
	if s.conn.KillIfHTTP(args[0]) {
		return
	}
	s.auditRejected(cmd, err)
	mark := l.out.Mark()
	l.out.Error(s.failTransaction(cmd, err))
	s.countError(l.out.LastErrorCode())
	s.signalOutage(cmd, l.out, mark)
	if cmd != nil {
		l.times.Shard.Record(request.FigureOf(cmd), 0, stats.Rejected)
	} else {
		s.noteUnknownCommand(args)
	}
	if s.mutes(nil) {
		l.out.Truncate(mark)
	}
}

// mutes tells whether a client does not want the reply of a command, by CLIENT REPLY. It is asked
// once a command, for SKIP is about one.
func (s *session) mutes(cmd *command.Command) bool {
	return s.settings.MayMute() && s.skipsReply(cmd)
}

// skipsReply is the slow path of mutes. Inlining it would make mutes too costly to inline.
//
//go:noinline
func (s *session) skipsReply(cmd *command.Command) bool {
	return s.settings.Mute() && (cmd == nil || !s.srv.locals[cmd.ID()].confirms)
}
