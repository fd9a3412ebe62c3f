package network

import (
	"slices"
	"sync"
	"sync/atomic"
)

// A mailbox stores each message once, in a block, and gives each receiver a span of that block. Consecutive
// messages to the same receivers extend their spans. A burst of M messages to N connections therefore takes memory
// in proportion to M+N. Messages are recognised by their address, because senders encode them once.

const (
	// largeMessage is the size from which a message is never copied, and is shared between threads.
	largeMessage = 4 << 10
	// maxBlock limits a block of smaller messages.
	maxBlock = 32 << 10
	// minPinnedSpan is the size below which a span is copied to a connection's writer.
	minPinnedSpan = 512
)

// block holds one large message or several small ones. The mailbox's lock guards it until its thread takes the mail.
type block struct {
	data  []byte
	spans int32
	large bool
}

// span is a part of a block.
type span struct {
	block    *block
	from, to int
}

// delivery holds consecutive messages for one connection.
type delivery struct {
	spans []span
	first [1]span // the initial memory of spans
	sends int32
}

// recentMessages remembers where the latest messages are stored. Senders alternate between the RESP2 and RESP3
// forms of a message, so one entry is not enough.
type recentMessages struct {
	entries [4]struct {
		start *byte
		span
	}
	next int
}

// add appends b, which must not be empty, to a delivery.
func (r *recentMessages) add(s *Server, d *delivery, b []byte) {
	last := new(span)
	if n := len(d.spans); n > 0 {
		last = &d.spans[n-1]
	}
	at := r.store(s, b, *last)
	if at.block == last.block && at.from == last.to {
		last.to = at.to
		return
	}
	at.block.spans++
	d.spans = append(d.spans, at)
}

// store returns the location of b. It puts a new message directly after last if it can.
func (r *recentMessages) store(s *Server, b []byte, last span) span {
	for i := range r.entries {
		if e := &r.entries[i]; e.start == &b[0] && e.to-e.from == len(b) {
			return e.span
		}
	}
	k := last.block
	switch {
	case len(b) >= largeMessage:
		k = &block{data: b, large: true}
		s.chargeMessages(s.messages.refer(b, 1))
	case k != nil && !k.large && last.to == len(k.data) && last.to+len(b) <= maxBlock:
		before := cap(k.data)
		k.data = append(k.data, b...)
		s.chargeMessages(cap(k.data) - before)
	default:
		k = &block{data: slices.Clip(b)}
		s.chargeMessages(len(b))
	}
	e := &r.entries[r.next]
	e.start, e.span = &b[0], span{k, len(k.data) - len(b), len(k.data)}
	r.next = (r.next + 1) % len(r.entries)
	return e.span
}

// release drops one span of the block.
func (k *block) release(s *Server) {
	switch k.spans--; {
	case k.spans > 0:
	case k.large:
		s.chargeMessages(s.messages.refer(k.data, -1))
	default:
		s.chargeMessages(-cap(k.data))
	}
}

// write moves the messages to the connection's writer. A small part of a block is copied, because it would keep
// the whole block in memory.
func (d *delivery) write(c *Conn) {
	size := 0
	for _, at := range d.spans {
		b := at.block.data[at.from:at.to]
		if size += len(b); len(b) < max(minPinnedSpan, len(at.block.data)/2) {
			c.out.Raw(b)
			at.block.release(c.srv)
			continue
		}
		p := &pinnedSpan{c, span{at.block, at.from, at.to - 1}}
		c.countPinned(len(p.Bytes()))
		c.out.RawPinned(p, b[len(b)-1])
	}
	c.queued.Add(-int64(size))
	c.sends.Add(-d.sends)
	d.spans = nil
}

// discard releases the messages that were not written. d may be nil.
func (d *delivery) discard(c *Conn) {
	if d == nil {
		return
	}
	for _, at := range d.spans {
		at.block.release(c.srv)
	}
	*d = delivery{}
}

// pinnedSpan is a span in a connection's writer. It implements protocol.Pinned.
type pinnedSpan struct {
	conn *Conn
	span
}

func (p *pinnedSpan) Bytes() []byte { return p.block.data[p.from:p.to] }

func (p *pinnedSpan) Release() {
	p.conn.countPinned(p.from - p.to)
	p.block.release(p.conn.srv)
}

func (c *Conn) countPinned(delta int) {
	c.pinned.Add(int64(delta))
	c.srv.messages.pinned.Add(int64(delta))
}

// messageShare returns the connection's part of the memory of the messages in its writer.
func (c *Conn) messageShare() int64 {
	m := &c.srv.messages
	return int64(float64(c.pinned.Load()) * min(1, float64(m.held.Load())/float64(max(m.pinned.Load(), 1))))
}

// messageMemory counts the blocks of all threads.
type messageMemory struct {
	held   atomic.Int64 // bytes, as charged
	pinned atomic.Int64 // sum of Conn.pinned

	mu    sync.Mutex
	large map[messageID]int // number of blocks
}

type messageID struct {
	start *byte
	size  int
}

// refer adds 1 or -1 to the references to a large message, and returns the change in memory.
func (m *messageMemory) refer(b []byte, delta int) (bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := messageID{&b[0], len(b)}
	before := m.large[id]
	if before+delta == 0 {
		delete(m.large, id)
		return -len(b)
	}
	if m.large[id] = before + delta; before == 0 {
		return len(b)
	}
	return 0
}

// largest returns the size of the largest unsent message, or 0 if all are small.
func (m *messageMemory) largest() (size int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range m.large { // order: only the maximum matters
		size = max(size, int64(id.size))
	}
	return size
}

func (s *Server) chargeMessages(delta int) {
	if delta != 0 {
		s.messages.held.Add(int64(delta))
		s.chargeOutput(int64(delta))
	}
}
