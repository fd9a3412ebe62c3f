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
	if w.SpillAfter(w.off) && cap(w.buf) > 2*len(w.buf)+4*spillSize {
		w.buf = bytes.Clone(w.buf)
	}
}

// SpillAfter is Spill for the bytes after mark. That mark and earlier ones stay valid, and the
// buffer keeps its capacity. It reports whether any bytes moved.
func (w *Writer) SpillAfter(mark int) bool {
	at := mark
	if n := len(w.pins); n > w.head {
		at = max(at, w.pins[n-1].at)
	}
	rest := w.buf[at:]
	if len(rest) <= spillSize {
		return false
	}
	// At least one byte stays, so that the next mark is behind all chunks.
	for ; len(rest) > spillSize; rest = rest[spillSize:] {
		w.pins = append(w.pins, pin{at: at, p: spilled(bytes.Clone(rest[:spillSize]))})
		w.pinned += spillSize
		w.spilled += spillSize
	}
	w.buf = append(w.buf[:at], rest...)
	return true
}

// SpillInPlace is SpillAfter without a copy of the bytes after mark. They stay in the old buffer as one chunk,
// so nobody may reuse that buffer.
func (w *Writer) SpillInPlace(mark int) {
	if n := len(w.pins); n > w.head {
		mark = max(mark, w.pins[n-1].at)
	}
	if rest := w.buf[mark:]; len(rest) > mark { // otherwise the bytes before mark are the larger copy
		w.detach()
		w.buf = bytes.Clone(w.buf[:mark])
		w.RawOwned(rest)
	}
}

// RawOwned is Raw for bytes that the caller never changes again. Long ones are not copied.
func (w *Writer) RawOwned(b []byte) {
	if n := len(b) - 1; n > 4*spillSize {
		w.pins = append(w.pins, pin{at: len(w.buf), p: spilled(b[:n])})
		w.pinned += n
		w.spilled += n
		b = b[n:] // one byte follows, so that the next mark is behind the chunk
	}
	w.Raw(b)
}
