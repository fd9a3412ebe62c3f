package network

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// This file is the way of replies: from the shared writer, or the connection's
// own when its client reads slowly, to the socket.

// borrowWriter lends the connection the shared writer. A connection has one unsent reply at
// most, so that what follows is sent behind it. false: closed.
func (l *loop) borrowWriter(c *Conn) bool {
	if c.state&replyPending != 0 {
		l.flushShared()
	}
	if c.state&closed != 0 {
		return false
	}
	if c.out == nil {
		c.out = l.shared
		c.out.SetPooled(true)
		c.out.SetProto(c.version())
		l.from, l.mark = c.out.Len(), c.out.Mark()
	}
	return true
}

func (c *Conn) version() int {
	if c.resp3 {
		return 3
	}
	return 2
}

// flushLarge sends what cannot wait for the iteration's end: large replies, and what
// comes behind unsent ones. false: closed.
func (l *loop) flushLarge(c *Conn) bool {
	if c.out == l.shared && c.stop != stopFlush && l.pending(c) < flushAt {
		if _, plain := c.out.Bytes(); plain {
			return true
		}
	}
	return l.flush(c)
}

// flush commits and sends c's output, or holds it. It returns false if c was closed.
func (l *loop) flush(c *Conn) bool {
	if c.out == l.shared {
		l.flushShared()
	}
	c.out.Recycle(keepCurrent)
	if c.state&needsCommit != 0 && !c.out.Empty() {
		if c.state&awaitsCommit != 0 || !l.tryCommit() {
			l.holdOutput(c)
			if c.overOutputLimit(l.nowMs) {
				l.close(c, ErrOutputLimit)
			}
			return c.state&closed == 0
		}
		c.state &^= needsCommit
	}
	return l.sendOutput(c)
}

// sendOutput sends what the socket takes, and at most writePerIteration, for a client
// that reads as fast as we write would keep us forever. false: closed.
func (l *loop) sendOutput(c *Conn) bool {
	for sent := 0; sent < writePerIteration && c.state&awaitsWritable == 0 && !c.out.Empty(); {
		n, errno := l.transmit(c)
		if n > 0 {
			sent += n
			l.spent += n >> 10
			l.traffic.sent(n)
			c.out.Advance(n)
			c.noteSent(n, c.out.Len())
		}
		if errno == syscall.EAGAIN {
			break
		}
		if c.discardsReplies(errno) {
			c.out.Advance(c.out.Len())
		} else if errno != 0 {
			l.close(c, reasonOf(errno))
			return false
		}
	}
	return c.out.Empty() || l.awaitWritable(c)
}

// discardsReplies reports whether a connection stays open after a failed write, because commands
// that were received may still have to run. A client may send a pipeline and close without reading.
func (c *Conn) discardsReplies(errno syscall.Errno) bool {
	if errno != syscall.EPIPE && errno != syscall.ECONNRESET || c.state&outputLimited != 0 {
		return false
	}
	return len(c.in) > 0 && c.state&(parked|yielded) != 0
}

// transmit writes once.
func (l *loop) transmit(c *Conn) (n int, errno syscall.Errno) {
	if b, ok := c.out.Bytes(); ok {
		return l.writeSocket(c, b[:min(len(b), writePerIteration)])
	}
	l.iovecs.chunks = c.out.Buffers(l.iovecs.chunks[:0])
	defer l.iovecs.clear()
	if c.tls != nil {
		return l.writeTLS(c, l.iovecs.chunks)
	}
	return l.iovecs.transmitAll(c.fd, writePerIteration)
}

// awaitWritable notes that the client has not taken all replies, and asks for an event
// when it can take more, which may be at once. false: closed, for it is too
// much.
func (l *loop) awaitWritable(c *Conn) bool {
	l.detachWriter(c)
	c.publishOutput()
	if c.state&awaitsWritable == 0 {
		c.state |= awaitsWritable
		if err := l.watch(unix.EPOLL_CTL_MOD, int(c.fd), outputEvents, c.slot); err != nil {
			l.close(c, err)
			return false
		}
	}
	if c.out.Len() >= c.srv.unreadLimit() {
		c.state |= outputLimited
	}
	if c.state&outputLimited != 0 {
		c.blockedSince.CompareAndSwap(0, l.nowMs)
	}
	if c.overOutputLimit(l.nowMs) {
		l.close(c, ErrOutputLimit)
		return false
	}
	return true
}

