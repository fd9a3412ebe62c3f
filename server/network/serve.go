package network

import (
	"cmp"
	"io"
	"runtime/debug"
)

// commandsPerIteration bounds what one connection executes before others have their
// turn.
const commandsPerIteration = 256

// begin lets the handler serve. Replies go to c.out, which the caller has set.
func (c *Conn) begin() {
	c.stop = goOn
	c.stopAt = c.out.Len() + c.srv.flushAt()
}

// call gives in to the handler. ok is false if it panicked.
func (c *Conn) call(in []byte) (used int, ok bool) {
	defer func() {
		if v := recover(); v != nil {
			c.panicked(v)
			ok = false
		}
	}()
	c.need, c.into = 0, nil
	used = c.endpoint.handler.Serve(c, in)
	if c.state&skipsCommit == 0 {
		c.state |= needsCommit
	}
	c.state &^= skipsCommit
	return used, true
}

// open lets the handler see the connection for the first time. ok is false if
// it panicked.
func (c *Conn) open() (refusal []byte, ok bool) {
	ok = c.run(func(*Conn) { c.Session, refusal = c.endpoint.handler.Opened(c) })
	if ok && refusal == nil {
		c.greeted.Store(true)
	}
	return refusal, ok
}

// run calls fn on the connection's thread. ok is false if it panicked.
func (c *Conn) run(fn func(*Conn)) (ok bool) {
	defer func() {
		if v := recover(); v != nil {
			c.panicked(v)
			ok = false
		}
	}()
	fn(c)
	return true
}

func (c *Conn) panicked(v any) {
	c.srv.log.Error("internal error: panic while serving a client; closing its connection",
		"client", c.RemoteAddr(), "id", c.id, "panic", v, "stack", string(debug.Stack()))
}

// overInputLimit tells whether the command that has not wholly arrived is over the
// limit.
func (c *Conn) overInputLimit() bool {
	limit := c.srv.limits.Load().QueryBuffer
	if len(c.in)+c.held <= limit {
		return false
	}
	c.srv.counts.inputCuts.Add(1)
	c.srv.log.Warn("closing a client that reached the query buffer limit",
		"client", c.RemoteAddr(), "id", c.id, "bytes", len(c.in)+c.held, "limit", limit)
	return true
}

// overOutputLimit tells whether the client left more replies unread than its class
// allows.
func (c *Conn) overOutputLimit(now int64) bool {
	limit := c.srv.limits.Load().Output[c.class.Load()]
	pending := int(c.outSize.Load() + c.queued.Load())
	soft := false
	if limit.Soft <= 0 || pending <= limit.Soft {
		c.resetSoftLimit()
	} else {
		d := c.delays()
		d.softSince = cmp.Or(d.softSince, now)
		soft = now-d.softSince >= limit.SoftTime.Milliseconds()
	}
	if !soft && (limit.Hard <= 0 || pending <= limit.Hard) && !c.stalledOverBudget(now, pending) {
		return false
	}
	c.noteOutputLimit(pending, soft)
	return true
}

func (c *Conn) noteOutputLimit(pending int, soft bool) {
	c.srv.counts.outputCuts.Add(1)
	c.srv.log.Warn("closing a client that reads too slowly and reached the output buffer limit",
		"client", c.RemoteAddr(), "id", c.id, "bytes", pending, "soft", soft)
}

// stalledOverBudget reports whether c has stopped reading, and has pending bytes that the server cannot afford.
// A client that receives no messages has more time, because its output does not grow meanwhile.
func (c *Conn) stalledOverBudget(now int64, pending int) bool {
	limits, since := c.srv.limits.Load(), c.blockedSince.Load()
	if since == 0 || now-since < stallTime.Milliseconds() {
		return false
	}
	if !c.receivesMessages() {
		return c.abandoned(now)
	}
	exceeded := max(int64(pending), c.srv.output.Load()) >= int64(limits.UnreadTotal)
	return exceeded && limits.CloseStalled != nil && limits.CloseStalled()
}

// overIdleTimeout tells whether the idle timeout is over.
func (c *Conn) overIdleTimeout(now int64) bool {
	limit := c.srv.limits.Load().Idle.Milliseconds()
	return limit > 0 && c.state&parked == 0 && Class(c.class.Load()) == Normal &&
		now-c.active.Load() > limit
}

// keepHungUp asks the handler whether a parked connection outlives its peer's
// sending side.
func (c *Conn) keepHungUp() (keep bool) {
	h, ok := c.endpoint.handler.(HangUpHandler)
	return ok && c.run(func(*Conn) { keep = h.HungUp(c) }) && keep
}

// release frees the buffers of a connection that has ended. It must be called once, before reportClosed.
func (c *Conn) release() {
	c.state |= closed
	c.gone.end(endedByClose)
	c.replaceInput(nil)
	c.into = nil
	c.SetHeld(0)
	c.dropBacklog()
	c.dropWithheld()
	c.noteSent(0, 0)
	c.reportUnsent()
	c.tls.release()
	if c.out != nil {
		c.out.Release()
		c.out = nil
	}
	c.publishOutput()
	for kind := range inputKinds {
		c.srv.granters[kind].remove(c)
	}
}

// reportClosed makes the last call of the handler.
func (c *Conn) reportClosed(reason error) {
	if reason == nil {
		reason = io.EOF
	}
	if c.greeted.Load() {
		c.run(func(*Conn) { c.endpoint.handler.Closed(c, reason) })
	}
}
