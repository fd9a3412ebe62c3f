package network

import "sync/atomic"

// This file supports messages that a handler delays until certain replies have been written.

// delayedOutput is the state of a connection whose output has had to wait. It is separate to keep Conn small.
type delayedOutput struct {
	withheld  atomic.Int64 // see Withhold
	softSince int64        // ms; when the output exceeded the soft limit, or 0

	callbacks []sentCallback // of AfterSent, in order
	placed    int            // the number of callbacks whose position is known
	sent      int64          // bytes that the socket has taken

	tracked      []trackedReply // see IfUnsent; in order
	trackedBytes int            // their memory
}

type sentCallback struct {
	at int64 // the value of delayedOutput.sent at which it is due
	fn func()
}

func (c *Conn) delays() *delayedOutput {
	if c.delayed.Load() == nil {
		c.delayed.CompareAndSwap(nil, new(delayedOutput))
	}
	return c.delayed.Load()
}

// Withhold adds delta to the bytes of the messages that the handler delays. They count towards the output limits
// like those of Send, until they are subtracted or the connection closes. Any goroutine may call it.
func (c *Conn) Withhold(delta int) {
	c.srv.chargeMessages(delta)
	c.delays().withheld.Add(int64(delta))
	queued := c.queued.Add(int64(delta))
	switch hard := c.srv.limits.Load().Output[c.class.Load()].Hard; {
	case c.gone.Load():
		c.dropWithheld()
	case delta <= 0:
	case hard > 0 && queued+c.outSize.Load() > int64(hard):
		c.noteOutputLimit(c.OutputSize(), false)
		c.Kill(ErrOutputLimit)
	case c.srv.overBudget(2 * c.srv.output.Load()):
		c.srv.limitMessages()
	}
}

func (c *Conn) withheld() int64 {
	if d := c.delayed.Load(); d != nil {
		return d.withheld.Load()
	}
	return 0
}

func (c *Conn) dropWithheld() {
	if d := c.delayed.Load(); d != nil {
		bytes := d.withheld.Swap(0)
		c.queued.Add(-bytes)
		c.srv.chargeMessages(int(-bytes))
	}
}

// needsLimitCheck reports whether a sweep must check the output limits although the socket is writable.
func (c *Conn) needsLimitCheck() bool {
	d := c.delayed.Load()
	return d != nil && (d.withheld.Load() > 0 || d.softSince != 0)
}

func (c *Conn) resetSoftLimit() {
	if d := c.delayed.Load(); d != nil {
		d.softSince = 0
	}
}

// AfterSent calls fn on the connection's thread when the replies written so far are in the socket, or when the
// connection closes. fn must neither wait nor use Out.
func (c *Conn) AfterSent(fn func()) {
	d := c.delays()
	d.callbacks = append(d.callbacks, sentCallback{fn: fn})
}

// noteSent records that the socket has taken n bytes, and that unsent bytes remain.
func (c *Conn) noteSent(n, unsent int) {
	if d := c.delayed.Load(); d != nil {
		d.advance(n, unsent)
		c.untrackSent(d)
	}
}

// advance runs the callbacks that are due. It also places new ones, because a handler cannot tell how much of a
// shared writer belongs to its connection.
func (d *delayedOutput) advance(n, unsent int) {
	for d.sent += int64(n); d.placed < len(d.callbacks); d.placed++ {
		d.callbacks[d.placed].at = d.sent + int64(unsent)
	}
	for ; d.placed > 0 && (unsent == 0 || d.callbacks[0].at <= d.sent); d.placed-- {
		d.callbacks[0].fn()
		d.callbacks = d.callbacks[1:]
	}
}
