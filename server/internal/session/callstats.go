package session

import (
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
)

// time takes the time of the call that has just ended. Calls of one short
// command that follow each other share a reading of the clock.
func (s *session) time(l *execContext, cmd *command.Command, failed bool) {
	if failed || l.measures || !request.SharesClock(cmd) {
		ns := l.times.Lap()
		s.account(l, ns, ns, failed)
		s.noteSlow(l, ns)
		return
	}
	if ns := l.times.Note(cmd.ID()); ns > 0 {
		s.noteSlow(l, ns)
	}
}

// endRun records the calls that have shared a reading of the clock.
func (s *session) endRun(l *execContext) {
	if ns := l.times.End(); ns > 0 {
		s.noteSlow(l, ns)
	}
}

// account enters a call in the node's figures: it took ns, of which it worked for some, and waited
// for the rest.
func (s *session) account(l *execContext, ns, worked int64, failed bool) {
	if failed {
		s.countError(l.out.LastErrorCode())
	} else if l.call.Cmd.Is(command.Agreed) {
		s.srv.recorder.NotePrefixRule(s.actor(), l.call.Args)
	}
	l.times.Shard.Record(request.FigureOf(l.call.Cmd), ns, request.OutcomeOf(failed))
	l.measured.ns = worked
}

// countError counts an error reply. Only the client's node counts it for the database.
func (s *session) countError(code string) {
	if s.srv.stats.Errors.Add(code); !s.caller.Forwarded() {
		s.srv.stats.Shared().CountError(s.caller.DB())
	}
}

// noteExecution gives the call on the session's worker the execution time of its batch, for the slow log.
func (s *session) noteExecution(ns int64) {
	if w := s.wait.call.Load().worker(); w != nil {
		w.executed = ns
	}
}

// noteSlow tells the slow log and the latency monitor of a call that took long.
func (s *session) noteSlow(l *execContext, ns int64) {
	s.noteSlowCall(l.call.Cmd, l.call.Args, l.call.Now, ns)
}

func (s *session) noteSlowCall(cmd *command.Command, args [][]byte, now, ns int64) {
	if ns >= int64(recorder.Spike) {
		s.srv.noteSpike(s.actor(), cmd, args, time.Duration(ns))
	}
	if s.srv.isSlow(ns) {
		s.accountSlow(cmd, stats.SavedArgs(nil).Append(s.redact(cmd, args)), now, ns)
	}
}

func (srv *Service) isSlow(ns int64) bool {
	return srv.stats.Slowlog.Slow(ns) || srv.stats.Latency.Slow(ns)
}

func (s *session) accountSlow(cmd *command.Command, args stats.SavedArgs, now, ns int64) {
	s.srv.logSlow(cmd, args, now, ns, s.caller.Addr(), s.caller.Identity().Name)
}

// NoteSlowOnReplica logs a data command that a replica has executed. The replica does not know the client.
func (srv *Service) NoteSlowOnReplica(cmd *command.Command, args [][]byte, took time.Duration) {
	if took >= recorder.Spike {
		srv.noteSpike(recorder.Caller{}, cmd, args, took)
	}
	if srv.isSlow(int64(took)) {
		srv.logSlow(cmd, stats.SavedArgs(nil).Append(args), srv.clock.Millis(), int64(took), "cluster:0", "")
	}
}

// logSlow records a command's execution time. The time must exclude waits, as it does in Redis. Otherwise,
// the commands that a slow command delays would push it out of the log.
func (srv *Service) logSlow(cmd *command.Command, args stats.SavedArgs, now, ns int64, client, name string) {
	st := srv.stats
	if st.Slowlog.Slow(ns) && !cmd.Is(command.SkipSlowlog) {
		st.Slowlog.AddSaved(now/1000, ns/1000, args, client, name)
	}
	if st.Latency.Slow(ns) {
		event := "command"
		if cmd.Is(command.Fast) {
			event = "fast-command"
		}
		st.Latency.Add(event, now/1000, ns/int64(time.Millisecond))
	}
}

// logCommand enters a command in one of the logs, without its secrets.
func (s *session) logCommand(log *stats.CommandLog, cmd *command.Command, args [][]byte, now, amount int64) {
	if !cmd.Is(command.SkipSlowlog) {
		log.Add(now/1000, amount, s.redact(cmd, args), s.conn.RemoteAddr(), s.caller.Identity().Name)
	}
}

// noteLargeRequest logs a command that took much to send.
func (s *session) noteLargeRequest(l *execContext, c request.Parsed) {
	if cmd, err := s.srv.table.Resolve(c.Args); err == nil {
		s.logCommand(&s.srv.stats.LargeRequests, cmd, c.Args, l.call.Now, int64(c.Size))
	}
}

// noteLargeReply logs a command whose reply is large, if it is: others may wait to be sent before it.
func (s *session) noteLargeReply(l *execContext, cmd *command.Command, args [][]byte, size int) {
	if size > l.largeReply {
		s.logCommand(&s.srv.stats.LargeReplies, cmd, args, l.call.Now, int64(size))
	}
}

// NoteEvent tells the latency monitor of what began then and has just ended, if
// it took long.
func (srv *Service) NoteEvent(event string, began time.Time) {
	if took := time.Since(began); srv.stats.Latency.Slow(int64(took)) {
		srv.stats.Latency.Add(event, began.Unix(), took.Milliseconds())
	}
}
