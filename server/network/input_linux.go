package network

import (
	"io"
	"slices"
	"syscall"
)

// This file is how a loop serves one connection:
//
//	ready -> input -> (read -> serve)* -> leave ... settle
//
// Input goes to the loop's scratch; what the handler leaves moves to the
// connection. Replies of all connections go to the loop's shared writer, and
// are sent one after the other at the iteration's end; what a socket does not take
// moves to the connection.
//
// Sending at the end rather than at once halves the loop's sleeps when clients
// share the machine: a client that is woken by the first reply finds the
// others when it next looks, and asks again for all of them together.

// halted: no Serve and no reading now.
const halted = parked | closing | outputLimited | yielded | awaitsCommit | closed

// input reads and serves until the socket is empty or the iteration is over.
func (l *loop) input(c *Conn) {
	if !l.borrowWriter(c) {
		return
	}
	c.state &^= awaitsTurn // the reads below ask again
	for reads := 0; c.state&(halted|awaitsTurn|readable) == readable; reads++ {
		if reads == readsPerIteration {
			l.yield(c)
			break
		}
		if !l.read(c) {
			return
		}
	}
	if c.tls != nil && c.state&(parked|hungUp) == parked {
		l.checkCloseNotify(c)
	}
	if c.state&(parked|hungUp|awaitsCommit) == parked|hungUp && !c.keepHungUp() && !l.endOfInput(c) {
		return
	}
	l.returnWriter(c)
	if c.state&(backlogging|closed) == backlogging {
		l.readBacklog(c)
	}
}

// read takes bytes from the socket once and serves them. false: closed.
//
// They go to the scratch, behind what is left of a command, or, when that is
// large or will be, to the connection's own buffer, unless the handler has a place for them.
func (l *loop) read(c *Conn) bool {
	have := len(c.in)
	own := have > scratchSize/4 || c.need > scratchSize
	in := l.scratch
	switch {
	case own:
		c.grow()
		in = c.in[:cap(c.in)]
	case have == 0 && len(c.into) > 0:
		in = c.into
	case c.held > 0 || slices.Contains(l.ahead.conns, c): // the input has its memory already
	case have == 0 && c.recordNeedsTurn() && c.AdmitInput(maxRecord) != nil:
		c.state |= awaitsTurn
		return true
	default:
		c.wait(requestInput).cancel()
		in = in[:c.readLimit()]
	}
	buf := in[have:]
	n, more, errno := l.receive(c, buf)
	switch {
	case errno == syscall.EAGAIN:
		if !more {
			c.state &^= readable
		}
		return true
	case errno != 0:
		l.close(c, reasonOf(errno))
		return false
	case n == 0:
		return l.endOfInput(c)
	}
	if n < len(buf) && !more && c.state&hungUp == 0 {
		c.state &^= readable // the next byte makes a new edge
	}
	l.traffic.received(n)
	l.spent += n >> 10
	c.active.Store(l.nowMs)
	if l.srv.discardsInput.Load() {
		return true
	}
	if own {
		c.in = c.in[:have+n]
		return l.serveKept(c) && l.bounded(c)
	}
	copy(in, c.in)
	used, ok := l.serve(c, in[:have+n])
	if ok {
		c.setInput(in[used : have+n])
	}
	return ok && l.bounded(c)
}

// readLimit returns how much of the scratch the next read may fill. It is small while memory is short, because a
// connection that has to wait keeps the commands that were read.
func (c *Conn) readLimit() int {
	switch have := len(c.in); {
	case have == 0 && c.srv.isThrottled():
		return ThrottledRead
	case c.srv.overflows(0):
		return max(c.need, have+ThrottledRead)
	case c.srv.crowded():
		return max(c.need, have+2*smallRequest)
	}
	return scratchSize
}

// endOfInput closes, after what was asked before is answered. false: closed.
func (l *loop) endOfInput(c *Conn) bool {
	c.state &^= readable
	if c.state&replyPending == 0 && l.pending(c) == 0 {
		l.close(c, io.EOF)
		return false
	}
	c.state |= closing
	return true
}

// pending is how much the connection being served has to be sent.
func (l *loop) pending(c *Conn) int {
	if c.out == l.shared {
		return c.out.Len() - l.from
	}
	return c.out.Len()
}

// bounded closes a connection with an over-large command. false: closed.
func (l *loop) bounded(c *Conn) bool {
	if (c.in != nil || c.held > 0) && c.state&halted == 0 && c.overInputLimit() {
		l.close(c, ErrInputLimit)
		return false
	}
	return true
}

// resume serves what waits in c.in, then what the socket has.
func (l *loop) resume(c *Conn) {
	if !l.borrowWriter(c) || (c.state&halted == 0 && !l.serveKept(c)) {
		return
	}
	l.input(c)
}

// serveKept serves c.in. false: closed.
func (l *loop) serveKept(c *Conn) bool {
	used, ok := l.serve(c, c.in)
	if ok {
		c.consume(used)
		c.publishInput()
	}
	return ok
}

// serve calls the handler until it has used what it can, sending replies in
// between. ok = false: closed.
func (l *loop) serve(c *Conn, in []byte) (used int, ok bool) {
	for {
		c.begin()
		foreign := c.out.Len() - l.pending(c)
		id := l.beginCall(c)
		n, ok := c.call(in[used:])
		c.placeTracked(foreign)
		if !l.watchdog.end(id) {
			rest := in[used+n:]
			l.rejoin(id, func() { l.finishStalledServe(c, rest, ok) })
		}
		if !ok {
			l.close(c, ErrPanic)
			return used, false
		}
		used += n
		if !l.flushLarge(c) {
			return used, false
		}
		switch c.stop {
		case stopFlush:
			if c.state&halted != 0 {
				return used, true
			}
		case stopYield:
			l.yield(c)
			return used, true
		default:
			return used, true
		}
	}
}

// finishStalledServe does the work that serve and its callers have left. rest is the unused input.
func (l *loop) finishStalledServe(c *Conn, rest []byte, ok bool) {
	if !ok {
		l.close(c, ErrPanic)
		return
	}
	c.setInput(rest)
	if !l.flush(c) {
		return
	}
	if c.stop == stopFlush || c.stop == stopYield {
		l.yield(c)
	}
	if !l.bounded(c) {
		return
	}
	if c.state&readable != 0 {
		l.yield(c)
	}
	l.input(c)
}

func (l *loop) yield(c *Conn) {
	if c.state&halted == 0 {
		c.state |= yielded
		l.yielded = append(l.yielded, c)
	}
}
