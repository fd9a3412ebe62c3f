package network

import (
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// readAhead is what a loop has read from several connections before it serves the first of them, so that
// Options.Prefetch sees all their requests together.
//
// Bytes that were read ahead must be served before anything else can happen to their connection. So only idle
// connections take part, and the loop reads no mail until all of them were served.
type readAhead struct {
	buf     []byte  // holds inputs
	conns   []*Conn // nil: it has taken its input
	inputs  [][]byte
	results []readResult
}

// readResult holds the results of loop.readSocket besides the bytes.
type readResult struct {
	more  bool
	errno syscall.Errno
}

// maxReadAhead is how many connections are read together.
const maxReadAhead = 16

// serveEvents handles the events of an iteration.
func (l *loop) serveEvents() {
	for len(l.unserved) > 0 {
		if l.together == 0 {
			l.together = max(l.readTogether(l.unserved), 1)
		}
		e := &l.unserved[0]
		l.unserved, l.together = l.unserved[1:], l.together-1
		l.event(e)
		l.endStep()
		if l.together == 0 && l.srv.partialExceeded() {
			l.readMail() // those that were cut give back what they hold before others take more
		}
	}
}

// readTogether reads the connections of the first events, as far as they are idle, and returns how many.
func (l *loop) readTogether(events []unix.EpollEvent) int {
	a := &l.ahead
	a.conns, a.inputs, a.results = a.conns[:0], a.inputs[:0], a.results[:0]
	if l.srv.prefetch == nil || len(events) < 2 || l.shardLent || l.srv.isThrottled() || l.srv.overflows(0) {
		return 0
	}
	free := a.buf
	for i := range events[:min(len(events), maxReadAhead)] {
		c := l.idleConn(&events[i])
		if c == nil || len(free) < scratchSize {
			break
		}
		n, more, errno := l.readSocket(c, free[:scratchSize])
		a.conns = append(a.conns, c)
		a.inputs, a.results, free = append(a.inputs, free[:n]), append(a.results, readResult{more, errno}), free[n:]
	}
	if len(a.inputs) > 1 {
		l.srv.prefetch(l.id, a.inputs)
	}
	return len(a.inputs)
}

// idleConn returns the connection of an event if the next thing to happen to it is a read into the scratch.
func (l *loop) idleConn(e *unix.EpollEvent) *Conn {
	if e.Fd < 0 || e.Events != unix.EPOLLIN {
		return nil
	}
	c := l.conns[e.Fd]
	if c == nil || c.slot.use != e.Pad || c.stalledCall || c.state&^needsCommit != 0 ||
		c.in != nil || c.into != nil || c.need != 0 || c.out != nil {
		return nil
	}
	return c
}

// receiveAhead is readSocket, but first returns what was read ahead.
func (l *loop) receiveAhead(c *Conn, buf []byte) (n int, more bool, errno syscall.Errno) {
	a := &l.ahead
	i := slices.Index(a.conns, c)
	if i < 0 {
		return l.readSocket(c, buf)
	}
	a.conns[i] = nil
	return copy(buf, a.inputs[i]), a.results[i].more, a.results[i].errno
}
