package network

import (
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/protocol"
)

// loop is the thread of many connections: it sleeps until some are ready,
// then reads, serves and writes each, one after the other, with buffers that
// all of them share. One goroutine at a time owns everything here, except mail and the atomics.
type loop struct {
	srv    *Server
	id     int
	epoll  int
	wakeFD int // eventfd that signals mail
	mail   mailbox
	inbox  []message // mail in hand
	events []unix.EpollEvent
	began  time.Time // the iteration
	polled time.Time // the first iteration behind the last poll began
	served time.Time // the last iteration ended
	nowMs  int64
	spent  int // units of the iteration's share
	threadTime
	remaining
	stalls
	commits

	handlerMs atomic.Int64 // nowMs for handlers, which may be stalled

	runtimePolling *runtimePolling // how it waits beside other goroutines, or for rare requests
	processorYield processorYield
	coalescing     coalescing

	conns []*Conn // by slot; nil: free
	free  []slot  // slots to be used again

	scratch    []byte // where bytes are read to
	ciphertext []byte // of one TLS read or write
	ahead      readAhead
	writers    writerPool
	iovecs     iovecs

	sharedReplies

	yielded []*Conn // yielded: to be served in the next iteration

	listeners []*epollListener // by their number
	draining  bool
	ended     bool

	traffic traffic
}

// remaining is the work of an iteration that has not started. It is not kept on the stack, because another
// goroutine continues it after a stall.
type remaining struct {
	unserved []unix.EpollEvent
	together int       // how many of unserved were read together
	resuming []*Conn   // yielded in the previous iteration
	unopened []message // the end of inbox
	closures []closure
}

// threadTime is what processor time the loop's thread has had.
type threadTime struct {
	clock  threadClock
	cpu    time.Duration // when it was last asked
	unread int           // iterations since then
	busy   time.Duration // their time
}

// sharedReplies are the replies of all connections served in an iteration, to be settled at its
// end: first the parts of debts, then, from from (mark, as the writer counts), those of the
// connection that is served now. Only the latter may hold pinned values.
type sharedReplies struct {
	shared *protocol.Writer
	unsent []unsentReply
	from   int
	mark   int
}

// unsentReply is a part of the shared writer's bytes: from the one before to here.
type unsentReply struct {
	c  *Conn
	to int
}

// slot is a connection's place in its loop. use tells apart those that had the
// place one after the other, for events may lie in hand when one closes.
type slot struct {
	index int32
	use   int32
}

const (
	eventsPerIteration = 256
	// iterationBudget is what is done before replies are sent: about 0.2 ms.
	iterationBudget = 512
	// readsPerIteration bounds what one connection may send in an iteration.
	readsPerIteration = 4
	// writePerIteration bounds what one connection is sent in an iteration, about 0.3 ms.
	writePerIteration = 1 << 20
	// shortSleep is the time in ms that a loop may hold a processor idle. It ends after the kernel's next tick:
	// for an earlier end the kernel sets the processor's timer at each sleep and wake-up, which in a virtual
	// machine took 7 % of the time of a GET. Where processors are few, others cannot wait so long.
	shortSleep, shortSleepOfFew = 8, 1
	// After iterationsUnread iterations that took busyUnread together the thread's clock is read in any case.
	iterationsUnread, busyUnread = 8, 400 * time.Microsecond
	// inboxKeep is how many messages' memory outlives a burst.
	inboxKeep = 4096

	// Events are edges: a connection costs no epoll_ctl but its first, unless
	// its client is slow to read.
	inputEvents  = unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET
	outputEvents = inputEvents | unix.EPOLLOUT
	hangUpEvents = unix.EPOLLRDHUP | unix.EPOLLHUP | unix.EPOLLERR

	wakeFDIndex = -1 // slot.index of events that are no connection's;
	// those of listeners are wakeFDIndex-1-number.
)

func (s *Server) startLoops(n int) error {
	for i := range n {
		l, err := newLoop(s, i)
		if err != nil {
			for _, l := range s.loops {
				l.release()
			}
			return fmt.Errorf("cannot create an event loop: %w", err)
		}
		s.loops = append(s.loops, l)
	}
	s.SetProcessors(runtime.GOMAXPROCS(0))
	for _, l := range s.loops {
		runningLoops.Add(1)
		s.running.Add(1)
		go l.run()
	}
	return nil
}

