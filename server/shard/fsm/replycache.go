package fsm

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
)

// replyCache holds the answers of recently applied batches, so that a retry is not applied twice. Whether a
// batch in an entry runs depends only on the log.
//
// An origin numbers its batches for a partition from 1, and those in flight span less than ReplyCacheSize, so an
// overwritten batch has been answered. Its number is still refused, because a message may be hours late.
// A slot has room for a short answer. Longer ones, and blocking calls, which have no such window, need a receipt.
type replyCache struct {
	origins []*originReplies // in order of appearance
	held    heldReplies
}

func (w *replyCache) clear() {
	w.origins = nil
	w.held.clear()
}

// originReplies holds the replies for one lane of one incarnation of a node.
type originReplies struct {
	origin       uint64
	used         int64 // time of its last entry
	slots        []cachedReply
	transactions []cachedReply // like slots, for transactions
	long         []cachedReply // the blocking calls without HeldSeq that have the highest numbers
	floor        uint64        // the outcome of blocking calls up to this number is forgotten
}

// cachedReply is the answer of the last batch whose number maps to a slot.
type cachedReply struct {
	seq    uint64
	answer []byte
	lost   bool // the answer is not in the slot
}

// These bits select separate sequences.
const (
	BlockingSeq    = 1 << 62
	TransactionSeq = 1 << 61
	// LargeReplySeq marks all transactions; see answerLimit.
	LargeReplySeq = 1 << 60
	// HeldSeq marks the batches whose origins send receipts. Only stored logs have batches without it.
	HeldSeq = 1 << 59
)

// A node has up to Lanes independent sequences for a central partition. The lane is a part
// of the number. The cache treats each lane as an origin, so lane 0 and snapshots have the format of earlier releases.
const (
	Lanes     = 16
	LaneShift = 52
	laneMask  = (Lanes - 1) << LaneShift
	// MaxLaneNodes is the size of the largest cluster that uses lanes. It leaves room for restarted nodes, because the
	// cache must not evict an origin that may still retry.
	MaxLaneNodes = maxOrigins / Lanes / 4
)

// laneOrigin returns the origin under which the cache keeps a batch. Origins are random, so the results do not collide.
func laneOrigin(origin, seq uint64) uint64 { return origin ^ seq&laneMask }

// Limits of the reply cache.
const (
	ReplyCacheSize = 256
	maxOrigins     = 1024
)

type verdict uint8

const (
	fresh          verdict = iota
	alreadyApplied         // the answer is cached
	unknown                // it may have been applied, and no answer is cached
)

// find returns the replies of an origin, or nil.
func (w *replyCache) find(origin uint64) *originReplies {
	for i := len(w.origins) - 1; i >= 0; i-- {
		if o := w.origins[i]; o.origin == origin {
			return o
		}
	}
	return nil
}

// of returns the replies of a batch's origin and lane. A new origin may evict the least recently used one.
func (w *replyCache) of(origin, seq uint64, now int64) *originReplies {
	origin = laneOrigin(origin, seq)
	if o := w.find(origin); o != nil {
		o.used = now
		return o
	}
	if len(w.origins) >= maxOrigins {
		oldest := slices.MinFunc(w.origins, func(a, b *originReplies) int { return cmp.Compare(a.used, b.used) })
		w.origins = slices.DeleteFunc(w.origins, func(o *originReplies) bool { return o == oldest })
	}
	o := &originReplies{origin: origin, used: now}
	w.origins = append(w.origins, o)
	return o
}

// look returns the status and the answer of a batch. It changes nothing, because only entries may change the cache.
func (w *replyCache) look(origin, seq uint64) (verdict, []byte) {
	if IsHeldBlocking(seq) {
		return w.held.look(origin, seq)
	}
	o := w.find(laneOrigin(origin, seq))
	if o == nil {
		return fresh, nil
	}
	known, answer := o.look(seq)
	if known == unknown {
		if _, answer = w.held.look(origin, seq); answer != nil {
			known = alreadyApplied
		}
	}
	return known, answer
}

// keep stores the answer of a batch in entry e. It retains an answer above wire.ShortAnswer.
func (w *replyCache) keep(e *wire.Entry, origin, seq uint64, answer []byte) {
	if NeedsReceipt(seq, len(answer)) {
		w.held.keep(origin, seq, answer)
	}
	if !IsHeldBlocking(seq) {
		w.of(origin, seq, e.Now).keep(seq, answer, answerLimit(seq, e))
	}
}

// IsHeldBlocking reports whether a number is that of a blocking call whose answer awaits a receipt.
func IsHeldBlocking(seq uint64) bool { return seq&(HeldSeq|BlockingSeq) == HeldSeq|BlockingSeq }

