package network

import (
	"time"

	"github.com/cachedserver/cached/server/internal/admit"
)

// This file decides whose input may grow while memory is short. The input of other clients waits in their sockets.

const (
	// smallRequest is the size below which a command or TLS record that has arrived completely never waits.
	smallRequest = 4 << 10
	// arrivedWait is the longest wait of a larger command that has arrived completely.
	arrivedWait = 3 * time.Second
	// backlogRecovery is how long a shortage must be over before backlogs grow without a turn. Memory is briefly free
	// at the end of every turn, and the next turn needs it.
	backlogRecovery = 250 * time.Millisecond
)

// inputKind selects a granter.
type inputKind uint8

const (
	requestInput inputKind = iota // incomplete commands, transactions and TLS records
	backlogInput
	inputKinds
)

func (s *Server) initGranters() {
	s.granters[requestInput].init(s, requestInput, admit.Request, func() bool { return s.overflows(0) }, func(holder *Conn) bool {
		return holder.requestMemory() == 0
	})
	s.granters[backlogInput].init(s, backlogInput, admit.Pipeline, s.backlogsShort, func(holder *Conn) bool {
		return !holder.hasBacklog() || s.elapsed(holder.active.Load()) >= abandonTime
	})
}

// buffersChanged notifies the granters if delta has freed memory.
func (s *Server) buffersChanged(delta int64) {
	if delta < 0 {
		s.granters[requestInput].notify()
		s.granters[backlogInput].notify()
	}
}

// AdmitCommand is AdmitInput for an incomplete command of the given size, which may already have its buffer.
// It also admits a command whose remaining bytes have arrived, because its client cannot stall.
func (c *Conn) AdmitCommand(size, received int64) *admit.Ticket {
	if size <= c.inputHeld() {
		return nil
	}
	t := c.AdmitInput(size)
	if t != nil && (size < smallRequest || c.waited(requestInput) >= arrivedWait) && c.queuedInput() == 0 && received+c.arrived() >= size {
		c.wait(requestInput).cancel()
		return nil
	}
	return t
}

// AdmitInput returns nil if the handler may keep more bytes of input. Otherwise the handler should park, and ask again
// when the ticket has been granted, which calls Wake. During an overflow one request grows at a time, so that it can
// finish and free its memory.
func (c *Conn) AdmitInput(bytes int64) *admit.Ticket {
	s := c.srv
	if c.hasBacklog() || c.queuedInput()+bytes < minHeld || !s.overflows(0) || !c.closable() {
		c.wait(requestInput).cancel()
		return nil
	}
	c.active.Store(s.nowMs())
	return s.granters[requestInput].request(c, max(bytes, smallRequest), func(state admit.State) {
		if state == admit.Granted {
			c.Wake()
		}
	})
}

// backlogsShort becomes true before an overflow, so that long pipelines do not delay other requests.
func (s *Server) backlogsShort() bool { return s.overBudget(s.buffers()) || s.overflows(0) }

// backlogNeedsTurn reports whether the backlog of c may grow only after admitBacklog.
func (c *Conn) backlogNeedsTurn() bool {
	if c.srv.backlogsShort() && c.closable() {
		return true
	}
	c.wait(backlogInput).cancel()
	return false
}

// admitBacklog returns nil if the backlog of c may grow by the given bytes. A turn lasts until it has been served.
func (c *Conn) admitBacklog(bytes int64, wake func(admit.State)) *admit.Ticket {
	if c.waited(backlogInput) < admit.Pipeline.Turn { // afterwards, the client counts as stalled
		c.active.Store(c.srv.nowMs())
	}
	return c.srv.granters[backlogInput].request(c, bytes, wake)
}

// resumeInput ends a wait. The message follows the Wake of a parked handler, so the thread serves the handler first.
func (c *Conn) resumeInput(kind inputKind) {
	c.wait(kind).wake()
	if kind == requestInput || c.fd >= 0 { // a stream reads its backlog while its thread is blocked
		c.thread.post(message{conn: c, kind: granted, input: kind})
	}
}

// sweepWaits keeps a waiting client from counting as idle or stalled, and resumes it if the limits no longer apply to it.
func (c *Conn) sweepWaits() {
	for kind := range inputKinds {
		if w := c.wait(kind); w == nil || !w.ticket.Load().Waiting() {
			continue
		}
		if kind == requestInput || c.waited(kind) < admit.Pipeline.Turn {
			c.active.Store(c.srv.nowMs())
		}
		if !c.closable() {
			c.resumeInput(kind)
		}
	}
}
