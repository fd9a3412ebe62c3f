package fsm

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
func (m *Machine) cacheReplayed(e *wire.Entry, b *wire.Batch, answer []byte) {
	kept := cacheable(b.Seq, e, answer)
	if reused := !m.unread || cap(answer) < bufpool.Smallest; reused && len(kept) > wire.ShortAnswer {
		kept = bufpool.Clone(kept)
		defer bufpool.Release(kept)
	}
	m.replies.keep(e, b.Origin, b.Seq, kept)
}

// lookUp returns the answer for a batch that must not run, because a committed entry has run it or may have.
func (m *Machine) lookUp(b *wire.Batch) (answer []byte, known bool) {
	if b.Seq == 0 {
		return nil, false
	}
	v, answer := m.replies.look(b.Origin, b.Seq)
	return v.answer(b, answer)
}

// answer returns the result of a lookup with this verdict.
func (v verdict) answer(b *wire.Batch, cached []byte) (answer []byte, known bool) {
	if v == unknown {
		return wire.Refuse(b.Count, wire.ErrUnknownOutcome), true
	}
	return cached, v != fresh
}

// remember adds the answers of an effects entry to the reply cache.
func (m *Machine) remember(e *wire.Entry, d *pack.Reader) {
	wire.ReadAnswers(d, true, func(origin, seq uint64, answer []byte) {
		if seq != 0 {
			m.replies.keep(e, origin, seq, answer)
		}
	})
}

// NeedsReceipt reports whether the replicas may hold an answer of the given size until they get a receipt.
func NeedsReceipt(seq uint64, size int) bool {
	return seq&HeldSeq != 0 && (seq&BlockingSeq != 0 || size > wire.ShortAnswer)
}

// poppedRoom is the size of a command.Popped in an answer, where its length precedes it like that of a reply.
const poppedRoom = 1 + command.PoppedSize

// AppendPopped adds the command.Popped of a served pop to its answer, so that the reply cache keeps it too.
func AppendPopped(answer []byte, b *wire.Batch, c *engine.Call, immediate bool) []byte {
	if !b.Has(wire.FlagBlocks) || c.Popped.Since == 0 || c.Changes <= 0 {
		return answer
	}
	c.Popped.Immediate = immediate
	return c.Popped.Append(append(bufpool.Grow(answer, poppedRoom), command.PoppedSize))
}

// answerMargin is the spare capacity of a long answer. It lets the answer become a message without a copy.
const answerMargin = 64 << 10

// GrowAnswer makes room for n more bytes, unless the answer remains too short for the pool.
func GrowAnswer(answer []byte, n int) []byte {
	switch total := len(answer) + n; {
	case total <= cap(answer) || total < bufpool.Smallest:
		return answer
	case total <= bufpool.Largest:
		return bufpool.Grow(answer, n)
	}
	defer bufpool.Release(answer)
	return slices.Grow(answer, n+answerMargin)
}

// Flatten moves the contents of out to the end of answer, as one reply. If the result has another buffer, answer is released.
func Flatten(out *protocol.Writer, answer []byte) []byte {
	b, whole := out.Bytes()
	if whole && len(b) > max(wire.MaxEntry, len(answer)) { // take over the buffer
		out.Reset(nil)
		defer bufpool.Release(answer)
		return slices.Insert(b, 0, binary.AppendUvarint(answer, uint64(len(b)))...)
	}
	answer = GrowAnswer(answer, binary.MaxVarintLen32+out.Len()+poppedRoom)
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
