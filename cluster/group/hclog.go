package group

import (
	"cmp"
	"context"
	"errors"
	"io"
	stdlog "log"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLog is Raft's logger. Raft repeats its errors at each heartbeat that
// fails, so an error is a warning here, once in repeatEvery for a message; all
// else is for debugging, and so is that a peer does not answer or has another
// leader: it happens whenever a node restarts, and the cluster says who is missing.
type raftLog struct {
	to   *slog.Logger
	name string
	args []any

	seen *sync.Map // message -> time.Time
}

const repeatEvery = 30 * time.Second

// aboutPeers are the errors that only say how another replica answered.
var aboutPeers = []string{
	"failed to make requestVote RPC", "failed to heartbeat to", "failed to appendEntries to",
	"failed to pipeline appendEntries", "failed to start pipeline replication to", "failed to send snapshot to",
	"failed to install snapshot",
	"peer has newer term, stopping replication", "peer sees incorrect leader",
}

// clearerMessages replaces the library's messages that are sentence fragments or name its functions.
var clearerMessages = map[string]string{
	"failed to appendEntries to":              "cannot send log entries to a peer",
	"failed to pipeline appendEntries":        "cannot stream log entries to a peer",
	"failed to start pipeline replication to": "cannot start streaming log entries to a peer",
	"failed to heartbeat to":                  "cannot send a heartbeat to a peer",
	"failed to send snapshot to":              "cannot send a snapshot to a peer",
	"failed to make requestVote RPC":          "cannot request a vote from a peer",
	"installSnapshot rejected to":             "a peer rejected a snapshot",
	"duplicate requestVote from":              "received a duplicate vote request",
}

// isExpected tells whether an error is one of those that a restart brings: a replica that comes
// back empty needs entries that only the snapshot has, and one that led no longer sends it.
func isExpected(args []any) bool {
	return slices.ContainsFunc(args, func(a any) bool {
		err, ok := a.(error)
		return ok && (errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, ErrNotLeader))
	})
}

func newRaftLog(to *slog.Logger) hclog.Logger { return &raftLog{to: to, seen: &sync.Map{}} }

func (l *raftLog) log(level slog.Level, msg string, args []any) {
	if !l.to.Enabled(context.Background(), level) {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = f[1:]
		}
		if s, ok := a.(raft.Server); ok {
			args[i] = ServerID(s.ID).node()
		}
	}
	l.to.Log(context.Background(), level, "raft: "+cmp.Or(clearerMessages[msg], msg), append(l.args, args...)...)
}

// Log implements hclog.Logger.
func (l *raftLog) Log(level hclog.Level, msg string, args ...any) {
	if level >= hclog.Error {
		l.Error(msg, args...)
		return
	}
	l.log(slog.LevelDebug, msg, args)
}

// Error implements hclog.Logger.
func (l *raftLog) Error(msg string, args ...any) {
	if slices.Contains(args, any(errDuplicate)) {
		l.log(slog.LevelDebug, "skipped a snapshot from the leader because the replica already has its data", nil)
		return
	}
	if slices.Contains(aboutPeers, msg) || isExpected(args) {
		l.log(slog.LevelDebug, msg, args)
		return
	}
	now := time.Now()
	if before, ok := l.seen.Load(msg); ok && now.Sub(before.(time.Time)) < repeatEvery {
		l.log(slog.LevelDebug, msg, args)
		return
	}
	l.seen.Store(msg, now)
	l.log(slog.LevelWarn, msg, args)
}

// Trace implements hclog.Logger.
func (l *raftLog) Trace(string, ...any) {}

// Debug implements hclog.Logger.
func (l *raftLog) Debug(msg string, args ...any) { l.log(slog.LevelDebug, msg, args) }

// Info implements hclog.Logger.
func (l *raftLog) Info(msg string, args ...any) { l.log(slog.LevelDebug, msg, args) }

// Warn implements hclog.Logger.
func (l *raftLog) Warn(msg string, args ...any) { l.log(slog.LevelDebug, msg, args) }

// IsTrace implements hclog.Logger.
func (l *raftLog) IsTrace() bool { return false }

// IsDebug implements hclog.Logger.
func (l *raftLog) IsDebug() bool { return l.to.Enabled(context.Background(), slog.LevelDebug) }

// IsInfo implements hclog.Logger.
func (l *raftLog) IsInfo() bool { return l.IsDebug() }

// IsWarn implements hclog.Logger.
func (l *raftLog) IsWarn() bool { return l.IsDebug() }

// IsError implements hclog.Logger.
func (l *raftLog) IsError() bool { return true }

// ImpliedArgs implements hclog.Logger.
func (l *raftLog) ImpliedArgs() []any { return l.args }

// With implements hclog.Logger.
func (l *raftLog) With(args ...any) hclog.Logger {
	return &raftLog{to: l.to, name: l.name, args: append(append([]any{}, l.args...), args...), seen: l.seen}
}

// Name implements hclog.Logger.
func (l *raftLog) Name() string { return l.name }

// Named implements hclog.Logger.
func (l *raftLog) Named(string) hclog.Logger { return l }

// ResetNamed implements hclog.Logger.
func (l *raftLog) ResetNamed(string) hclog.Logger { return l }

// SetLevel implements hclog.Logger.
func (l *raftLog) SetLevel(hclog.Level) {}

// GetLevel implements hclog.Logger.
func (l *raftLog) GetLevel() hclog.Level { return hclog.Warn }

// StandardLogger implements hclog.Logger.
func (l *raftLog) StandardLogger(*hclog.StandardLoggerOptions) *stdlog.Logger {
	return slog.NewLogLogger(l.to.Handler(), slog.LevelDebug)
}

// StandardWriter implements hclog.Logger.
func (l *raftLog) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return io.Discard }
