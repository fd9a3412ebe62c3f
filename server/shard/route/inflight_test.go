package route

import (
	"bytes"
	"testing"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/replica"
)

// A slow client's reply is still unsent when the next read reuses the buffer of the answer.
func TestAnUnsentReplySurvivesTheReuseOfItsAnswer(t *testing.T) {
	for size := bufpool.Smallest * 3 / 4; size < bufpool.Largest; size *= 2 {
		reply := bytes.Repeat([]byte{'x'}, size)
		slot := replySlot{b: &batch{Request: replica.Request{Answer: pack.AppendBytes(bufpool.Get(size), reply)}}}
		var out protocol.Writer
		slot.write(&out)
		clear(slot.b.Answer)
		if !bytes.Equal(out.AppendTo(nil), reply) {
			t.Errorf("a reply of %d bytes refers to a recycled buffer", size)
		}
	}
}
