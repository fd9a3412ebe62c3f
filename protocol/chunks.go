package protocol

import "github.com/cachedserver/cached/internal/bufpool"

// chunkSize is the size of the pooled buffers that hold a long reply.
const chunkSize = 128 << 10

// pooledChunk is a part of a long reply. It returns to the pool as soon as it has been sent.
type pooledChunk []byte

func (c pooledChunk) Bytes() []byte { return c }
func (c pooledChunk) Release()      { bufpool.Release(c) }

// openReply is the state between BeginReply and EndReply.
type openReply struct {
	open    bool
	from    int // the bytes before this position stay in the buffer
	chunked int // bytes that have moved to chunks
}

// BeginReply starts a reply whose cost per byte must not depend on its length. Until EndReply, a pooled Writer empties
// a full buffer into chunks, and any other Writer doubles it. Earlier marks and those of Deferred stay valid, but
// later results of Mark and Since do not.
func (w *Writer) BeginReply() { w.reply = openReply{open: true, from: len(w.buf)} }

// EndReply ends the reply that BeginReply has started.
func (w *Writer) EndReply() { w.reply = openReply{} }

// UsesChunks reports whether the current reply moves to chunks when it becomes long.
func (w *Writer) UsesChunks() bool { return w.reply.open && w.pooled }

// BuiltSince returns how many bytes were written after mark, without pinned values. The mark must not lie inside the
// current reply.
func (w *Writer) BuiltSince(mark int) int { return len(w.buf) - mark + w.reply.chunked }

// moveToChunks moves as much of the current reply as possible out of the buffer.
func (w *Writer) moveToChunks() {
	at := w.reply.from
	if n := len(w.pins); n > w.head {
		at = max(at, w.pins[n-1].at)
	}
	if len(w.buf)-at <= chunkSize {
		return
	}
	rest := w.buf[at:]
	for ; len(rest) > chunkSize; rest = rest[chunkSize:] { // one byte stays, so that the next mark is behind all chunks
		w.pins = append(w.pins, pin{at: at, p: pooledChunk(bufpool.Clone(rest[:chunkSize]))})
	}
	moved := len(w.buf) - at - len(rest)
	w.buf = append(w.buf[:at], rest...)
	w.pinned += moved
	w.spilled += moved
	w.reply.chunked += moved
	w.meterFrom -= moved
}

// RawRetained is Raw for bytes that nobody changes again, unless their buffer has returned to the pool. Long ones are
// retained instead of being copied.
func (w *Writer) RawRetained(b []byte) {
	n := len(b) - 1
	if n < bufpool.Smallest {
		w.Raw(b)
		return
	}
	bufpool.Retain(b)
	w.RawPinned(pooledChunk(b[:n]), b[n])
	w.spilled += n
}
