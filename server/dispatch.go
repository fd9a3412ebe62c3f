package server

import (
	"errors"
	"runtime/debug"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/stats"
)

// dispatch takes one command through the checks and runs it, as they decide. False: the
// session waits, and reads the same bytes again when it is woken.
func (s *session) dispatch(l *execContext, args [][]byte) (taken bool) {
	cmd, err := s.srv.table.Resolve(args) // it exists, and has as many arguments as it takes
	if err == nil {
		err = s.check(l, cmd, args)
	}
	switch err {
	case nil:
		s.execute(l, cmd, args)
	case errWait:
		return false
	case errQueued:
		s.queueInMulti(l, cmd, args)
	case errWorker:
		if !s.srv.mode.proposeExec(s, l, cmd, args) {
			s.runOnWorker(l, cmd, args)
		}
	default:
		s.reject(l, cmd, args, err)
	}
	return true
}

// What a check returns besides nil, which passes the command on, and the error that its client
// reads.
var (
	errWait   = errors.New("the command cannot run yet and will be retried automatically")
	errQueued = errors.New("the command was queued and will run at EXEC")
	errWorker = errors.New("the command may be slow and will run in the background")
)

// check asks the checks in Redis's order: the first that does not return nil decides. Before each
// stands when it matters, so that GET and SET pay for little more than a look at some flags. Each
// is asked once, since its answer may change, and some take note of having given it.
func (s *session) check(l *execContext, cmd *command.Command, args [][]byte) (err error) {
	srv, inMulti := s.srv, s.inMulti()
	l.flags, l.evictFirst = cmd.Flags, false
	if inMulti {
		l.flags = s.flagsInMulti(cmd, args)
	}
	switch {
	case srv.admission.joining.Load() && stops(&err, s.checkMember(cmd)):
	case cmd.Is(command.NoAuth) && stops(&err, s.checkLoginDelay(cmd, args)):
	case srv.scripts.Active() && stops(&err, s.checkScripts(cmd, args)):
	case cmd.Is(command.Protected) && stops(&err, s.checkDebug()):
	case !s.is(authenticated) && stops(&err, s.checkLogin(cmd)):
	case s.limited() && stops(&err, s.checkACL(l, cmd, args)):
	case cmd.Recent != nil && stops(&err, srv.checkUpgraded(cmd, args)):
	case s.onClusterPort && stops(&err, srv.mode.checkClusterPort(s, cmd, args, l.flags)):
	case srv.loads() && stops(&err, checkLoading(l.flags)):
	case l.flags&command.Write != 0 && stops(&err, srv.checkWritable()):
	case srv.isReplica() && stops(&err, srv.checkReplica(l.flags)):
	case inMulti && stops(&err, s.checkMulti(cmd)):
	case l.flags&command.DenyOOM != 0 && stops(&err, s.checkMemory(l, cmd)):
	case (cmd.Is(command.Write) || l.flags&command.DenyOOM != 0) && srv.ks.Bounded() && stops(&err, s.enforceQuotas(l, cmd, args)):
	case len(args) > fewBlockingArgs && cmd.Is(command.Blocking) && !inMulti && stops(&err, srv.checkBlockingKeys(args)):
	case s.subs.Load() != nil && stops(&err, s.checkSubscriber(cmd)):
	case srv.pauses.On() && stops(&err, s.checkPause(l, cmd, args)):
	case l.begun != nil && stops(&err, s.checkInflight(l, cmd, args)):
	case inMulti && stops(&err, s.checkQueued(cmd)):
	case stops(&err, s.checkWorker(l, cmd, args)):
	}
	return err
}

// stops keeps what a check returned, and tells whether that decides.
func stops(err *error, result error) bool {
	*err = result
	return result != nil
}

// execute runs a command on the session's own thread.
func (s *session) execute(l *execContext, cmd *command.Command, args [][]byte) {
	mark, failures := l.out.Mark(), l.out.Errors()
	if l.measures {
		s.measure(l, cmd, args)
	}
	done := s.run(l, cmd, args)
	if l.call.Later {
		l.call.Later = false
		s.runOnWorker(l, cmd, args)
		return
	}
	if s.pending.Load() != nil {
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
	s.time(l, cmd, l.out.Errors() != failures)
	if l.measures {
		l.measured.done(l.times.Shard, l.out.SizeSince(mark))
	}
	if l.out.Len() > l.largeReply {
		s.noteLargeReply(l, cmd, args, l.out.SizeSince(mark))
	}
	s.endCachingOption(cmd)
	if s.mutes(cmd) {
		l.out.Truncate(mark)
	}
}

// run hands a command to whoever can run it: the session itself, or the log that
// orders writes. False: it is under way.
func (s *session) run(l *execContext, cmd *command.Command, args [][]byte) (done bool) {
	if cmd.Is(command.Admin) {
		s.audit(cmd, args)
	}
	c := l.load(cmd, args)
	c.Tracked = s.tracks(cmd)
	if own := s.srv.locals[cmd.ID()].run; own != nil {
		s.runOwn(own, c)
		return true
	}
	if s.onWorker() && s.srv.mode.coordinate(s, c) {
		return true
	}
	if cmd.Is(command.Write) {
		c.Brief = cmd.Growth != nil && s.pending.Load() == nil && s.srv.runsInline
		if done = s.srv.log.Propose(c); done {
			l.dirty += int64(c.Changes)
		}
		c.Brief = false
		return done
	}
	c.Brief = s.pending.Load() == nil && s.srv.runsInline
	done = s.srv.log.Read(c)
	c.Brief = false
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
			s.srv.broken(engine.HandlerPanic{Command: c.Cmd.FullName(), Cause: cause, Stack: debug.Stack()})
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
	s.srv.stats.Errors.Add(l.out.LastErrorCode())
	if cmd != nil {
		l.times.Shard.Record(figureOf(cmd), 0, stats.Rejected)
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
