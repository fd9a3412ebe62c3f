package pubsubrelay

import (
	"sort"
	"time"

	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/reserve"
)

const (
	// keepFor is how long a message can be resent.
	keepFor = 10 * time.Second
	// recordOverhead approximates the memory of a record, excluding its body.
	recordOverhead = 64
)

// backlogLimit returns the size of the backlog in bytes. A maxMemory of 0 means no limit.
func backlogLimit(maxMemory int64) int {
	if maxMemory == 0 {
		return int(reserve.PubSubBacklog.Max())
	}
	return int(reserve.PubSubBacklog.Of(maxMemory))
}

// backlog holds the latest messages of this node. Its times count from the start of the relay.
type backlog struct {
	ring         []record // indexed by message number; its length is 0 or a power of two
	oldest, next uint64   // it has the messages from oldest to next-1
	bytes        int

	dropped mark                 // the last message that has left the ring
	latest  [pubsub.Buckets]mark // the last message in each bucket
}

type record struct {
	body []byte
	at   time.Duration
}

// mark identifies a message. The zero value identifies none.
type mark struct {
	end uint64 // its number plus one
	at  time.Duration
}

// neededBy reports whether a node needs the message, given its position and the time of its oldest subscription.
func (m mark) neededBy(next uint64, since time.Duration) bool { return m.end > next && m.at >= since }

func (b *backlog) record(n uint64) *record { return &b.ring[n&uint64(len(b.ring)-1)] }

// add appends the message with the number next, and drops the oldest messages beyond limit bytes.
func (b *backlog) add(r record, bucket, limit int) {
	if old := b.ring; int(b.next-b.oldest) == len(old) {
		b.ring = make([]record, max(2*len(old), 16))
		for n := b.oldest; n < b.next; n++ {
			*b.record(n) = old[n&uint64(len(old)-1)]
		}
	}
	*b.record(b.next) = r
	b.next++
	b.latest[bucket] = mark{b.next, r.at}
	for b.bytes += cap(r.body) + recordOverhead; b.bytes > limit; {
		b.dropOldest()
	}
}

func (b *backlog) dropOldest() {
	r := b.record(b.oldest)
	b.oldest++
	b.bytes -= cap(r.body) + recordOverhead
	b.dropped, *r = mark{b.oldest, r.at}, record{}
}

func (b *backlog) expire(now time.Duration) {
	for b.oldest < b.next && now-b.record(b.oldest).at > keepFor {
		b.dropOldest()
	}
	if b.oldest == b.next {
		b.ring = nil
	}
}

// resume returns the first message to send to a node that lacks the messages from next on, and has had no subscriber
// before since. If the backlog is too short for that node, it skips all messages and returns their buckets.
func (b *backlog) resume(next uint64, since time.Duration) (first uint64, lost *pubsub.BucketSet) {
	if b.dropped.neededBy(next, since) {
		lost = new(pubsub.BucketSet)
		for bucket, m := range &b.latest {
			if m.neededBy(next, since) {
				lost.Add(bucket)
			}
		}
		return b.next, lost
	}
	first = max(next, b.oldest)
	tooOld := sort.Search(int(b.next-first), func(i int) bool { return b.record(first+uint64(i)).at >= since })
	return first + uint64(tooOld), nil
}
