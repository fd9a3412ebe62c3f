package network

import (
	"errors"
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// adopt begins to serve a connection.
func (l *loop) adopt(c *Conn) {
	if n := len(l.free); n > 0 {
		c.slot = l.free[n-1]
		l.free = l.free[:n-1]
	} else {
		c.slot = slot{index: int32(len(l.conns))}
		l.conns = append(l.conns, nil)
	}
	l.conns[c.slot.index] = c
	refusal, ok := c.open()
	switch {
	case !ok:
		l.close(c, ErrPanic)
		return
	case refusal != nil:
		if len(refusal) > 0 {
			_, _ = l.writeSocket(c, refusal)
		}
		l.close(c, ErrDone)
		return
	case l.draining:
		l.close(c, ErrClosed)
		return
	}
	if err := l.watch(unix.EPOLL_CTL_ADD, int(c.fd), inputEvents, c.slot); err != nil {
		l.close(c, err)
	}
}

// close ends a connection.
func (l *loop) close(c *Conn, reason error) {
	if c.state&closed != 0 {
		return
	}
	if c.out == l.shared {
		l.dropReplies()
		c.out = nil
	}
	l.freeSlot(c)
	c.release()
	l.closures = append(l.closures, closure{c, reason})
}

// closure is a pending call of Handler.Closed. The call may stall, so it cannot run inside another connection's work.
type closure struct {
	conn   *Conn
	reason error
}

func (l *loop) reportClosures() {
	for len(l.closures) > 0 {
		c, reason := l.closures[0].conn, l.closures[0].reason
		if l.closures = l.closures[1:]; len(l.closures) == 0 {
			l.closures = nil
		}
		c.sharesShard = true
		id := l.beginCall(nil)
		c.reportClosed(reason)
		if !l.watchdog.end(id) {
			l.rejoin(id, func() { l.srv.forget(c) })
		}
		l.srv.forget(c)
	}
}

func (l *loop) freeSlot(c *Conn) {
	l.closeSocket(c)
	l.conns[c.slot.index] = nil
	l.free = append(l.free, slot{c.slot.index, c.slot.use + 1})
}

// sweep looks after connections that are idle or do not read.
func (l *loop) sweep() {
	for _, c := range l.conns {
		switch {
		case c == nil || c.stalledCall || c.state&awaitsCommit != 0:
		case (c.state&awaitsWritable != 0 || c.needsLimitCheck()) && c.overOutputLimit(l.nowMs):
			l.close(c, ErrOutputLimit)
		case c.abandonedRequest(l.nowMs):
			l.close(c, ErrInputTotal)
		case c.overIdleTimeout(l.nowMs):
			l.close(c, ErrIdle)
		case c.state&(outputLimited|backlogging) == outputLimited && c.stalled(l.nowMs):
			l.beginBacklog(c)
		case c.state&awaitsWritable != 0 && l.srv.overflowed.Load(): // it may have stalled before memory was full
			c.blockedSince.CompareAndSwap(0, l.nowMs)
		}
	}
}

// drain closes the connections with nothing to do, now or when that is so.
func (l *loop) drain() {
	l.draining = true
	for _, c := range l.conns {
		if c != nil && !c.stalledCall && c.out == nil && c.drained() {
			l.close(c, ErrClosed)
		}
	}
}

// drained tells whether nothing of what arrived waits to be served. Half a
// command is nothing: its client may never send the rest.
func (c *Conn) drained() bool {
	return c.state&(parked|yielded|outputLimited|replyPending|awaitsTurn) == 0
}

// end stops the loop, which has no connections any more.
func (l *loop) end() {
	if l.ended = len(l.stalled) == 0; !l.ended {
		l.afterStall(l.end)
		return
	}
	l.flushShared()
	l.shared.Release()
	l.writers.release()
}

// reasonOf turns a socket's error into a reason to close.
func reasonOf(errno syscall.Errno) error {
	if errors.Is(errno, syscall.ECONNRESET) || errors.Is(errno, syscall.EPIPE) {
		return io.EOF
	}
	return errno
}