func (o *originReplies) look(seq uint64) (verdict, []byte) {
	slots := o.slots
	switch {
	case seq&BlockingSeq != 0:
		return o.lookLong(seq)
	case seq&TransactionSeq != 0:
		slots = o.transactions
	}
	if len(slots) == 0 {
		return fresh, nil
	}
	return slots[seq%ReplyCacheSize].look(seq)
}

func (s *cachedReply) look(seq uint64) (verdict, []byte) {
	switch {
	case s.seq < seq:
		return fresh, nil
	case s.seq > seq || s.lost:
		return unknown, nil
	}
	return alreadyApplied, s.answer
}

// keep stores the answer of a batch, or records that it is lost.
func (o *originReplies) keep(seq uint64, answer []byte, limit int) {
	if seq&BlockingSeq != 0 {
		o.keepLong(seq, answer, limit)
		return
	}
	slots := &o.slots
	if seq&TransactionSeq != 0 {
		slots = &o.transactions
	}
	if *slots == nil {
		*slots = make([]cachedReply, ReplyCacheSize)
	}
	if len(answer) > wire.ShortAnswer && len(answer) <= limit {
		// Batches arrive in any order, so this one need not be the newest.
		newest := slices.MaxFunc(*slots, func(a, b cachedReply) int { return cmp.Compare(a.seq, b.seq) })
		end := newest.seq%ReplyCacheSize + 1
		trimLarge((*slots)[end:], trimLarge((*slots)[:end], largePopBytes-len(answer)))
	}
	(*slots)[seq%ReplyCacheSize].set(seq, answer, limit)
}

// isLost reports whether a retry cannot get an answer, because it is too long or was not recorded.
func isLost(seq uint64, answer []byte, limit int) bool {
	return len(answer) > limit || len(answer) == 0 && seq&(BlockingSeq|TransactionSeq) != 0
}

func (s *cachedReply) set(seq uint64, answer []byte, limit int) {
	s.seq, s.lost = seq, isLost(seq, answer, limit)
	if s.lost || len(s.answer) > wire.ShortAnswer {
		s.answer = nil
	}
	if !s.lost {
		s.answer = append(s.answer[:0], answer...)
	}
}

// append encodes the slots.
func (w *replyCache) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(w.origins)))
	for _, o := range w.origins {
		dst = binary.LittleEndian.AppendUint64(dst, o.origin)
		dst = binary.AppendUvarint(dst, uint64(o.used))
		dst = binary.AppendUvarint(dst, o.floor)
		for _, slots := range [][]cachedReply{o.slots, o.transactions, o.long} {
			dst = binary.AppendUvarint(dst, uint64(len(slots)))
			for i := range slots {
				dst = slots[i].append(dst)
			}
		}
	}
	return dst
}

func (s *cachedReply) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, s.seq)
	if s.seq == 0 {
		return dst
	}
	return pack.AppendBytes(pack.AppendFlag(dst, s.lost), s.answer)
}

func (s *cachedReply) read(d *pack.Reader) {
	if s.seq = d.Uvarint(); s.seq != 0 {
		s.lost = d.Byte() != 0
		s.answer = append([]byte(nil), d.Bytes()...)
	}
}

// read decodes the slots.
func (w *replyCache) read(d *pack.Reader) {
	w.origins = nil
	for range min(d.Uvarint(), maxOrigins) {
		o := &originReplies{origin: d.U64(), used: int64(d.Uvarint()), floor: d.Uvarint()}
		o.slots = readSlots(d, ReplyCacheSize)
		o.transactions = readSlots(d, ReplyCacheSize)
		o.long = readSlots(d, longSize)
		w.origins = append(w.origins, o)
	}
}

func readSlots(d *pack.Reader, most uint64) []cachedReply {
	n := d.Uvarint()
	if n > most {
		d.Fail() // more answers than the cache holds
	}
	if n == 0 || d.Bad {
		return nil
	}
	slots := make([]cachedReply, n)
	for i := range slots {
		slots[i].read(d)
	}
	return slots
}

// uncommittedReplies holds the replies of a speculation, which the reply cache learns only at commit.
type uncommittedReplies map[wire.BatchID]cachedReply

// slotOf returns the ID that all batches share which replace each other in the reply cache.
func slotOf(id wire.BatchID) wire.BatchID {
	if id.Seq&BlockingSeq == 0 {
		id.Seq = id.Seq&(TransactionSeq|laneMask) | id.Seq%ReplyCacheSize
	}
	return id
}

// keep records an answer without copying it.
func (u uncommittedReplies) keep(id wire.BatchID, answer []byte, limit int) {
	if id.Seq&HeldSeq != 0 {
		limit = len(answer)
	}
	if id.Seq != 0 {
		u[slotOf(id)] = cachedReply{seq: id.Seq, answer: answer, lost: isLost(id.Seq, answer, limit)}
	}
}

func (u uncommittedReplies) look(id wire.BatchID) (verdict, []byte) {
	s := u[slotOf(id)]
	return s.look(id.Seq)
}
