package shard

import "github.com/cachedserver/cached/protocol/pack"

// A large batch is allocated with a margin on both sides. The log entry or the forwarded message is then built
// around its commands, without copying them.
const (
	largeBatch  = 64 << 10
	frameMargin = 128
)

// reserve prepares an empty batch for n bytes of commands.
func (b *batch) reserve(n int) {
	if n >= largeBatch && len(b.body) == 0 {
		b.frame = make([]byte, frameMargin+n+frameMargin)
		b.body = b.frame[frameMargin : frameMargin : frameMargin+n]
	}
}

// adopt turns the message that holds the batch's commands into its frame, if there is room for the margins.
func (b *batch) adopt(message []byte) {
	if end := frameMargin + len(b.body); end+frameMargin <= cap(message) {
		b.frame = message[:end+frameMargin]
		copy(b.frame[frameMargin:], b.body)
		b.body = b.frame[frameMargin:end:end]
	}
}

// enclose returns head, the encoded batch and tail as one slice, which must not be modified. It uses the
// margins only once, because the log or the bus may still hold the first result when a batch is retried.
func (b *batch) enclose(head, tail []byte) []byte {
	head = b.appendHead(head)
	frame := b.frame
	b.frame = nil
	if frame == nil || len(b.body) == 0 || &frame[frameMargin] != &b.body[0] || max(len(head), len(tail)) > frameMargin {
		all := append(make([]byte, 0, len(head)+len(b.body)+len(tail)), head...)
		return append(pack.AppendLong(all, b.body), tail...)
	}
	frame = frame[frameMargin-len(head) : frameMargin+len(b.body)]
	copy(frame, head)
	return append(frame, tail...)
}
