package network

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
)

// This file reports the replies that a connection closes without sending. It keeps each until its last byte is sent,
// because the output buffer drops the part that the socket has taken.

const (
	// maxCopied is how many bytes of a connection's tracked replies may be copies, which leave the replies in the
	// shared writer. Further replies are sent from the memory that tracks them, so that they exist only once.
	maxCopied = 64 << 10
	// trackingCost estimates the memory that tracks a reply, apart from its bytes. Shorter replies are always copied.
	trackingCost = 256
)

// trackedReply is a reply given to IfUnsent.
type trackedReply struct {
	end    int64 // the value of delayedOutput.sent at which it is complete
	placed bool  // end no longer includes the replies of other connections
	reply  *protocol.Kept
	fn     func(reply []byte)
}

// IfUnsent tracks the reply that starts at mark and ends out, if out is c.Out. If the connection closes before the
// socket has taken the last byte, fn gets the reply on the connection's thread. fn must neither wait nor keep it.
func (c *Conn) IfUnsent(out *protocol.Writer, mark int, fn func(reply []byte)) {
	if out != c.out {
		return
	}
	d, maxCopy := c.delays(), trackingCost
	if !c.srv.crowded() {
		maxCopy = max(maxCopy, maxCopied-d.trackedBytes)
	}
	reply := out.KeepSince(mark, maxCopy)
	d.tracked = append(d.tracked, trackedReply{end: d.sent + int64(out.Len()), reply: reply, fn: fn})
	c.chargeTracked(d, reply.Memory()+trackingCost)
}

// chargeTracked counts the memory of tracked replies as part of the connection's output buffer.
func (c *Conn) chargeTracked(d *delayedOutput, delta int) {
	d.trackedBytes += delta
	c.outHeld.Add(int64(delta))
	c.srv.chargeOutput(int64(delta))
}

// placeTracked follows a call of the handler, during which c.out began with foreign bytes of other connections.
func (c *Conn) placeTracked(foreign int) {
	d := c.delayed.Load()
	if d == nil {
		return
	}
	for i := len(d.tracked) - 1; i >= 0 && !d.tracked[i].placed; i-- {
		d.tracked[i].end -= int64(foreign)
		d.tracked[i].placed = true
	}
}

// untrackSent releases the replies that the socket has taken.
func (c *Conn) untrackSent(d *delayedOutput) {
	n := 0
	for ; n < len(d.tracked) && d.tracked[n].end <= d.sent; n++ {
		c.freeTracked(d, d.tracked[n].reply)
	}
	clear(d.tracked[:n])
	if d.tracked = d.tracked[n:]; len(d.tracked) == 0 {
		d.tracked = nil
	}
}

// reportUnsent is called when the connection has closed.
func (c *Conn) reportUnsent() {
	d := c.delayed.Load()
	if d == nil {
		return
	}
	for _, t := range slices.Backward(d.tracked) {
		c.run(func(*Conn) { t.fn(t.reply.Bytes()) })
		c.freeTracked(d, t.reply)
	}
	d.tracked = nil
}

func (c *Conn) freeTracked(d *delayedOutput, reply *protocol.Kept) {
	c.chargeTracked(d, -reply.Memory()-trackingCost)
	reply.Release()
}