// runningLoops counts the loops of all servers in the process, because they share its processors.
var runningLoops atomic.Int32

// fewProcessors reports whether loops could occupy more than half of the processors. A loop that kept
// its processor while it sleeps would then delay other goroutines.
func (s *Server) fewProcessors() bool { return 2*runningLoops.Load() > s.processors.Load() }

func newLoop(s *Server, id int) (*loop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	bell, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		unix.Close(epoll)
		return nil, os.NewSyscallError("eventfd", err)
	}
	l := &loop{
		srv: s, id: id, epoll: epoll, wakeFD: bell,
		events:     make([]unix.EpollEvent, eventsPerIteration),
		scratch:    make([]byte, scratchSize),
		ciphertext: make([]byte, scratchSize+tlsWriteSize),
		ahead:      readAhead{buf: make([]byte, 2*scratchSize)},

		sharedReplies:  sharedReplies{shared: new(protocol.Writer)},
		commits:        commits{covered: map[*Conn][]message{}},
		processorYield: processorYield{yield: yieldThread},
		coalescing:     coalescing{sleep: sleepBriefly},
	}
	l.runtimePolling = newRuntimePolling(l)
	if err := l.watch(unix.EPOLL_CTL_ADD, bell, unix.EPOLLIN|unix.EPOLLET, slot{index: wakeFDIndex}); err != nil {
		l.release()
		return nil, err
	}
	l.watchdog.init(l.takeOver)
	return l, nil
}

func (l *loop) release() {
	unix.Close(l.wakeFD)
	l.runtimePolling.detach()
	unix.Close(l.epoll)
}

func (l *loop) watch(op, fd int, events uint32, at slot) error {
	e := unix.EpollEvent{Events: events, Fd: at.index, Pad: at.use}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(l.epoll, op, fd, &e))
}

// run serves until the loop ends. It defers nothing, because a stalled goroutine exits while the loop continues.
func (l *loop) run() {
	for n := 0; !l.ended; {
		n = l.waitEvents(n)
		l.iterate(l.events[:n])
	}
	l.mail.close()
	l.release()
	runningLoops.Add(-1)
	l.srv.running.Done()
}

// iterate handles the events of one poll and all other pending work.
func (l *loop) iterate(events []unix.EpollEvent) {
	l.beginIteration()
	l.polled = l.began
	l.unserved = events
	l.serveEvents()
	l.serveYielded()
	l.readMail()
	l.endIteration()
}

func (l *loop) beginIteration() {
	l.began = l.srv.clock()
	if ms := l.srv.millis(l.began); ms != l.nowMs {
		l.nowMs = ms
		l.handlerMs.Store(ms)
	}
	l.spent = 0
}

func (l *loop) endIteration() {
	if l.srv.handedOver == nil {
		l.runtimePolling.notePause(l.began.Sub(l.served))
	} else if !l.ended {
		l.runtimePolling.note(l.handOver(), l.began)
	}
	l.commitIteration()
	l.reportClosures()
	l.caller, l.earlier = nil, nil
	l.served = l.srv.clock()
	l.account(l.served.Sub(l.began))
}

// endStep follows each event or message. It begins a new iteration when this one has done its share, so
// that no reply waits for long in the shared writer, however many connections are ready.
func (l *loop) endStep() {
	l.reportClosures()
	if l.spent >= iterationBudget {
		l.endIteration()
		l.beginIteration()
	}
}

// charge counts what serving c took of the iteration: a unit is about a command, or
// a KiB moved; a visit with its two system calls is six.
func (l *loop) charge(c *Conn) {
	l.spent += 6 + commandsPerIteration - max(0, int(c.budget))
}

// account counts an iteration. Its CPU time costs two system calls, so it is asked for only
// if the iteration took longer than the longest so far, and now and then. It is what the thread
// used since it was last asked: the calls that waited count in, and the few short iterations
// between, and other goroutines that had the thread. But it is never more than the iteration's
// wall time, and not known when the loop changed threads.
func (l *loop) account(busy time.Duration) {
	t := &l.traffic
	t.cycles.Add(1)
	t.busyNs.Add(uint64(busy))
	longest := time.Duration(t.longestNs.Load())
	l.unread++
	l.busy += busy
	if busy <= longest && (l.unread < iterationsUnread || l.busy < busyUnread) {
		return
	}
	before := l.cpu
	cpu, sameThread := l.clock.threadTime()
	l.cpu, l.unread, l.busy = cpu, 0, 0
	if used := min(cpu-before, busy); sameThread && used > longest {
		t.longestNs.Store(uint64(used))
	}
}

