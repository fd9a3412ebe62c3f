package protocol

import "github.com/cachedserver/cached/internal/bufpool"

// A Writer does not release a pooled buffer when it outgrows it, because a command may still use a result of Since.
// The owner of the Writer calls Recycle between commands. Methods after which a caller may keep the buffer, such as
// Reset, leave it to the garbage collector.

// maxFraming is the length of the longest integer reply, and covers the framing of a string.
const maxFraming = len(":-9223372036854775808\r\n")

// SetPooled selects whether the Writer takes further buffers from the process's buffer pool. Its owner returns them
// with Recycle and Release. MoveTo may pass them on to its destination.
func (w *Writer) SetPooled(on bool) { w.pooled = on }

// Recycle is like Shrink, and returns the pooled buffers that the Writer no longer needs. It invalidates all slices
// that the Writer has returned.
func (w *Writer) Recycle(limit int) {
	if w.Empty() && cap(w.buf) > limit {
		w.buf, w.off = nil, 0
	}
	kept := w.borrowed[:0]
	for _, b := range w.borrowed {
		if cap(w.buf) > 0 && &b[:1][0] == &w.buf[:1][0] {
			kept = append(kept, b)
		} else {
			bufpool.Release(b)
		}
	}
	clear(w.borrowed[len(kept):])
	w.borrowed = kept
	w.Shrink(limit)
}

// Release drops all pending replies, and recycles all buffers. The Writer remains usable.
func (w *Writer) Release() {
	w.reset(nil)
	w.Recycle(0)
}

// detach leaves all pooled buffers to the garbage collector.
func (w *Writer) detach() {
	for _, b := range w.borrowed {
		bufpool.Detach(b)
	}
	w.borrowed = nil
}

// expect precedes an append of up to n bytes, so that a pooled Writer does not allocate.
func (w *Writer) expect(n int) {
	if cap(w.buf)-len(w.buf) < n {
		w.makeRoom(n)
	}
}

// makeRoom is the slow path of expect. It may leave the growth to append.
func (w *Writer) makeRoom(n int) {
	if w.reply.open && len(w.buf)-w.reply.from > chunkSize {
		w.Grow(n)
	} else {
		w.growPooled(n)
	}
}

// growPooled makes room for n more bytes in a pooled buffer. It returns false if the caller has to allocate.
func (w *Writer) growPooled(n int) bool {
	size := len(w.buf) + n
	if !w.pooled || size < bufpool.Smallest {
		return false
	}
	if size > bufpool.Largest {
		w.detach() // a long reply must not keep its earlier buffers alive
		return false
	}
	w.buf = append(bufpool.Get(min(max(size, 2*len(w.buf)), bufpool.Largest)), w.buf...)
	w.borrowed = append(w.borrowed, w.buf)
	return true
}
