package client

import "sync"

const (
	subscriptionBuffer = 32 << 20
	messageOverhead    = 128 // a Message, and the spare capacity of the slice that holds it
)

// inbox buffers a subscription's messages. The transport delivers them on the goroutine that also
// reads the replies to its keepalive PINGs, so it takes a blocked delivery for a hung server.
type inbox struct {
	filled chan struct{} // signaled after each put
	limit  int

	mu       sync.Mutex
	room     sync.Cond
	messages []Message
	bytes    int
	closed   bool
}

func newInbox(limit int) *inbox {
	b := &inbox{filled: make(chan struct{}, 1), limit: limit}
	b.room.L = &b.mu
	return b
}

func (m Message) size() int {
	return len(m.Channel) + len(m.Pattern) + len(m.Payload) + messageOverhead
}

// put adds a message, and waits for room if necessary. An empty inbox accepts a message of any size.
func (b *inbox) put(m Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for !b.closed && b.bytes > 0 && b.bytes+m.size() > b.limit {
		b.room.Wait()
	}
	if b.closed {
		return
	}
	b.messages, b.bytes = append(b.messages, m), b.bytes+m.size()
	select {
	case b.filled <- struct{}{}:
	default:
	}
}

func (b *inbox) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.messages)
}

// take removes the oldest message. The inbox must not be empty.
func (b *inbox) take() Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.messages[0]
	b.messages[0] = Message{}
	if b.messages, b.bytes = b.messages[1:], b.bytes-m.size(); len(b.messages) == 0 {
		b.messages = nil // releases the array of a burst
	}
	b.room.Signal()
	return m
}

// close makes put discard its message.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.room.Broadcast()
}
