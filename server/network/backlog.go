package network

import (
	"sync"
	"sync/atomic"
	"time"
)

// Many clients write a whole pipeline before they read any reply. Redis buffers the replies without a bound.
// Here commands are not executed while too many replies are unread, so a long pipeline fills the sockets in
// both directions, and each side would wait for the other for ever.
//
// So when a client has taken no output for stallTime, its input is read though it is not served: the backlog.
// The client then ends its write, and reads. Until a stall nothing is read ahead, so that a client that
// reads while it writes is slowed down, and costs no memory.

// stallTime is how long output must have waited at a sweep.
const stallTime = 500 * time.Millisecond

// backlog is input that comes after Conn.in and before what the socket holds. Any goroutine may use it.
type backlog struct {
	mu     sync.Mutex
	chunks [][]byte // of scratchSize each; all but the last are full
	taken  int      // of chunks[0]

	size atomic.Int64 // bytes that wait
	held atomic.Int64 // memory of chunks, as charged
}

// backlog returns nil if c has never had a backlog.
func (c *Conn) backlog() *backlog {
	if d := c.deferred.Load(); d != nil {
		return d.backlog.Load()
	}
	return nil
}

// stalled tells whether the client has taken no output for stallTime, and may have a backlog.
func (c *Conn) stalled(now int64) bool {
	since := c.blockedSince.Load()
	if since == 0 || now-since < stallTime.Milliseconds() || !c.greeted.Load() {
		return false
	}
	h, ok := c.endpoint.handler.(BacklogHandler)
	return ok && h.AllowsBacklog(c)
}

// addBacklog keeps a copy of p. false: the backlog is over the limit, and the connection is to be closed.
func (c *Conn) addBacklog(p []byte) bool {
	b := c.backlog()
	if b == nil {
		b = new(backlog)
		c.deferInput().backlog.Store(b) // a connection has one reader at a time
	}
	c.chargeInput(b.add(p))
	size, limit := b.size.Load(), c.srv.limits.Load().QueryBuffer
	if size <= int64(limit) {
		return true
	}
	c.srv.counts.inputCuts.Add(1)
	c.srv.log.Warn("closing a client that reached the query buffer limit. The client sends commands without reading its replies; use shorter pipelines",
		"client", c.RemoteAddr(), "id", c.id, "bytes", size, "limit", limit)
	return false
}

// takeBacklog moves the oldest bytes of the backlog to p; 0: there is none.
func (c *Conn) takeBacklog(p []byte) int {
	b := c.backlog()
	if b == nil {
		return 0
	}
	n, freed := b.take(p)
	c.chargeInput(-freed)
	return n
}

func (c *Conn) dropBacklog() {
	if b := c.backlog(); b != nil {
		c.deferInput().backlog.Store(nil)
		c.chargeInput(-b.held.Load())
	}
}

func (c *Conn) hasBacklog() bool {
	size, _ := c.backlogSize()
	return size > 0
}

// backlogSize returns how many bytes wait in the backlog, and how much memory it holds.
func (c *Conn) backlogSize() (size, held int64) {
	if b := c.backlog(); b != nil {
		return b.size.Load(), b.held.Load()
	}
	return 0, 0
}

// add appends p and returns by how much the memory has grown.
func (b *backlog) add(p []byte) (grown int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size.Add(int64(len(p)))
	for len(p) > 0 {
		if len(b.chunks) == 0 || len(b.chunks[len(b.chunks)-1]) == scratchSize {
			b.chunks = append(b.chunks, make([]byte, 0, scratchSize))
			grown += scratchSize
		}
		last := &b.chunks[len(b.chunks)-1]
		n := min(len(p), scratchSize-len(*last))
		*last, p = append(*last, p[:n]...), p[n:]
	}
	b.held.Add(grown)
	return grown
}

// take copies from the first chunk to p, and frees the chunk if nothing is left in it.
func (b *backlog) take(p []byte) (n int, freed int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.chunks) == 0 {
		return 0, 0
	}
	n = copy(p, b.chunks[0][b.taken:])
	if b.taken += n; b.taken == len(b.chunks[0]) {
		b.chunks[0] = nil
		b.chunks, b.taken, freed = b.chunks[1:], 0, scratchSize
	}
	b.size.Add(-int64(n))
	b.held.Add(-freed)
	return n, freed
}
