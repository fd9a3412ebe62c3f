package pubsub

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Buckets is the number of groups into which channels are hashed to describe a gap in little space.
const Buckets = 1024

// BucketSet is a bitmap of buckets.
type BucketSet [Buckets / 8]byte

// Add adds a bucket to the set.
func (s *BucketSet) Add(bucket int) { s[bucket/8] |= 1 << (bucket % 8) }

func (s *BucketSet) has(bucket int) bool { return s[bucket/8]&(1<<(bucket%8)) != 0 }

// eventBucket is the bucket of a notice from DoubtEvents.
var eventBucket = bucketOf(nil)

func bucketOf(channel []byte) int { return int(xxhash.Sum64(channel) % Buckets) }

// BucketOf returns the bucket of a message that was passed to Options.Spread.
func BucketOf(encoded []byte) int {
	m, _ := readMessage(encoded)
	return bucketOf(m.Channel)
}

// Lost reports a known gap to the local subscribers of the channels in lost, and to those of all patterns.
func (h *Hub) Lost(lost *BucketSet) {
	h.reportGap(true, func(k Kind, name string) bool {
		return k == Patterns || lost.has(bucketOf([]byte(name))) || lost.has(eventBucket) && mayCarryEvents(k, name)
	})
}

// DoubtScope reports a possible gap to the local subscribers of a scope, or to all if it is nil. It returns false if one
// of them still wants the missing messages.
func (h *Hub) DoubtScope(s *Scope) (closed bool) {
	return h.reportGap(false, func(k Kind, name string) bool {
		if s == nil || s.Events && mayCarryEvents(k, name) {
			return true
		}
		if k == Patterns {
			return s.HasChannels()
		}
		return s.Channels.has(bucketOf([]byte(name)))
	})
}

// Doubt reports a possible gap to the subscribers of m on all nodes, instead of publishing it.
// All nodes must be able to decode the notice.
func (h *Hub) Doubt(m Message) {
	h.Publish(Message{Channel: m.Channel, Sharded: m.Sharded, inDoubt: true})
}

// DoubtEvents is Doubt for all keyspace notifications.
func (h *Hub) DoubtEvents() { h.Publish(Message{keyEvent: true, inDoubt: true}) }

func (h *Hub) deliverDoubt(m Message) {
	if m.keyEvent {
		h.reportGap(false, mayCarryEvents)
		return
	}
	found := subscriberSet{}
	h.audience(m.Sharded).collect(string(m.Channel), found)
	if !m.Sharded {
		for _, pattern := range h.patterns.matching(m.Channel) {
			h.patterns.collect(pattern, found)
		}
	}
	found.reportGap(false)
}

// mayCarryEvents reports whether a subscription might receive keyspace notifications.
func mayCarryEvents(k Kind, name string) bool {
	name = string(plain([]byte(name)))
	if i := strings.IndexAny(name, `*?[\`); k == Patterns && i >= 0 {
		if strings.HasPrefix("__key", name[:i]) || strings.HasPrefix("__subkey", name[:i]) {
			return true
		}
	}
	return k != Shards && (strings.HasPrefix(name, "__key") || strings.HasPrefix(name, "__subkey"))
}

// invalidations is the channel of CLIENT TRACKING, which handles its own gaps.
const invalidations = "__redis__:invalidate"

func (h *Hub) reportGap(known bool, affected func(Kind, string) bool) (closed bool) {
	found := subscriberSet{}
	for k := range kinds {
		for _, name := range h.localNames(k) {
			if string(plain([]byte(name))) != invalidations && affected(k, name) {
				h.roll(k).collect(name, found)
			}
		}
	}
	return found.reportGap(known)
}

type subscriberSet map[*Subscriber]struct{}

func (set subscriberSet) reportGap(known bool) (closed bool) {
	closed = true
	for s := range set { // order: subscribers are independent
		if s.OnGap != nil {
			closed = s.OnGap(known) && closed
		}
	}
	return closed
}

func (a *audience) collect(channel string, into subscriberSet) {
	p := a.part([]byte(channel))
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.Copy(into, p.subs[channel])
}

func (p *patterns) collect(pattern string, into subscriberSet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.Copy(into, p.subs[pattern])
}

// occupancy records since when a hub has had subscriptions without interruption.
type occupancy struct {
	subscriptions atomic.Int64

	mu    sync.Mutex // held to add a subscription
	since time.Time  // guarded by mu
}

func (o *occupancy) add() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.subscriptions.Add(1) == 1 {
		o.since = time.Now()
	}
}

// HasSubscribers reports whether this node has any subscription.
func (h *Hub) HasSubscribers() bool { return h.occupancy.subscriptions.Load() > 0 }

// SubscribedFor returns an upper limit for the age of the oldest subscription, or 0 if there is none.
func (h *Hub) SubscribedFor() time.Duration {
	h.occupancy.mu.Lock()
	defer h.occupancy.mu.Unlock()
	if !h.HasSubscribers() {
		return 0
	}
	return max(time.Since(h.occupancy.since), 1)
}
