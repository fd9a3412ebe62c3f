package node

import (
	"bytes"
	"io"
)

// The journal removes these prefixes from a line, and records them as its priority. See sd-daemon(3).
const (
	priorityError   = "<3>"
	priorityWarning = "<4>"
	priorityInfo    = "<6>"
	priorityDebug   = "<7>"
)

// journalWriter adds a priority to each record that slog's text or JSON handler writes.
type journalWriter struct{ out io.Writer }

// Write implements io.Writer. The handlers call it once per record, and only the time precedes the level.
func (w journalWriter) Write(record []byte) (int, error) {
	_, level, _ := bytes.Cut(record, []byte("level"))
	level = bytes.TrimLeft(level, `":=`)
	priority := priorityInfo
	switch {
	case bytes.HasPrefix(level, []byte("ERROR")):
		priority = priorityError
	case bytes.HasPrefix(level, []byte("WARN")):
		priority = priorityWarning
	case bytes.HasPrefix(level, []byte("DEBUG")):
		priority = priorityDebug
	}
	if _, err := w.out.Write(withPriority(priority, record)); err != nil {
		return 0, err
	}
	return len(record), nil
}

// withPriority returns text with the priority before each line.
func withPriority(priority string, text []byte) []byte {
	out := make([]byte, 0, len(priority)+len(text))
	for line := range bytes.Lines(text) {
		out = append(append(out, priority...), line...)
	}
	return out
}