// detachWriter gives the connection a writer of its own: the shared one with what is in
// it, or, when that is little in a large buffer, a copy.
func (l *loop) detachWriter(c *Conn) {
	if c.out != l.shared {
		return
	}
	mine := l.writers.get()
	mine.SetProto(c.out.Proto())
	if c.out.Cap() > 4*(c.out.Len()-c.out.Pinned())+writerKeep/8 {
		c.out.MoveTo(mine)
	} else {
		mine, l.shared = l.shared, mine
	}
	mine.SetPooled(false) // the output of a slow client grows in smaller steps
	c.out = mine
}

// writable goes on sending to a slow client, and serving it when it has read
// enough.
func (l *loop) writable(c *Conn) {
	c.state &^= awaitsWritable | backlogging
	c.wait(backlogInput).cancel()
	c.blockedSince.Store(0)
	if !l.flush(c) {
		return
	}
	if c.state&awaitsWritable == 0 {
		if err := l.watch(unix.EPOLL_CTL_MOD, int(c.fd), inputEvents, c.slot); err != nil {
			l.close(c, err)
			return
		}
	}
	if c.state&outputLimited != 0 && c.out.Len() < c.srv.unreadLimit()/2+1 {
		c.state &^= outputLimited
		c.blockedSince.Store(0)
		l.resume(c)
		return
	}
	l.input(c)
}

// returnWriter ends the connection's part of the iteration.
func (l *loop) returnWriter(c *Conn) {
	c.resp3 = c.out.Proto() == 3
	c.noteSent(0, l.pending(c))
	switch {
	case c.out != l.shared && c.out.Empty():
		l.writers.put(c.out)
		c.out = nil
		c.resetSoftLimit()
		c.publishOutput()
		l.closeIfDone(c)
	case c.out != l.shared:
		c.publishOutput()
	case c.out.Len() == l.from:
		c.out = nil
		l.closeIfDone(c)
	default:
		c.out = nil
		c.state |= replyPending
		l.unsent = append(l.unsent, unsentReply{c, l.shared.Len()})
		if l.shared.Len() >= flushAt {
			l.flushShared()
		}
	}
}

// closeIfDone closes a connection that has nothing to do any more, if it shall.
func (l *loop) closeIfDone(c *Conn) {
	switch {
	case c.state&closing != 0:
		l.close(c, ErrDone)
	case l.draining && c.drained():
		l.close(c, ErrClosed)
	}
}

// flushShared sends the replies that wait in the shared writer, except those of a
// connection that is served now.
func (l *loop) flushShared() { l.sendShared(!l.sharedNeedsCommit() || l.tryCommit()) }

// sendShared is flushShared after an attempt to commit.
func (l *loop) sendShared(committed bool) {
	if len(l.unsent) == 0 {
		return
	}
	b, _ := l.shared.Bytes()
	from := 0
	for _, d := range l.unsent {
		if d.c.state&closed == 0 {
			d.c.state &^= replyPending
			if committed {
				d.c.state &^= needsCommit
			}
			l.sendReply(d.c, b[from:d.to])
		}
		from = d.to
	}
	clear(l.unsent)
	l.unsent = l.unsent[:0]
	l.shared.Advance(from)
	l.shared.Recycle(writerKeep)
	l.from = 0
}

// sendReply sends b, which is not empty, to its client.
func (l *loop) sendReply(c *Conn, b []byte) {
	if c.out == nil && c.state&needsCommit == 0 {
		n, errno := l.writeSocket(c, b)
		if n > 0 {
			l.traffic.sent(n)
			c.noteSent(n, len(b)-n)
		}
		if n == len(b) {
			l.closeIfDone(c)
			return
		}
		if c.discardsReplies(errno) {
			return
		}
		if errno != 0 && errno != syscall.EAGAIN {
			l.close(c, reasonOf(errno))
			return
		}
		b = b[n:]
	}
	if c.out == nil {
		c.out = l.writers.get()
		c.out.SetProto(c.version())
	}
	c.out.SetPooled(!l.srv.crowded())
	c.out.Raw(b)
	c.out.SetPooled(false)
	if l.flush(c) {
		l.returnWriter(c)
	}
}

// dropReplies drops the replies of the connection being served.
func (l *loop) dropReplies() {
	if len(l.unsent) > 0 {
		l.shared.Truncate(l.mark)
		return
	}
	l.shared.Release()
}
