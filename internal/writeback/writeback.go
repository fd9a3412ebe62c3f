// Package writeback sends a large file to the disk in small steps while it is written, and syncs files.
//
// Syncing such a file in one piece fills the disk's queue. An append to another file then waits too, even if it
// is not synced, because it updates an inode whose journal block is in that queue.
package writeback

import "io"

// Step is the number of bytes that are sent to the disk at a time.
const Step = 1 << 20

// File is the destination of a Writer.
type File interface {
	io.Writer
	Sync() error
}

// Writer waits for the disk after each Step. The caller must still sync the file at the end.
type Writer struct {
	file    File
	pending int
}

// NewWriter returns a Writer that appends to f.
func NewWriter(f File) *Writer { return &Writer{file: f} }

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = w.file.Write(p[written:min(len(p), written+Step-w.pending)])
		written += n
		w.pending += n

		if err == nil && w.pending == Step {
			w.pending = 0
			err = flush(w.file)
		}
	}
	return written, err
}
