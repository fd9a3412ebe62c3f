package replica

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

// This file decides what the log and the reply cache learn of an answer.

// withinLimit returns an answer in which an error replaces each reply above command.MaxRetriedReply.
func withinLimit(answer []byte) []byte {
	tooLong := false
	for d := (pack.Reader{Rest: answer}); len(d.Rest) > command.MaxRetriedReply && !tooLong; {
		tooLong = len(d.Bytes()) > command.MaxRetriedReply
	}
	if !tooLong {
		return answer
	}
	var kept []byte
	for d := (pack.Reader{Rest: answer}); d.More(); {
		reply := d.Bytes()
		if len(reply) > command.MaxRetriedReply {
			reply = wire.ErrorReply(wire.ErrUnknownOutcome)
		}
		kept = pack.AppendBytes(kept, reply)
	}
	return kept
}

// cacheable returns the part of an answer that the reply cache needs. It may refer to the answer.
func cacheable(seq uint64, e *wire.Entry, answer []byte) []byte {
	switch limit := answerLimit(seq, e); {
	case seq&HeldSeq != 0:
		return withinLimit(answer)
	case len(answer) <= limit:
		return answer
	case isLost(seq, nil, limit):
		return nil
	default:
		return answer[:limit+1] // its length marks it as lost
	}
}

// cacheReplayed adds the answer of a batch in a wire.KindBatches entry to the reply cache.
func (ex *executor) cacheReplayed(e *wire.Entry, b *Request) {
	answer := cacheable(b.Seq, e, b.Answer)
	if reused := !ex.unread || cap(b.Answer) < bufpool.Smallest; reused && len(answer) > wire.ShortAnswer {
		answer = bufpool.Clone(answer)
		defer bufpool.Release(answer)
	}
	ex.replies.keep(e, b.Origin, b.Seq, answer)
}

// remember adds the answers of an effects entry to the reply cache.
func (ex *executor) remember(e *wire.Entry, d *pack.Reader) {
	wire.ReadAnswers(d, true, func(origin, seq uint64, answer []byte) {
		if seq != 0 {
			ex.replies.keep(e, origin, seq, answer)
		}
	})
}

// NeedsReceipt reports whether the replicas may hold an answer of the given size until they get a receipt.
func NeedsReceipt(seq uint64, size int) bool {
	return seq&HeldSeq != 0 && (seq&BlockingSeq != 0 || size > wire.ShortAnswer)
}

// poppedRoom is the size of a command.Popped in an answer, where its length precedes it like that of a reply.
const poppedRoom = 1 + command.PoppedSize

// appendPopped adds the command.Popped of a served pop to its answer, so that the reply cache keeps it too.
func (r *Replica) appendPopped(b *Request, c *engine.Call, immediate bool) {
	if b.Has(wire.FlagBlocks) && c.Popped.Since != 0 && c.Changes > 0 {
		c.Popped.Immediate = immediate
		b.Answer = c.Popped.Append(append(bufpool.Grow(b.Answer, poppedRoom), command.PoppedSize))
	}
}

// answerMargin is the spare capacity of a long answer. It lets the answer become a message without a copy.
const answerMargin = 64 << 10

// growAnswer makes room for n more bytes, unless the answer remains too short for the pool.
func growAnswer(answer []byte, n int) []byte {
	switch total := len(answer) + n; {
	case total <= cap(answer) || total < bufpool.Smallest:
		return answer
	case total <= bufpool.Largest:
		return bufpool.Grow(answer, n)
	}
	defer bufpool.Release(answer)
	return slices.Grow(answer, n+answerMargin)
}

// flatten moves the contents of out to the end of answer, as one reply. If the result has another buffer, answer is released.
func flatten(out *protocol.Writer, answer []byte) []byte {
	b, whole := out.Bytes()
	if whole && len(b) > max(wire.MaxEntry, len(answer)) { // take over the buffer
		out.Reset(nil)
		defer bufpool.Release(answer)
		return slices.Insert(b, 0, binary.AppendUvarint(answer, uint64(len(b)))...)
	}
	answer = growAnswer(answer, binary.MaxVarintLen32+out.Len()+poppedRoom)
	if whole {
		answer = pack.AppendBytes(answer, b)
		out.Reset(b)
		out.Shrink(wire.MaxEntry)
		return answer
	}
	answer = out.AppendTo(binary.AppendUvarint(answer, uint64(out.Len())))
	out.Shrink(wire.MaxEntry)
	return answer
}
