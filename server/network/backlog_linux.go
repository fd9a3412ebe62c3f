package network

import (
	"syscall"

	"github.com/cachedserver/cached/server/internal/admit"
)

// beginBacklog has a loop read a connection that has stalled, until its client takes output again.
func (l *loop) beginBacklog(c *Conn) {
	c.state |= backlogging | readable
	l.readBacklog(c)
}

// readBacklog moves what the socket holds to the backlog, an iteration's share at a time.
func (l *loop) readBacklog(c *Conn) {
	for range readsPerIteration {
		needsTurn := c.backlogNeedsTurn()
		if needsTurn && c.inSocket() == 0 {
			return
		}
		if needsTurn && c.admitBacklog(scratchSize, func(admit.State) {}) != nil {
			c.state |= awaitsTurn
			return
		}
		n, more, errno := l.readSocket(c, l.scratch)
		switch {
		case errno != 0 && errno != syscall.EAGAIN:
			l.close(c, reasonOf(errno))
			return
		case n == 0 && !more: // the end of the input is read again behind the backlog
			return
		case !c.addBacklog(l.scratch[:n]):
			l.close(c, ErrInputLimit)
			return
		}
		l.srv.granters[backlogInput].served(c) // a grant covers one read
		l.spent += n >> 10
		c.active.Store(l.nowMs)
	}
	l.serveAgain(c)
}

// serveAgain is yield for a connection that may be halted.
func (l *loop) serveAgain(c *Conn) {
	if c.state&yielded == 0 {
		c.state |= yielded
		l.yielded = append(l.yielded, c)
	}
}

// receive returns a connection's next bytes: of its backlog, or from its socket. more: further ones may wait,
// though buf was not filled.
func (l *loop) receive(c *Conn, buf []byte) (n int, more bool, errno syscall.Errno) {
	if n := c.takeBacklog(buf); n > 0 {
		return n, true, 0
	}
	return l.receiveAhead(c, buf)
}
