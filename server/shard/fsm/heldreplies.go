package fsm

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
)

// heldReplies keeps long answers, and all answers of blocking calls, until a receipt from their origin covers them.
//
// Dropping an answer changes its verdict from alreadyApplied to unknown, and never to fresh. Replicas may therefore
// drop answers at different times without diverging.
type heldReplies struct {
	mu      sync.Mutex // a leaf lock
	origins map[uint64]*heldByOrigin
}

// heldByOrigin is the part of heldReplies that belongs to one incarnation of a node.
type heldByOrigin struct {
	answers   map[uint64][]byte // by sequence number; immutable, and empty if the answer was not logged
	collected wire.Receipt      // the union of all receipts
	silence   time.Duration     // for how long the partition has had a leader without news from this origin
}

// originGone is the silence after which an origin's answers are dropped. A node that can reach the leader collects
// its replies immediately, and sends a receipt within a second.
const originGone = time.Minute

// heard returns the record of an origin that has just been active. It must be called with mu held.
func (h *heldReplies) heard(origin uint64) *heldByOrigin {
	o := h.origins[origin]
	if o == nil {
		if h.origins == nil {
			h.origins = map[uint64]*heldByOrigin{}
		}
		o = new(heldByOrigin)
		h.origins[origin] = o
	}
	o.silence = 0
	return o
}

// keep stores an answer. It retains one above wire.ShortAnswer, and copies any other.
func (h *heldReplies) keep(origin, seq uint64, answer []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o := h.heard(origin)
	if o.collected.Covers(seq) {
		return
	}
	if len(answer) <= wire.ShortAnswer {
		answer = bytes.Clone(answer)
	}
	if o.answers == nil {
		o.answers = map[uint64][]byte{}
	}
	bufpool.Retain(answer)
	bufpool.Detach(o.answers[seq])
	o.answers[seq] = answer
}

// look returns an answer that is valid until the machine next changes.
func (h *heldReplies) look(origin, seq uint64) (verdict, []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o := h.origins[origin]
	if o == nil {
		return fresh, nil
	}
	switch answer, found := o.answers[seq]; {
	case len(answer) > 0:
		return alreadyApplied, answer
	case found || o.collected.Covers(seq):
		return unknown, nil
	}
	return fresh, nil
}

// collect drops the answers that a receipt covers.
func (h *heldReplies) collect(origin uint64, receipt wire.Receipt) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.heard(origin).collect(receipt)
}

func (o *heldByOrigin) collect(spans []wire.Span) {
	o.collected = o.collected.Union(spans)
	maps.DeleteFunc(o.answers, func(seq uint64, answer []byte) bool {
		covered := o.collected.Covers(seq)
		if covered {
			bufpool.Release(answer)
		}
		return covered
	})
	if len(o.answers) == 0 {
		o.answers = nil // a map never shrinks
	}
}

// detach lets the answers be dropped while the machine is in use.
func (o *heldByOrigin) detach() {
	for _, answer := range o.answers { // order: they are independent
		bufpool.Detach(answer)
	}
}

// HoldsReplies reports whether any answer awaits a receipt from origin.
func (m *Machine) HoldsReplies(origin uint64) bool {
	h := &m.replies.held
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.origins[origin] != nil && len(h.origins[origin].answers) > 0
}

// AgeReplies records for how much longer the partition has had a leader, and drops the answers of origins that are gone.
// Their numbers are remembered for the latest maxOrigins origins, because a paused node may still retry.
func (m *Machine) AgeReplies(elapsed time.Duration) {
	h := &m.replies.held
	h.mu.Lock()
	defer h.mu.Unlock()
	var oldest uint64
	var longest time.Duration
	for origin, o := range h.origins { // order: any of the oldest will do
		if o.silence += elapsed; o.silence > longest {
			oldest, longest = origin, o.silence
		}
		if o.silence >= originGone && len(o.answers) > 0 {
			var all []wire.Span
			for seq := range o.answers { // order: collect sorts them
				all = append(all, wire.Span{First: seq, Last: seq})
			}
			o.detach()
			o.collect(all)
		}
	}
	if len(h.origins) > maxOrigins {
		h.origins[oldest].detach()
		delete(h.origins, oldest)
	}
}

func (h *heldReplies) clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range h.origins { // order: they are independent
		o.detach()
	}
	h.origins = nil
}

// encode returns the state for a snapshot, or nil if there is none:
//
//	count | (origin u64 | receipt)* | answers
func (h *heldReplies) encode() []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.origins) == 0 {
		return nil
	}
	var answers wire.Answers
	dst := binary.AppendUvarint(nil, uint64(len(h.origins)))
	for _, origin := range slices.Sorted(maps.Keys(h.origins)) {
		o := h.origins[origin]
		dst = o.collected.Append(binary.LittleEndian.AppendUint64(dst, origin))
		for _, seq := range slices.Sorted(maps.Keys(o.answers)) {
			answers.AddShared(origin, seq, o.answers[seq])
		}
	}
	return answers.Append(slices.Grow(dst, answers.Size()))
}

// read adds the result of encode.
func (h *heldReplies) read(d *pack.Reader) {
	for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
		h.collect(d.U64(), wire.ReadReceipt(d))
	}
	wire.ReadAnswers(d, true, h.keep)
}

// HeldReplies returns the number and the total size of the answers that await a receipt. Shared bytes count once.
func (m *Machine) HeldReplies() (count, size int) {
	h := &m.replies.held
	h.mu.Lock()
	defer h.mu.Unlock()
	seen := map[*byte]bool{}
	for _, o := range h.origins { // order: a sum
		for _, answer := range o.answers { // order: a sum
			if count++; len(answer) <= wire.ShortAnswer {
				size += len(answer)
			} else if !seen[&answer[0]] {
				seen[&answer[0]], size = true, size+len(answer)
			}
		}
	}
	return count, size
}

// applyReceipt is runBatch for a receipt. It needs no rollback, because a receipt is true even if it never commits.
func (m *Machine) applyReceipt(b *wire.Batch) {
	m.prefetch.skip(b.Count)
	word := pack.Reader{Rest: b.Body[len(wire.ReceiptPrefix):]}
	m.replies.held.collect(b.Origin, wire.ReadReceipt(&pack.Reader{Rest: word.Bytes()}))
}
