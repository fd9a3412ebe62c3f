package network

import (
	"math"
	"unsafe"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
)

const (
	// scratchSize is what one read takes at most, and so what a connection
	// may do in an iteration before others have theirs.
	scratchSize = 64 << 10
	// writerKeep is the largest buffer that an idle writer keeps.
	writerKeep = 512 << 10
	// keepCurrent makes Writer.Recycle return only the buffers that a writer has outgrown.
	keepCurrent = math.MaxInt
	// flushAt is how many bytes of replies make a write worth its call, and
	// flushAtPressed the same while clients leave too much unread.
	flushAt, flushAtPressed = 256 << 10, 16 << 10
	// flushAtOverflow replaces them during an overflow, because each further client that stalls keeps one write.
	flushAtOverflow = 2 << 10
	// growAtOnce is how much a client gets on the mere word that it will send
	// a large argument; beyond it the buffer grows with what has arrived.
	growAtOnce = 1 << 20

	connSize = int64(unsafe.Sizeof(Conn{}))
)

// ThrottledRead is the size of the first read of a request while Options.Throttled or Server.InputPressed is true.
const ThrottledRead = 512

func (s *Server) isThrottled() bool { return s.throttled != nil && s.throttled() || s.InputPressed() }

// setInput makes a copy of rest the input that waits.
func (c *Conn) setInput(rest []byte) {
	if len(rest) == 0 {
		c.drop()
		return
	}
	if len(rest) > cap(c.in) {
		if size := c.inputCapacity(len(rest)); c.srv.crowded() { // a pooled buffer may be larger than necessary
			c.replaceInput(make([]byte, 0, min(size, max(len(rest), c.expected()))))
		} else {
			c.replaceInput(bufpool.Get(size))
		}
	}
	c.in = append(c.in[:0], rest...)
	c.publishInput()
}

// replaceInput releases c.in, and makes b the input buffer.
func (c *Conn) replaceInput(b []byte) {
	bufpool.Release(c.in)
	c.in = b
}

// consume drops the first n bytes of c.in.
func (c *Conn) consume(n int) {
	if n == len(c.in) {
		c.drop()
		return
	}
	if n > 0 {
		c.in = c.in[:copy(c.in, c.in[n:])]
		c.publishInput()
	}
}

func (c *Conn) drop() {
	if c.in != nil {
		c.replaceInput(nil)
		c.publishInput()
	}
}

// grow makes space behind c.in for at least one more byte, and for all that
// the command at its front is known to need.
func (c *Conn) grow() {
	if len(c.in) < cap(c.in) {
		return
	}
	c.replaceInput(append(bufpool.Get(c.inputCapacity(len(c.in)+1)), c.in...))
	c.publishInput()
}

// expected returns the likely size of the incomplete command. Options such as EX 600 may follow a large value, and
// growing the buffer for them would copy the value.
func (c *Conn) expected() int {
	const options = 256
	if c.need < bufpool.Smallest {
		return c.need
	}
	return c.need + options
}

// inputCapacity is the capacity to allocate for have bytes of input. It grows by a
// factor, so that copying stays linear, whatever the command needs next.
func (c *Conn) inputCapacity(have int) int {
	const least = 512
	grown := max(least, have+min(have, growAtOnce)+have/4)
	if c.need <= min(growAtOnce, c.srv.limits.Load().PartialTotal/64) {
		return max(c.expected(), grown)
	}
	return max(min(c.expected(), 4*have), grown)
}

// publishInput lets other goroutines know the size of c.in.
func (c *Conn) publishInput() {
	size := int64(len(c.in) + c.held)
	c.inSize.Store(size)
	c.srv.largestInput.observe(size)
	held := int64(cap(c.in) + c.held)
	c.chargeInput(held - c.inHeld.Swap(held))
}

// chargeInput counts a change in the memory of input that waits.
func (c *Conn) chargeInput(delta int64) {
	if delta == 0 {
		return
	}
	c.srv.charge(delta)
	c.srv.partial.Add(delta)
	c.srv.buffersChanged(delta)
	if delta > 0 && c.srv.partialExceeded() {
		c.srv.closeLargestPartial()
	}
}

// publishOutput lets other goroutines know what is unsent.
func (c *Conn) publishOutput() {
	var size, held int64
	if c.out != nil {
		size, held = int64(c.out.Len()), int64(c.out.Cap())
	}
	if d := c.delayed.Load(); d != nil {
		held += int64(d.trackedBytes)
	}
	if was := c.outSize.Swap(size); was != size {
		c.srv.unsent.Add(size - was)
		c.srv.largestOutput.observe(size)
	}
	if was := c.outHeld.Swap(held); was != held {
		c.srv.chargeOutput(held - was)
	}
}

// writerPool keeps writers that nobody uses. Only one thread touches it.
type writerPool struct{ free []*protocol.Writer }

func (p *writerPool) get() *protocol.Writer {
	n := len(p.free)
	if n == 0 {
		return new(protocol.Writer)
	}
	w := p.free[n-1]
	p.free = p.free[:n-1]
	return w
}

func (p *writerPool) put(w *protocol.Writer) {
	const most, bytes = 64, 16 << 10
	if len(p.free) < most {
		w.SetPooled(false)
		w.Recycle(bytes)
		p.free = append(p.free, w)
	} else {
		w.Release()
	}
}

func (p *writerPool) release() {
	for _, w := range p.free {
		w.Release()
	}
}
