package protocol

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/internal/bufpool"
)

// Kept is a reply that stays readable after its Writer has sent or dropped it. It belongs to the Writer's goroutine.
type Kept struct {
	buf    []byte   // the bytes that were not pinned
	parts  [][]byte // of the reply, in order; nil if buf is all of it
	pinned []Pinned
	memory int
	refs   int // the caller of KeepSince, and each keptPart
}

// keptPart is a chunk that a Writer sends from a Kept.
type keptPart struct {
	of     *Kept
	b      []byte
	copied bool // it is not a shared value
}

func (p keptPart) Bytes() []byte { return p.b }
func (p keptPart) Release()      { p.of.Release() }

// KeepSince returns the bytes written after mark, which the caller must release. Up to maxCopy bytes are copied.
// A longer reply moves out of the Writer, which then sends it as pinned chunks and no longer counts it in Cap.
func (w *Writer) KeepSince(mark, maxCopy int) *Kept {
	k := &Kept{refs: 1}
	if size := w.SizeSince(mark); size <= maxCopy {
		k.buf = w.AppendSince(bufpool.Get(size), mark)
		k.memory = cap(k.buf)
		return k
	}
	first := len(w.pins)
	for first > w.head && w.pins[first-1].at >= mark {
		first--
	}
	pins := slices.Clone(w.pins[first:])
	clear(w.pins[first:])
	w.pins = w.pins[:first]
	k.buf, k.memory = w.takeBuffer(mark)
	from, last := 0, len(k.buf)-1
	for _, p := range pins {
		w.pinPart(k, k.buf[from:p.at-mark], true)
		from = p.at - mark
		w.movePin(k, p.p)
	}
	w.pinPart(k, k.buf[from:last], true)
	k.parts = append(k.parts, k.buf[last:])
	w.buf = append(w.buf, k.buf[last]) // the next mark must be behind all chunks
	return k
}

// takeBuffer removes the buffer's bytes after mark. It returns them with a reference of the pool, and the memory
// that they hold. If they fill much of the buffer, the earlier bytes are copied instead.
func (w *Writer) takeBuffer(mark int) (b []byte, memory int) {
	if b = w.buf[mark:]; len(b) > max(mark, cap(w.buf)/4, spillSize) {
		bufpool.Retain(b)
		memory, w.buf = cap(w.buf), bytes.Clone(w.buf[:mark])
		return b, memory
	}
	b, w.buf = bufpool.Clone(b), w.buf[:mark]
	return b, cap(b)
}

// movePin appends a chunk that was removed from w.pins, and makes k its owner.
func (w *Writer) movePin(k *Kept, p Pinned) {
	size, copied := len(p.Bytes()), false
	switch p.(type) {
	case sentHook:
		w.pins = append(w.pins, pin{at: len(w.buf), p: p})
		return
	case spilled, pooledChunk:
		w.spilled -= size
		k.memory += size
		copied = true
	case Private:
		copied = true
	}
	w.pinned -= size
	k.pinned = append(k.pinned, p)
	w.pinPart(k, p.Bytes(), copied)
}

func (w *Writer) pinPart(k *Kept, b []byte, copied bool) {
	if len(b) > 0 {
		k.parts = append(k.parts, b)
		k.refs++
		w.pins = append(w.pins, pin{at: len(w.buf), p: keptPart{k, b, copied}})
		w.pinned += len(b)
	}
}

// Bytes returns the reply, which is valid until Release.
func (k *Kept) Bytes() []byte {
	if k.parts == nil {
		return k.buf
	}
	return slices.Concat(k.parts...)
}

// Memory returns the bytes that k holds. Like Writer.Cap, it leaves out shared values.
func (k *Kept) Memory() int { return k.memory }

// Release frees the reply as soon as its Writer no longer needs it.
func (k *Kept) Release() {
	if k.refs--; k.refs > 0 {
		return
	}
	bufpool.Release(k.buf)
	for _, p := range k.pinned {
		p.Release()
	}
}
