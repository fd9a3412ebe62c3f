package pubsubrelay

import (
	"sync"
	"time"

	"github.com/cachedserver/cached/server/pubsub"
)

// fullBatch is the size in bytes from which a batch takes no further message.
const fullBatch = 256 << 10

// Batch is a list of consecutive messages of this node that pass through the sequencer together.
// Relay.sending guards its fields until it is sealed, and messages, first and confirmed afterwards too.
type Batch struct {
	messages  [][]byte // encoded; nil once they are in the backlog
	sequenced [][]byte // the messages from Sequence, which local subscribers have yet to receive
	size      int
	sealed    bool   // it takes no further message
	first     uint64 // the number of its first message, once it is being sent
	queued    time.Time
	confirmed bool // all nodes have the sequenced messages, or their claims were accepted when they entered the backlog

	delivery sync.Once
	done     chan struct{}
}

// Wait waits until the reachable nodes have the batch's sequenced messages, and all earlier messages of this node.
// It returns false if this node is cut off, in which case subscribers may or may not receive the messages.
func (b *Batch) Wait() (confirmed bool) {
	<-b.done
	return b.confirmed
}

// batchQueue holds the unfinished batches, of which the first is being sent. Relay.sending guards it.
//
// Publishers wait for their batches, which limits the length of the queue. The messages from Spread join it only
// so that they do not overtake a batch, and their size is limited separately.
type batchQueue struct {
	batches []*Batch
	spread  int  // bytes of the queued messages from Spread
	cast    bool // messages were sent directly, and a batch could overtake them
}

func (q *batchQueue) last() *Batch {
	if len(q.batches) == 0 {
		return nil
	}
	return q.batches[len(q.batches)-1]
}

// holdsMessages reports whether the queue has messages that are not in the backlog.
func (q *batchQueue) holdsMessages() bool {
	b := q.last()
	return b != nil && b.messages != nil
}

func (q *batchQueue) add(encoded []byte) *Batch {
	b := q.last()
	if b == nil || b.sealed || b.size >= fullBatch {
		b = &Batch{queued: time.Now(), done: make(chan struct{})}
		q.batches = append(q.batches, b)
	}
	b.messages, b.size = append(b.messages, encoded), b.size+len(encoded)
	return b
}

// Sequence queues a copy of m for the sequencer, and returns without waiting.
func (r *Relay) Sequence(m pubsub.Message) *Batch {
	encoded := m.Encode()
	r.sending.Lock()
	defer r.sending.Unlock()
	if len(r.queue.batches) == 0 {
		go r.sendBatches()
	}
	b := r.queue.add(encoded)
	b.sequenced = append(b.sequenced, encoded)
	return b
}

// Spread sends an encoded message to the other nodes without waiting, and keeps it for resending.
func (r *Relay) Spread(encoded []byte) {
	limit := backlogLimit(r.o.MaxMemory())
	r.sending.Lock()
	defer r.sending.Unlock()
	r.use(pubsub.ClassOf(encoded))
	q := &r.queue
	if !q.holdsMessages() {
		r.cast(r.record(encoded, limit))
		return
	}

	q.add(encoded)
	if q.spread += len(encoded); q.spread > limit { // the sequencer is stalled or too slow
		r.castQueue()
	}
}

// castQueue sends the queued messages directly. The caller holds r.sending.
func (r *Relay) castQueue() {
	for _, b := range r.queue.batches {
		r.castBatch(b)
	}
}

// castBatch sends the messages of a batch directly, unless they are in the backlog. The caller holds r.sending.
func (r *Relay) castBatch(b *Batch) {
	r.claimBatch(b)
	r.recordBatch(b, r.cast)
}

// claimBatch claims the channels of a batch that is about to enter the backlog. The caller holds r.sending.
func (r *Relay) claimBatch(b *Batch) {
	if b.messages == nil {
		return
	}
	b.confirmed = true
	for _, encoded := range b.sequenced {
		b.confirmed = r.use(pubsub.ClassOf(encoded)) && b.confirmed
	}
}

// recordBatch moves the messages of a batch to the backlog, and passes each body to send. The caller holds r.sending.
func (r *Relay) recordBatch(b *Batch, send func(body []byte)) {
	if b.messages == nil {
		return
	}
	limit := backlogLimit(r.o.MaxMemory())
	for _, encoded := range b.messages {
		send(r.record(encoded, limit))
	}

	r.queue.spread -= b.size
	for _, encoded := range b.sequenced {
		r.queue.spread += len(encoded)
	}
	b.messages, b.sealed = nil, true
}

// useQueued keeps the claims of the messages that wait for a slow sequencer. The caller holds r.sending.
func (r *Relay) useQueued() {
	for _, b := range r.queue.batches {
		if time.Since(b.queued) < claimPeriod/2 {
			return
		}
		for _, encoded := range b.messages {
			r.use(pubsub.ClassOf(encoded))
		}
	}
}

// sendBatches sends one batch at a time, until the queue is empty.
func (r *Relay) sendBatches() {
	for more := true; more; {
		r.sending.Lock()
		b := r.queue.batches[0]
		r.sending.Unlock()

		r.sendBatch(b)

		r.sending.Lock()
		r.queue.batches[0] = nil
		r.queue.batches = r.queue.batches[1:]
		more = len(r.queue.batches) > 0
		r.sending.Unlock()
		close(b.done)
	}
}

// deliver passes the sequenced messages of a batch to the local subscribers, once.
func (r *Relay) deliver(b *Batch) {
	b.delivery.Do(func() {
		for _, encoded := range b.sequenced {
			r.hub.Receive("", encoded)
		}
	})
}
