// Package logs stores the output of Darkroom's processes, and searches all of it.
//
// Each process has a Writer, which keeps its latest lines as JSON in NAME.log and in one rotated file, NAME-TIME.log.
// That limits the storage, and with it the work of a Search. There is no index.
package logs

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"path/filepath"
	"regexp"
	"sync"

	"gopkg.in/natefinch/lumberjack.v2"
)

const (
	// MaxFile is the size in bytes that a log file does not exceed. Each process has two files.
	MaxFile = 1 << 20
	// maxLine is the length at which a line is split.
	maxLine = 64 << 10
)

// Writer appends lines to the log of one process. It is safe for concurrent use.
type Writer struct {
	file *lumberjack.Logger

	mu      sync.Mutex
	partial []byte // the start of the next line
}

// NewWriter returns the Writer for a process.
func NewWriter(dir, process string) *Writer {
	return &Writer{file: &lumberjack.Logger{Filename: filepath.Join(dir, process+".log"), MaxSize: MaxFile >> 20, MaxBackups: 1}}
}

// Write implements io.Writer. It never fails, because that would close the process's output for good. Lines are lost
// while the disk is full.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for piece := range bytes.Lines(p) {
		w.partial = append(w.partial, piece...)
		for len(w.partial) > maxLine {
			w.writeLine(w.partial[:maxLine])
			w.partial = w.partial[maxLine:]
		}
		if line, complete := bytes.CutSuffix(w.partial, []byte("\n")); complete {
			w.writeLine(line)
			w.partial = w.partial[:0]
		}
	}
	return len(p), nil
}

var (
	plainError   = regexp.MustCompile(`^(panic|fatal error|fatal|error|apptier|cached):|\] (ERROR|FATAL|PANIC):`)
	plainWarning = regexp.MustCompile(`^warning:|\] WARNING:`)
)

// writeLine stores a line as JSON. PostgreSQL, gdnsd and Go's runtime write plain text, which becomes the message.
func (w *Writer) writeLine(line []byte) {
	level := slog.LevelInfo
	switch {
	case bytes.HasPrefix(line, []byte(`{"time":`)) && json.Valid(line):
		_, _ = w.file.Write(append(bytes.Clone(line), '\n'))
		return
	case plainError.Match(line):
		level = slog.LevelError
	case plainWarning.Match(line):
		level = slog.LevelWarn
	}
	slog.New(slog.NewJSONHandler(w.file, nil)).Log(context.Background(), level, string(line))
}

// Close writes an unfinished line, and closes the file.
func (w *Writer) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(w.partial) > 0 {
		w.writeLine(w.partial)
		w.partial = nil
	}
	return w.file.Close()
}
