package node

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/cachedserver/cached/cmd/internal/logqueue"
	"github.com/cachedserver/cached/server/config"
)

// lastLines is how long the process waits at its end for its log to be written.
const lastLines = time.Second

// surviveReaders has the process outlive whoever reads its outputs. Go ends a program
// whose standard output or error is a pipe without a reader, unless SIGPIPE is ignored.
func surviveReaders(std Streams) {
	signal.Ignore(syscall.SIGPIPE)
	if std.Err == os.Stderr {
		unblockStderr()
	}
}

// newLogger logs to logfile, or to standard output: as text on a terminal, as
// JSON elsewhere. CONFIG SET loglevel is followed. close waits for the last lines.
func newLogger(cfg *config.Config, std Streams) (logger *slog.Logger, close func(), err error) {
	out, terminal := std.Out, IsTerminal(std.Out)
	if path := cfg.String("logfile"); path != "" {
		f, err := logqueue.OpenFile(path)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot open the logfile: %w", err)
		}
		out, terminal = f, false
	}
	level := new(slog.LevelVar)
	level.Set(levelOf(cfg.String("loglevel")))
	cfg.OnChange("loglevel", func(_, now *config.Value) error {
		level.Set(levelOf(now.String()))
		return nil
	})
	format := cfg.String("log-format")
	journal := isJournal(out)
	lines := func(out io.Writer) slog.Handler {
		if journal {
			out = journalWriter{out}
		}
		options := &slog.HandlerOptions{Level: level}
		if format != "json" && (format != "auto" || terminal) {
			return slog.NewTextHandler(out, options)
		}
		return slog.NewJSONHandler(out, options)
	}
	queue := logqueue.New(out, func(dropped int) []byte {
		var line bytes.Buffer
		slog.New(lines(&line)).Warn("dropped log lines because the log could not be written", "lines", dropped)
		return line.Bytes()
	})
	return slog.New(queue.Handler(withUniqueKeys(lines(queue)))), func() { queue.Close(lastLines) }, nil
}

// say writes an error message to an output that may be stuck.
func say(out io.Writer, args ...any) {
	q := logqueue.New(out, nil)
	text := fmt.Appendln(nil, args...)
	if isJournal(out) {
		text = withPriority(priorityError, text)
	}
	_, _ = q.Write(text) // a Queue never fails
	q.Close(lastLines)
}

// IsTerminal reports that what is written to out is read by a person.
func IsTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// levelOf are Redis's levels in slog's.
func levelOf(name string) slog.Level {
	switch name {
	case "debug", "verbose":
		return slog.LevelDebug
	case "warning":
		return slog.LevelWarn
	case "nothing":
		return slog.LevelError + 1
	}
	return slog.LevelInfo
}
