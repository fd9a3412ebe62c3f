package protocol

import "bytes"

// spillSize is the size of the chunks that Spill makes.
const spillSize = 64 << 10

// spilled is a chunk of output that the Writer owns.
type spilled []byte

func (s spilled) Bytes() []byte { return s }
func (spilled) Release()        {}

// Spill moves recently written bytes out of the buffer into chunks of a fixed size. Output that
// accumulates for a slow reader then takes little more than its length, because the buffer
// is not reallocated as it grows. Marks do not outlive Spill.
func (w *Writer) Spill() {
	at := w.off
	if n := len(w.pins); n > w.head {
		at = w.pins[n-1].at
	}
	rest := w.buf[at:]
	if len(rest) <= spillSize {
		return
	}
	// At least one byte stays, so that the next mark is behind all chunks.
	for ; len(rest) > spillSize; rest = rest[spillSize:] {
		w.pins = append(w.pins, pin{at: at, p: spilled(bytes.Clone(rest[:spillSize]))})
		w.pinned += spillSize
		w.spilled += spillSize
	}
	if w.buf = append(w.buf[:at], rest...); cap(w.buf) > 2*len(w.buf)+4*spillSize {
		w.buf = bytes.Clone(w.buf)
	}
}
