package network

import (
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Output may be sent only after a call of Options.Commit that started after the output was written. If that call
// stalls, the loop continues and holds such output in the connections' own writers. A held connection is not
// served, which limits its output.

// commits is a loop's state for Options.Commit.
type commits struct {
	committing  bool     // a call is running
	uncommitted []*Conn  // held for the next call
	afterCommit []func() // see afterStall
	// covered has the connections that are held for a call that has started, and their mail. The mail waits because
	// the call would not cover its output.
	covered map[*Conn][]message
}

// commitIteration commits and sends the replies of an iteration. It may stall.
func (l *loop) commitIteration() {
	if needed := l.sharedNeedsCommit(); l.committing || len(l.uncommitted) == 0 && !needed {
		l.sendShared(!needed)
		return
	}
	held := l.coverHeld()
	l.committing = true
	id := l.beginCall(nil)
	l.srv.commit()
	if !l.watchdog.end(id) {
		l.rejoin(id, func() { l.endCommit(held) })
	}
	l.endCommit(held)
	l.sendShared(true)
}

func (l *loop) sharedNeedsCommit() bool {
	return slices.ContainsFunc(l.unsent, func(r unsentReply) bool { return r.c.state&needsCommit != 0 }) && !l.srv.committed()
}

// tryCommit commits in the middle of a connection's work, and reports whether output may be sent. No goroutine can
// take the loop over there, so the call runs on a new goroutine and the loop waits with a timeout.
func (l *loop) tryCommit() bool {
	if done := l.srv.committed(); done || l.committing {
		return done
	}
	var decided atomic.Bool
	returned := make(chan struct{})
	l.srv.running.Go(func() {
		l.srv.commit()
		if decided.Swap(true) {
			l.do(func() { l.endCommit(nil) })
		}
		close(returned)
	})
	select {
	case <-returned:
	case <-time.After(watchdogPeriod):
		l.committing = !decided.Swap(true)
	}
	return !l.committing
}

// holdOutput keeps c's output until the next commit has returned.
func (l *loop) holdOutput(c *Conn) {
	l.detachWriter(c)
	c.publishOutput()
	if c.state&awaitsCommit == 0 {
		c.state |= awaitsCommit
		l.uncommitted = append(l.uncommitted, c)
	}
}

// coverHeld returns the held connections whose output a commit covers if it starts now.
func (l *loop) coverHeld() (held []*Conn) {
	l.uncommitted = slices.DeleteFunc(l.uncommitted, func(c *Conn) bool {
		if !c.stalledCall {
			held, l.covered[c] = append(held, c), nil
		}
		return !c.stalledCall
	})
	return held
}

// holdsMail keeps a message if its connection is covered.
func (l *loop) holdsMail(m *message) bool {
	if m.conn.state&awaitsCommit == 0 || m.kind == cut {
		return false
	}
	mail, ok := l.covered[m.conn]
	if ok {
		l.covered[m.conn] = append(mail, *m)
	}
	return ok
}

// endCommit releases the held connections by mail, because serving one of them may stall.
func (l *loop) endCommit(held []*Conn) {
	for _, fn := range l.afterCommit {
		l.do(fn)
	}
	l.committing, l.afterCommit = false, nil
	if len(held) == 0 {
		return
	}
	l.do(func() {
		var mail []message
		for _, c := range held {
			mail = append(mail, message{kind: chore, fn: func(*Conn) { l.releaseOutput(c) }})
			mail = append(mail, l.covered[c]...)
			delete(l.covered, c)
		}
		l.unopened = slices.Concat(mail, l.unopened)
	})
}

// releaseOutput sends c's held output and serves c again.
func (l *loop) releaseOutput(c *Conn) {
	if c.state&closed != 0 {
		return
	}
	c.state &^= awaitsCommit | needsCommit
	if c.state&awaitsWritable != 0 { // the loop may have ignored the event
		if err := l.watch(unix.EPOLL_CTL_MOD, int(c.fd), outputEvents, c.slot); err != nil {
			c.Kill(err)
		}
	}
	if l.sendOutput(c) {
		c.budget = commandsPerIteration
		l.resume(c)
		l.charge(c)
	}
}
