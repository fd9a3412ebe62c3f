package wire

import (
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
)

// A large batch is allocated with a margin on both sides. The log entry or the forwarded message is then built
// around its commands, without copying them.
const (
	largeBatch  = 64 << 10
	frameMargin = 128
)

// Framed reports whether the batch has margins that Enclose has not used yet.
func (b *Batch) Framed() bool { return b.frame != nil }

// Reserve makes room for n more bytes of commands. It invalidates slices of the earlier commands.
func (b *Batch) Reserve(n int) {
	switch total := len(b.Body) + n; {
	case n >= largeBatch && len(b.Body) == 0:
		b.Recycle()
		b.pooled = bufpool.Get(frameMargin + n + frameMargin)
		b.frame = b.pooled[:frameMargin+n+frameMargin]
		b.Body = b.frame[frameMargin : frameMargin : frameMargin+n]
	case total <= cap(b.Body) || total < bufpool.Smallest:
	case total <= bufpool.Largest:
		grown := append(bufpool.Get(min(max(total, 2*len(b.Body)), bufpool.Largest)), b.Body...)
		b.Recycle()
		b.Body, b.pooled = grown, grown
	default:
		grown := pack.Grow(b.Body, n)
		b.Recycle()
		b.Body = grown
	}
}

// Adopt retains the message that holds the batch's commands. It becomes the frame if there is room for the margins.
func (b *Batch) Adopt(message []byte) {
	bufpool.Retain(message)
	b.pooled = message
	if end := frameMargin + len(b.Body); end+frameMargin <= cap(message) {
		b.frame = message[:end+frameMargin]
		copy(b.frame[frameMargin:], b.Body)
		b.Body = b.frame[frameMargin:end:end]
	}
}

// Enclose returns head, the encoded batch and tail as one slice, which the caller must release and must not modify.
// It uses the margins only once, because the log or the bus may still hold the first result when a batch is retried.
func (b *Batch) Enclose(head, tail []byte) []byte {
	head = b.appendHead(head)
	frame := b.frame
	b.frame = nil
	if frame == nil || len(b.Body) == 0 || &frame[frameMargin] != &b.Body[0] || max(len(head), len(tail)) > frameMargin {
		all := append(bufpool.Get(len(head)+len(b.Body)+len(tail)), head...)
		return append(pack.AppendLong(all, b.Body), tail...)
	}
	frame = frame[frameMargin-len(head) : frameMargin+len(b.Body)]
	bufpool.Retain(frame)
	copy(frame, head)
	return append(frame, tail...)
}
