package protocol

// Meter observes a large reply while a Writer builds it.
type Meter interface {
	// Admit is called before a string of n bytes is written; pinned reports that the Writer
	// would not copy it. If Admit returns false, the string is omitted, and the caller of
	// SetMeter must discard the incomplete reply with Truncate. Admit may panic.
	Admit(n int, pinned bool) bool
}

// SetMeter makes the Writer consult m for every pinned string, and for every bulk string that ends
// more than free bytes after the current position. A nil m removes the meter.
func (w *Writer) SetMeter(m Meter, free int) { w.meter, w.meterFrom = m, len(w.buf)+free }

// omits reports whether the meter rejects a string of n bytes that would be copied.
func (w *Writer) omits(n int) bool {
	return w.meter != nil && len(w.buf)+n > w.meterFrom && !w.meter.Admit(n, false)
}

// omitsPinned reports whether the meter rejects p. It releases p unless p is admitted.
func (w *Writer) omitsPinned(p Pinned) (omitted bool) {
	if w.meter == nil {
		return false
	}
	omitted = true
	defer func() {
		if omitted {
			p.Release()
		}
	}()
	return !w.meter.Admit(len(p.Bytes()), true)
}

// Grow makes room for n more bytes with at most one allocation.
func (w *Writer) Grow(n int) {
	if cap(w.buf)-len(w.buf) < n && w.UsesChunks() {
		w.moveToChunks()
	}
	if cap(w.buf)-len(w.buf) < n && !w.growPooled(n) {
		w.buf = append(make([]byte, 0, len(w.buf)+max(n, len(w.buf))), w.buf...)
	}
}

// AppendTo appends all pending bytes to dst and leaves the Writer empty.
func (w *Writer) AppendTo(dst []byte) []byte {
	if n := w.Len(); cap(dst)-len(dst) < n {
		dst = append(make([]byte, 0, len(dst)+max(n, len(dst))), dst...)
	}
	for !w.Empty() {
		n := len(dst)
		for _, chunk := range w.Buffers(nil) {
			dst = append(dst, chunk...)
		}
		w.Advance(len(dst) - n)
	}
	return dst
}