// waitEvents returns the number of events in hand, after those of the last iteration. It sleeps
// until there is one, unless other work waits.
//
// A short sleep is hidden from the scheduler: told of it, the runtime gives
// the loop's processor away and the loop comes back on another thread, which
// costs a fifth of all CPU when requests come ten at a time. Only a loop with
// nothing to do for a moment lets go.
func (l *loop) waitEvents(last int) int {
	alone := l.runtimePolling.idle(l.began)
	paused := last > 0 && alone && l.coalesce()
	if l.srv.handedOver != nil && alone && !paused && last > 1 && len(l.yielded) == 0 {
		if n := l.yieldAndPoll(); n > 0 {
			return n
		}
	}
	if l.runtimePolling.use(l) {
		return l.waitEventsShared()
	}
	if len(l.yielded) > 0 {
		n, _ := pollEvents(l.epoll, l.events, 0)
		return n
	}
	sleep := shortSleep
	if l.srv.fewProcessors() {
		runtime.Gosched()
		sleep = shortSleepOfFew
	}
	if !l.mail.sleep() {
		return 0
	}
	n, errno := pollEvents(l.epoll, l.events, sleep)
	if n == 0 && errno == 0 {
		n, _ = sleepEvents(l.epoll, l.events)
	}
	l.mail.wakeUp()
	return n // 0 when a signal came: what sent it is served
}

func (l *loop) event(e *unix.EpollEvent) {
	switch {
	case e.Fd == wakeFDIndex:
		l.drainWakeFD()
	case e.Fd < wakeFDIndex:
		l.listeners[wakeFDIndex-1-e.Fd].accept()
	default:
		c := l.conns[e.Fd]
		if c == nil || c.slot.use != e.Pad {
			return // closed by what came earlier in this iteration
		}
		if c.stalledCall {
			l.stallOf(c).missedEvent = true
			return
		}
		l.ready(c, e.Events)
	}
}

func (l *loop) ready(c *Conn, events uint32) {
	if events&(unix.EPOLLIN|hangUpEvents) != 0 {
		c.state |= readable
		l.coalescing.noteRead(c, l.began)
	}
	if events&hangUpEvents != 0 {
		c.state |= hungUp
	}
	if c.state&parked != 0 {
		c.wait(requestInput).wake() // the rest of its command may have arrived
	}
	c.budget = commandsPerIteration
	if events&unix.EPOLLOUT != 0 && c.state&(awaitsWritable|awaitsCommit) == awaitsWritable {
		l.writable(c)
	} else {
		l.input(c)
	}
	l.charge(c)
}

// drainWakeFD empties the eventfd, so that it signals again.
func (l *loop) drainWakeFD() {
	var b [8]byte
	unix.Read(l.wakeFD, b[:])
}

func (l *loop) wake() {
	if l.runtimePolling.wake() {
		return
	}
	one := [8]byte{1}
	unix.Write(l.wakeFD, one[:]) // EAGAIN: it is signalled already
}

// serveYielded goes on with connections that used up their last iteration.
func (l *loop) serveYielded() {
	if len(l.resuming) == 0 {
		l.resuming, l.yielded = l.yielded, nil
	}
	conns := l.resuming
	for _, c := range conns {
		l.resuming = l.resuming[1:]
		if c.stalledCall {
			l.stallOf(c).yielded = true
			continue
		}
		if c.state&closed != 0 {
			continue
		}
		c.state &^= yielded
		c.budget = commandsPerIteration
		l.resume(c)
		l.charge(c)
		l.endStep()
	}
	clear(conns)
	if l.yielded == nil {
		l.yielded = conns[:0]
	}
}

func (l *loop) index() int                { return l.id }
func (l *loop) now() int64                { return l.handlerMs.Load() }
func (l *loop) cut(c *Conn, reason error) { l.post(message{conn: c, kind: cut, err: reason}) }

func (l *loop) local(c *Conn) string {
	sa, err := unix.Getsockname(int(c.fd))
	if err != nil {
		return ""
	}
	return addrPortOf(sa).String()
}
