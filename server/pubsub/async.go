package pubsub

import (
	"sync"
	"sync/atomic"
)

// asyncPublisher publishes events where matching their names against all patterns takes long:
// those who change keys hold stripes, and do not wait for it. While it has any, all
// events go by it, so those of a key keep their order.
type asyncPublisher struct {
	publish func(Message) int
	busy    atomic.Bool // a goroutine publishes what is in the queue

	mu    sync.Mutex
	room  sync.Cond // there is room in the queue; its lock is mu
	queue []Message // guarded by mu
	bytes int       // of the queue; guarded by mu
}

// maxQueued is how many bytes wait to be published before those who change keys wait,
// too.
const maxQueued = 16 << 20

func (c *asyncPublisher) init(publish func(Message) int) {
	c.publish = publish
	c.room.L = &c.mu
}

// Announce publishes an event of the keyspace, now or soon, in the order in which it is
// called. Its bytes are the caller's.
func (h *Hub) Announce(channel, payload []byte) {
	c := &h.async
	if !c.busy.Load() && !h.Floods(channel) {
		h.Publish(Message{Channel: channel, Payload: payload, keyEvent: true})
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.bytes > maxQueued {
		c.room.Wait()
	}
	both := append(append(make([]byte, 0, len(channel)+len(payload)), channel...), payload...)
	c.queue = append(c.queue, Message{Channel: both[:len(channel):len(channel)], Payload: both[len(channel):], keyEvent: true})
	c.bytes += len(both)
	if !c.busy.Swap(true) {
		go c.run()
	}
}

// Announcing reports whether events are still queued.
func (h *Hub) Announcing() bool { return h.async.busy.Load() }

// run publishes until nothing is left.
func (c *asyncPublisher) run() {
	for {
		c.mu.Lock()
		list, bytes := c.queue, c.bytes
		c.queue = nil
		if len(list) == 0 {
			c.busy.Store(false)
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
		for _, m := range list {
			c.publish(m)
		}
		c.mu.Lock()
		c.bytes -= bytes
		c.room.Broadcast()
		c.mu.Unlock()
	}
}
