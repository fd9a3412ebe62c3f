package protocol

// Private is a Pinned string that was allocated for one reply.
type Private []byte

// Bytes implements Pinned.
func (p Private) Bytes() []byte { return p }

// Release implements Pinned.
func (Private) Release() {}

// sentHook is an empty chunk that calls a function when it is released.
type sentHook func()

func (sentHook) Bytes() []byte { return nil }
func (f sentHook) Release()    { f() }

// OnSent calls f once the pending replies, except for their last byte, have been sent or dropped.
// f must not use the Writer.
func (w *Writer) OnSent(f func()) {
	at := max(len(w.buf)-1, w.off) // the next mark must be behind the hook
	if n := len(w.pins); n > w.head {
		at = max(at, w.pins[n-1].at)
	}
	w.pins = append(w.pins, pin{at: at, p: sentHook(f)})
}

// CopiedSince is SizeSince without shared values, and without the replies before the last call of OnSent.
func (w *Writer) CopiedSince(mark int) (n int) {
	for i := len(w.pins) - 1; i >= w.head && w.pins[i].at >= mark; i-- {
		switch p := w.pins[i].p.(type) {
		case spilled, pooledChunk, Private:
			n += len(p.Bytes())
		case keptPart:
			if p.copied {
				n += len(p.b)
			}
		case sentHook:
			mark = w.pins[i].at + 1
		}
	}
	return n + max(len(w.buf)-mark, 0)
}
