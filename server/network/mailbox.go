package network

import "sync"

// message asks a thread to do something for a connection.
type message struct {
	conn     *Conn
	kind     messageKind
	input    inputKind
	fn       func(*Conn)
	bytes    []byte
	err      error
	delivery *delivery
}

type messageKind uint8

const (
	wake    messageKind = iota
	call                // fn
	send                // delivery
	cut                 // err
	adopt               // conn is new, and bytes have been read from it
	granted             // input; see resumeInput
	chore               // fn, conn is nil
)

// mailbox carries messages from any goroutine to one thread, which is woken
// once for all that gathered since it last looked.
//
// No wake-up is lost: asleep is set only when the list is seen empty under the
// lock, and each put that finds it set clears it and wakes the thread.
type mailbox struct {
	mu     sync.Mutex
	list   []message
	recent *recentMessages // nil until the first Send
	asleep bool
	shut   bool // nobody will look again
}

// put adds a message and tells whether the thread must be woken.
func (b *mailbox) put(m message) (wake bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shut {
		return false
	}
	if m.conn != nil {
		m.conn.delivery = nil // later Sends must follow m
	}
	b.list = append(b.list, m)
	wake, b.asleep = b.asleep, false
	return wake
}

// putSend is put for the bytes of a Send.
func (b *mailbox) putSend(c *Conn, head, body []byte) (wake bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shut {
		return false
	}
	if b.recent == nil {
		b.recent = new(recentMessages)
	}
	if c.delivery == nil {
		c.delivery = new(delivery)
		c.delivery.spans = c.delivery.first[:0]
		b.list = append(b.list, message{conn: c, kind: send, delivery: c.delivery})
	}
	c.delivery.sends++
	for _, part := range [...][]byte{head, body} {
		if len(part) > 0 {
			b.recent.add(c.srv, c.delivery, part)
		}
	}
	wake, b.asleep = b.asleep, false
	return wake
}

// take returns what gathered, leaving spare's memory to be filled next.
func (b *mailbox) take(spare []message) []message {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.list
	b.list = spare[:0]
	if b.recent != nil && len(list) > 0 {
		*b.recent = recentMessages{}
		for i := range list {
			if list[i].kind == send {
				list[i].conn.delivery = nil
			}
		}
	}
	return list
}

// sleep tells whether the thread may wait to be woken: there is no message.
func (b *mailbox) sleep() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asleep = len(b.list) == 0
	return b.asleep
}

// wakeUp notes that the thread stopped waiting without having been woken.
func (b *mailbox) wakeUp() {
	b.mu.Lock()
	b.asleep = false
	b.mu.Unlock()
}

// close drops all messages, now and later.
func (b *mailbox) close() {
	b.mu.Lock()
	for _, m := range b.list {
		m.delivery.discard(m.conn)
	}
	b.list, b.recent, b.shut = nil, nil, true
	b.mu.Unlock()
}
