package replica

import (
	"encoding/binary"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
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

// logsAnswer reports whether the entry of a run needs the answer of a request. A request that has changed nothing
// can run again, which is cheaper than holding its answer.
func (b *Request) logsAnswer() bool {
	return b.Seq != 0 && !b.repeated && (b.changed || !NeedsReceipt(b.Seq, len(b.Result())))
}

// recordReply sets the answer of a turn to the reply that begins at mark. Only a retry reads it.
func (x *Turn) recordReply(mark int) {
	b, out := x.request, x.Batch.Out
	switch size := out.SizeSince(mark); {
	case b.Seq == 0 || x.Batch.Partial:
	case !b.changed && size > wire.ShortAnswer: // see logsAnswer
		b.Seq = 0
	case size > command.MaxRetriedReply:
		b.Answer = wire.Refuse(1, wire.ErrUnknownOutcome)
	default:
		b.Answer = out.AppendSince(binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen32+size), uint64(size)), mark)
	}
}

// listAnswers returns the answers that the entry of a run carries. Like the effects, they are limited by
// cluster-max-write. Only a write that wakes many clients with different large replies can reach that limit.
func (run *Run) listAnswers(requests []*Request) *wire.Answers {
	answers, limit := &run.replica.exec.logged, max(int(run.replica.host.LargestWrite()), command.MaxRetriedReply)
	for _, b := range requests {
		switch {
		case !b.logsAnswer():
		case b.Seq&HeldSeq == 0:
			answers.Add(b.Origin, b.Seq, cacheable(b.Seq, &run.entry, b.Result()))
		case b.Seq&BlockingSeq != 0 && answers.Size() > limit:
			answers.Add(b.Origin, b.Seq, nil)
		default:
			answers.AddShared(b.Origin, b.Seq, withinLimit(b.Result()))
		}
	}
	return answers
}
