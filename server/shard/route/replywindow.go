package route

import (
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/shard/wire"
)

// replyWindow limits the memory in which a partition's replicas hold replies for this node. While it is full,
// batches that may have long replies wait in order.
//
// A batch in flight counts with the size of recent replies, except for a blocking call, which may be idle for
// hours. A reply that has arrived counts with its own size, until a receipt for it has ended. A receipt starts when
// such replies fill half of the window, so a full window always has a batch or a receipt in flight.
type replyWindow struct {
	mu       sync.Mutex // a leaf lock; guards the fields below
	limit    int64
	expected int64 // the sum of batch.expected
	arrived  int64
	typical  int64 // moving average of the bytes held per batch
	due      bool  // the replicas may hold a reply that no receipt covers
	sending  bool  // a receipt is in flight
	waiting  []*batch

	repeats   []*batch // they wait like the others, but already have their numbers
	repeating int64    // the sum of batch.repeated in flight
	paused    bool     // see pauseRepeats
}

// admit counts a batch as in flight, or queues it and returns false.
func (w *replyWindow) admit(b *batch, limit int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.limit = limit; len(w.waiting) > 0 || !w.take(b) {
		w.waiting = append(w.waiting, b)
		return false
	}
	return true
}

// repeat queues an admitted batch again, now that the size of its replies is known. It returns the batches that may
// continue. Repeats ignore the expected bytes, because those include batches that wait for them.
func (w *replyWindow) repeat(b *batch) (next []*batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.repeats = append(w.repeats, b)
	return w.admitWaiting()
}

// pauseRepeats holds back the queued repeats until resumeRepeats, and returns the size of the first one's replies.
// It returns 0 if there are none, or if they are paused already.
func (w *replyWindow) pauseRepeats() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.repeats) == 0 || w.paused {
		return 0
	}
	w.paused = true
	return w.repeats[0].repeated
}

// resumeRepeats returns the batches that may continue.
func (w *replyWindow) resumeRepeats() (next []*batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paused = false
	return w.admitWaiting()
}

func (w *replyWindow) take(b *batch) bool {
	if w.expected+w.repeating+w.arrived >= w.limit {
		return false
	}
	if !b.Has(wire.FlagBlocks) {
		b.expected = w.typical
		w.expected += b.expected
	}
	return true
}

// admitWaiting returns the queued batches that fit now. It must be called with mu held.
func (w *replyWindow) admitWaiting() (next []*batch) {
	for len(w.repeats) > 0 && !w.paused && w.repeating+w.arrived < w.limit {
		next, w.repeating = append(next, w.repeats[0]), w.repeating+w.repeats[0].repeated
		w.repeats[0], w.repeats = nil, w.repeats[1:]
	}
	for len(w.waiting) > 0 && w.take(w.waiting[0]) {
		next = append(next, w.waiting[0])
		w.waiting[0], w.waiting = nil, w.waiting[1:]
	}
	return next
}

// settle records that a batch has ended, and that the replicas hold the given bytes for it. It returns the batches
// that may continue.
func (w *replyWindow) settle(b *batch, held, limit int64) (next []*batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.limit, w.expected, b.expected = limit, w.expected-b.expected, 0
	w.repeating, b.repeated = w.repeating-b.repeated, 0
	w.arrived, w.due = w.arrived+held, w.due || held > 0
	if !b.Has(wire.FlagBlocks) && !isDeferred(b) {
		w.typical = (3*w.typical + min(held, limit)) / 4
	}
	return w.admitWaiting()
}

// beginReceipt reports whether to send a receipt, and returns the bytes that it will free.
func (w *replyWindow) beginReceipt(periodic bool) (covered int64, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sending || !w.due || !periodic && w.arrived < w.limit/2 {
		return 0, false
	}
	w.sending, w.due = true, false
	return w.arrived, true
}

// endReceipt returns the batches that may continue. They also do so after a failure, because a partition that
// cannot log a receipt cannot log further replies either.
func (w *replyWindow) endReceipt(covered int64, logged bool) (next []*batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sending, w.due, w.arrived = false, w.due || !logged, w.arrived-covered
	return w.admitWaiting()
}

// takeOverdue removes the batches that have waited past their deadlines.
func (w *replyWindow) takeOverdue(now int64) (list []*batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting = slices.DeleteFunc(w.waiting, func(b *batch) bool {
		if b.Deadline <= now {
			list = append(list, b)
		}
		return b.Deadline <= now
	})
	return list
}
