// Package logs stores the output of Darkroom's processes, and searches all of it.
//
// Each process has a Writer, which keeps its latest lines in NAME.log and NAME.log.1. That limits the storage, and with
// it the work of a Search. There is no index: a search reads the files from their newest lines backwards.
package logs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	// MaxFile is the size in bytes that a log file does not exceed. Each process has two files.
	MaxFile = 1 << 20
	// maxLine is the length at which a line is split.
	maxLine = 16 << 10

	current, previous = ".log", ".log.1"
)

// Writer appends lines to the log of one process. It is safe for concurrent use.
type Writer struct {
	base string // the path without its extension

	mu      sync.Mutex // guards the fields below
	file    *os.File
	size    int64
	partial []byte // the start of the next line
}

// Open returns the Writer for a process.
func Open(dir, process string) (*Writer, error) {
	w := &Writer{base: filepath.Join(dir, process)}
	return w, w.open()
}

func (w *Writer) open() (err error) {
	w.file, err = os.OpenFile(w.base+current, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	info, err := w.file.Stat()
	if err != nil {
		return errors.Join(err, w.file.Close())
	}
	w.size = info.Size()
	return nil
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

// writeLine adds the time to a line that has none, such as one of a stack dump, so that a search can sort it.
func (w *Writer) writeLine(text []byte) {
	var line []byte
	if !isJSON(text) && !isLogfmt(text) {
		line = append(time.Now().AppendFormat(line, time.RFC3339Nano), ' ')
	}
	line = append(append(line, text...), '\n')

	if w.size+int64(len(line)) > MaxFile {
		// If one of these steps fails, the size stays, and so the next line tries again.
		_ = w.file.Close()
		if err := os.Rename(w.base+current, w.base+previous); err != nil && !errors.Is(err, os.ErrNotExist) || w.open() != nil {
			return
		}
	}
	n, _ := w.file.Write(line)
	w.size += int64(n)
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
