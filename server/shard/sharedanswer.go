package shard

import "github.com/cachedserver/cached/server/shard/wire"

// shareAnswer moves the answer of a blocking call to b.shared, where equal answers use the same memory. It does so
// only if the answer is too long for the reply cache, which treats an empty answer in the same way.
func (l *Log) shareAnswer(b *batch) {
	if len(b.answer) > maxPopAnswer && b.Has(wire.FlagBlocks) && (b.Seq == 0 || b.Seq&longSeq != 0) {
		b.shared, b.answer = l.host.Share(b.answer), nil
	}
}

// isShared reports whether b.shared is the answer. A later attempt overrides it by setting b.answer.
func (b *batch) isShared() bool { return b.shared != nil && len(b.answer) == 0 }

// result returns the answer, which the caller must not change.
func (b *batch) result() []byte {
	if b.isShared() {
		return b.shared
	}
	return b.answer
}
