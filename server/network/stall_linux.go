package network

import (
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/protocol"
)

// A call of a handler stalls when it waits for a lock or computes for long. The loop then continues on the
// watchdog's goroutine, much as Go's scheduler takes a processor from a thread in a system call.
//
// The stalled goroutine keeps everything that the handler can reach: the connection, the scratch buffer, the
// writer and the loop's shard. The loop replaces the buffers and holds the connection's events and mail. When the
// call returns, its goroutine posts the rest of its work to the loop and exits without touching the loop's state.

// stalls is a loop's state for stalled calls.
type stalls struct {
	watchdog watchdog

	// The current call. The loop copies these in advance, because it must not read a stalled connection or writer.
	caller     *Conn // nil if the call uses no buffer or shard of the loop
	usesShared bool
	earlier    []byte // other connections' replies in the shared writer

	stalled   []*stall // oldest first
	shardLent bool     // to a stalled call
}

// stall is a stalled call, and the work that waits for it.
type stall struct {
	id      uint64
	conn    *Conn // may be nil
	foreign int   // bytes at the front of conn.out that belong to other connections

	began  time.Time // of its iteration
	before threadTime

	missedEvent bool
	mail        []message
	yielded     bool
}

func (s *stall) hold(m message) { s.mail = append(s.mail, m) }

// beginCall precedes a call that may stall. Afterwards, the caller must call watchdog.end, and rejoin if that fails.
// Its own callers may have no unfinished work except for c and in loop.remaining.
func (l *loop) beginCall(c *Conn) (id uint64) {
	l.caller, l.usesShared = c, c != nil && c.out == l.shared
	l.earlier, _ = l.shared.Bytes()
	if c != nil && c.sharesShard != l.shardLent {
		c.sharesShard = l.shardLent
	}
	return l.watchdog.begin()
}

// takeOver continues the loop without a stalled call.
func (l *loop) takeOver(id uint64) {
	s := &stall{id: id, conn: l.caller, began: l.began, before: l.threadTime}
	l.stalled = append(l.stalled, s)
	l.srv.stalledCalls.Add(1)
	if s.conn != nil {
		s.conn.stalledCall, l.shardLent = true, true
		l.scratch = make([]byte, scratchSize)
	}
	if l.usesShared {
		s.foreign, l.shared = l.from, new(protocol.Writer)
		l.shared.Raw(l.earlier[:l.from])
	}
	if file := l.runtimePolling.file.Swap(nil); file != nil {
		l.srv.running.Go(func() { _ = file.Close() }) // Close waits if the call runs inside poll
	}
	l.commitIteration()
	l.account(l.srv.clock().Sub(l.began))
	l.beginIteration()
	l.reportClosures()
	if l.together == 0 {
		l.readMail() // a series of stalls must not starve it
	}
	if len(l.unserved) == 0 { // the iteration may stall again before run polls
		n, _ := pollEvents(l.epoll, l.events, 0)
		l.unserved = l.events[:n]
	}
	l.iterate(l.unserved)
	l.run()
}

// rejoin makes the loop run finish for a stalled call that has returned. It ends the calling goroutine.
func (l *loop) rejoin(id uint64, finish func()) {
	var clock threadClock
	cpu, _ := clock.threadTime()
	l.do(func() {
		i := slices.IndexFunc(l.stalled, func(s *stall) bool { return s.id == id })
		s := l.stalled[i]
		l.stalled = slices.Delete(l.stalled, i, i+1)
		l.srv.stalledCalls.Add(-1)
		if clock.thread == s.before.clock.thread { // see account
			used := max(0, min(cpu-s.before.cpu, l.srv.clock().Sub(s.began)))
			l.traffic.longestNs.Store(max(l.traffic.longestNs.Load(), uint64(used)))
		}
		l.unopened = slices.Concat(s.mail, l.unopened)
		if s.conn != nil {
			l.reclaim(s)
		}
		finish()
	})
	runtime.Goexit()
}

// reclaim returns a stalled connection to the loop.
func (l *loop) reclaim(s *stall) {
	c := s.conn
	c.stalledCall = false
	l.shardLent = l.shardLent && c.sharesShard
	if s.foreign > 0 {
		c.out.Advance(s.foreign)
	}
	if s.yielded {
		l.yielded = append(l.yielded, c)
	}
	if s.missedEvent { // modifying the registration makes epoll report the socket's state again
		events := uint32(inputEvents)
		if c.state&awaitsWritable != 0 {
			events = outputEvents
		}
		if err := l.watch(unix.EPOLL_CTL_MOD, int(c.fd), events, c.slot); err != nil {
			c.Kill(err)
		}
	}
}

func (l *loop) stallOf(c *Conn) *stall {
	return l.stalled[slices.IndexFunc(l.stalled, func(s *stall) bool { return s.conn == c })]
}

// afterStall runs fn on the loop when its oldest stalled call has returned, or immediately if it has none.
func (l *loop) afterStall(fn func()) {
	switch {
	case len(l.stalled) > 0:
		l.stalled[0].hold(message{kind: chore, fn: func(*Conn) { fn() }})
	case l.committing:
		l.afterCommit = append(l.afterCommit, fn)
	default:
		fn()
	}
}

// handOver calls Options.HandedOver, which may stall.
func (l *loop) handOver() (given uint64) {
	id := l.beginCall(nil)
	given = l.srv.handedOver()
	if !l.watchdog.end(id) {
		l.rejoin(id, func() {})
	}
	return given
}
