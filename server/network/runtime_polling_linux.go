package network

import (
	"errors"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// runtimePolling is how a loop waits while other goroutines do much of the work
// (Options.HandedOver): by the runtime's own poller, so that its processor is theirs
// meanwhile, and whoever has mail for it makes it runnable without a system call.
//
// The epoll descriptor is readable when a connection is ready. Raw.Read forgets
// what was readable before it looks, so nothing that comes after its look is lost.
// A wake-up sets a deadline that has passed; wait takes it back before the mail is
// read, so a wake-up that is taken back with it has its mail read all the same.
//
// While they are given nothing, as when clients only read, the loop waits as one that
// is alone. The runtime's poller must not have the descriptor then, since it would wake
// a thread for each event: two thirds more CPU for a read. So it gets a duplicate of it,
// which is closed when the loop goes its own way.
//
// A loop without Options.HandedOver uses the runtime's poller while requests are rare. Otherwise each request would
// wake the runtime's monitor thread, which then polls about 60 times before it sleeps again.
type runtimePolling struct {
	handedOver uint64    // what others had been given at the last look
	last       time.Time // they were given something

	pause time.Duration // the moving average of the time between two iterations
	rare  bool          // pause has exceeded rarePause, and has not fallen to half of that since

	file atomic.Pointer[os.File] // the duplicate; nil: the loop goes its own way
	raw  syscall.RawConn
	n    int
	look func(fd uintptr) bool // made once
}

// runtimePollingIdle is how long others must have been given nothing for a loop to go its own way.
const runtimePollingIdle = 10 * time.Millisecond

// rarePause is the average time between iterations from which requests count as rare.
const rarePause = 2 * time.Millisecond

var longAgo = time.Unix(1, 0)

func newRuntimePolling(l *loop) *runtimePolling {
	s := &runtimePolling{}
	s.look = func(uintptr) bool { return s.poll(l) }
	return s
}

// The load is light if the loop has slept for at least lightSleep and then finds at most lightEvents events.
const (
	lightSleep  = 50 * time.Microsecond
	lightEvents = 4
)

// poll is the callback of RawConn.Read, and reports whether the wait is over.
//
// Each call of Read starts with a poll, which under light load finds nothing. The loop avoids that system
// call by running its iteration here and continuing the same wait. The runtime remembers any event
// that arrives in the meantime.
func (s *runtimePolling) poll(l *loop) (done bool) {
	s.n, _ = pollEvents(l.epoll, l.events, 0)
	if s.n == 0 {
		return false
	}
	events := l.events[:s.n]
	if s.n > lightEvents || l.coalescing.on || l.srv.clock().Sub(l.served) < lightSleep || slices.ContainsFunc(events, isListener) {
		return true
	}
	s.n = 0
	l.mail.wakeUp()
	l.iterate(events)
	return l.ended || len(l.yielded) > 0 || !s.wanted(l) || !l.mail.sleep()
}

// isListener reports whether an event is a listener's. Listeners are level-triggered, so they can stay ready
// without a new event and need another poll.
func isListener(e unix.EpollEvent) bool { return e.Fd < wakeFDIndex }

// note learns at the end of an iteration what others have been given.
func (s *runtimePolling) note(given uint64, now time.Time) {
	if given != s.handedOver {
		s.handedOver, s.last = given, now
	}
}

// notePause records the time before an iteration.
func (s *runtimePolling) notePause(d time.Duration) {
	s.pause += (min(max(d, 0), 10*rarePause) - s.pause) / 32
	s.rare = s.pause > rarePause || s.rare && s.pause > rarePause/2
}

// idle tells whether others have been given nothing for some time.
func (s *runtimePolling) idle(now time.Time) bool { return now.Sub(s.last) >= runtimePollingIdle }

// wanted reports whether the loop should wait in the runtime's poller.
func (s *runtimePolling) wanted(l *loop) bool {
	return s.rare || l.srv.handedOver != nil && (l.srv.fewProcessors() || !s.idle(l.began))
}

// use tells whether the loop is to wait beside others, and has it ready for that.
func (s *runtimePolling) use(l *loop) bool {
	wanted := s.wanted(l)
	switch {
	case wanted && s.file.Load() == nil:
		return s.attach(l) == nil
	case !wanted:
		s.detach()
	}
	return wanted
}

// attach gives the runtime's poller the loop's descriptor.
func (s *runtimePolling) attach(l *loop) error {
	fd, err := unix.FcntlInt(uintptr(l.epoll), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("fcntl", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		unix.Close(fd)
		return os.NewSyscallError("fcntl", err)
	}
	file := os.NewFile(uintptr(fd), "epoll")
	if s.raw, err = file.SyscallConn(); err != nil {
		file.Close() //nolint:errcheck // it is an epoll descriptor
		return err
	}
	s.file.Store(file)
	return nil
}

// detach takes it back.
func (s *runtimePolling) detach() {
	if file := s.file.Swap(nil); file != nil {
		file.Close() //nolint:errcheck // it is an epoll descriptor
	}
}

// wait returns the number of events in hand; 0: the loop was woken.
func (s *runtimePolling) wait() int {
	s.n = 0
	if err := s.raw.Read(s.look); errors.Is(err, os.ErrDeadlineExceeded) {
		_ = s.file.Load().SetReadDeadline(time.Time{})
	}
	return s.n
}

// wake wakes the loop if it waits beside others. Mail is put in before, and file is
// changed before the loop looks for mail: so a wake-up that comes by the way that the loop
// has left is for mail that it has read.
func (s *runtimePolling) wake() bool {
	file := s.file.Load()
	return file != nil && file.SetReadDeadline(longAgo) == nil
}

// waitEventsShared is waitEvents while others have work that the loop gives them: they go first,
// and what comes for the loop meanwhile is done in one iteration.
func (l *loop) waitEventsShared() int {
	if !l.runtimePolling.rare || l.srv.fewProcessors() {
		runtime.Gosched()
	}
	if len(l.yielded) > 0 || !l.mail.sleep() {
		n, _ := pollEvents(l.epoll, l.events, 0)
		return n
	}
	n := l.runtimePolling.wait()
	if n == 0 { // woken: who else has mail for it puts it in first
		runtime.Gosched()
	}
	l.mail.wakeUp()
	return n
}
