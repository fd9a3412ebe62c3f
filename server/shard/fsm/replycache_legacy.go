package fsm

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/server/shard/wire"
)

// Batches without HeldSeq occur in the stored logs of 0.5.0 and earlier. No receipt will follow them, so
// the cache limits their answers as that release does.
const (
	longSize      = 1024 // blocking calls per origin
	largePopsFrom = 3    // the first entry version with the following limits
	maxPopAnswer  = 16 << 10
	largePopBytes = 128 << 10 // of such answers per origin
)

// answerLimit returns the size of the longest answer that an entry stores in a slot.
func answerLimit(seq uint64, e *wire.Entry) int {
	if seq&HeldSeq == 0 && seq&(BlockingSeq|LargeReplySeq) != 0 && e.Version >= largePopsFrom {
		return maxPopAnswer
	}
	return wire.ShortAnswer
}

func (o *originReplies) lookLong(seq uint64) (verdict, []byte) {
	if i, there := o.findLong(seq); there {
		return o.long[i].look(seq)
	}
	if seq > o.floor {
		return fresh, nil
	}
	return unknown, nil
}

func (o *originReplies) findLong(seq uint64) (i int, there bool) {
	return slices.BinarySearchFunc(o.long, seq, func(s cachedReply, seq uint64) int { return cmp.Compare(s.seq, seq) })
}

func (o *originReplies) keepLong(seq uint64, answer []byte, limit int) {
	i, there := o.findLong(seq)
	if !there {
		o.long = slices.Insert(o.long, i, cachedReply{})
	}
	if len(answer) > wire.ShortAnswer && len(answer) <= limit {
		trimLarge(o.long, largePopBytes-len(answer))
	}
	o.long[i].set(seq, answer, limit)
	if len(o.long) > longSize {
		o.floor = o.long[0].seq
		o.long = append(o.long[:0], o.long[1:]...)
	}
}

// trimLarge drops the oldest answers above wire.ShortAnswer, until the rest fit into room. It returns the room that is left.
func trimLarge(replies []cachedReply, room int) int {
	for i := len(replies) - 1; i >= 0; i-- {
		if s := &replies[i]; len(s.answer) > wire.ShortAnswer {
			if room -= len(s.answer); room < 0 {
				s.answer, s.lost = nil, true
			}
		}
	}
	return room
}
