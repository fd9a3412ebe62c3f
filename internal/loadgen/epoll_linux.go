package loadgen

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/internal/errtext"
)

// run uses epoll if all connections are plain TCP.
func (d *Driver) run(conns []net.Conn) error {
	for _, c := range conns {
		if _, plain := c.(*net.TCPConn); !plain {
			return d.runGoroutines(conns)
		}
	}
	fds := make([]int, len(conns))
	for i, c := range conns {
		f, err := c.(*net.TCPConn).File()
		if err != nil {
			return err //nolint:wrapcheck // it names the connection
		}
		defer f.Close()      //nolint:errcheck // nothing is in flight
		fds[i] = int(f.Fd()) // also makes the socket blocking
	}
	return d.runLoops(fds)
}

// RunSockets is like Run, for blocking sockets that the Go runtime does not manage. The runtime's poller
// would otherwise wake a thread for each reply. The run cannot be cancelled.
func (d *Driver) RunSockets(fds []int) error {
	d.start = time.Now()
	return d.runLoops(fds)
}

func (d *Driver) runLoops(fds []int) error {
	loops := make([]*loop, min(d.Threads, len(fds)))
	for i := range loops {
		loops[i] = &loop{driver: d, workload: d.NewWorkload(i), schedule: d.newSchedule(i, len(loops))}
	}
	for i, fd := range fds {
		l := loops[i%len(loops)]
		l.fds, l.batches = append(l.fds, fd), append(l.batches, Batch{Conn: i})
	}
	errs := make([]error, len(loops))
	var wg sync.WaitGroup
	for i, l := range loops {
		wg.Go(func() { errs[i] = l.run() })
	}
	wg.Wait()
	return errtext.Join(errs...)
}

// loop is a sender that serves several sockets on one thread.
type loop struct {
	driver    *Driver
	workload  Workload
	schedule  schedule
	exhausted bool // the workload has no more batches

	fds     []int
	batches []Batch // parallel to fds
	free    queue   // the indexes of sockets that have no batch in flight
	epoll   int
	buf     []byte
}

func (l *loop) run() (err error) {
	unlock := lockThread(l.driver.CPUs)
	defer unlock()
	if l.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	defer unix.Close(l.epoll) //nolint:errcheck // nothing is in flight
	for i, fd := range l.fds {
		if err := unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)}); err != nil {
			return os.NewSyscallError("epoll_ctl", err)
		}
		l.free.push(i)
	}
	l.buf = make([]byte, 256<<10)
	return l.serve()
}

// serve sends until the run is over, and then waits for the last replies.
func (l *loop) serve() error {
	d := l.driver
	events := make([]unix.EpollEvent, len(l.fds))
	lastActive := d.Elapsed()
	for {
		wait, err := l.sendDue()
		if err != nil {
			return err
		}
		idle := l.free.len == len(l.fds)
		drainExpired := d.cancelled.Load() && d.Elapsed()-lastActive > drainTimeout
		if idle && wait == nothingDue || drainExpired {
			l.schedule.reportUnsent(l.workload)
			return nil
		}
		n, err := l.await(events, wait)
		if err != nil {
			return err
		}
		if n > 0 || idle {
			lastActive = d.Elapsed()
		} else if d.Elapsed()-lastActive > ReplyTimeout {
			return fmt.Errorf("the server did not reply within %s", ReplyTimeout)
		}
		for _, e := range events[:n] {
			if err := l.read(int(e.Fd)); err != nil {
				return err
			}
		}
	}
}

// nothingDue means that no batch can be sent until a reply arrives, or that none is left.
const nothingDue time.Duration = -1

// sendDue sends due batches on free sockets, and returns the time until the next batch is due.
func (l *loop) sendDue() (wait time.Duration, err error) {
	for l.free.len > 0 && !l.exhausted {
		now := l.driver.Elapsed()
		due, ok := l.schedule.peek(now)
		if !ok || l.driver.cancelled.Load() {
			break
		}
		if due > now {
			return due - now, nil
		}
		l.schedule.advance()
		i := l.free.pop()
		l.batches[i].reset(due)
		if !l.workload.Next(&l.batches[i]) {
			l.exhausted = true
			l.free.push(i)
		} else if err := l.write(i); err != nil {
			return 0, err
		}
	}
	return nothingDue, nil
}

// write sends the batch of socket i.
func (l *loop) write(i int) error {
	for out := l.batches[i].Out; len(out) > 0; {
		n, err := unix.Write(l.fds[i], out)
		if err != nil && err != unix.EINTR {
			return os.NewSyscallError("write", err)
		}
		out = out[max(n, 0):]
	}
	return nil
}

// cancelCheckInterval is the longest time that a loop sleeps.
const cancelCheckInterval = 100 * time.Millisecond

// await waits for replies. It uses ppoll to wait for the next batch, because the millisecond timeout of
// epoll is too coarse for a schedule.
func (l *loop) await(events []unix.EpollEvent, wait time.Duration) (n int, err error) {
	millis := int(cancelCheckInterval / time.Millisecond)
	if wait != nothingDue {
		t := unix.NsecToTimespec(int64(min(wait, cancelCheckInterval)))
		_, err = unix.Ppoll([]unix.PollFd{{Fd: int32(l.epoll), Events: unix.POLLIN}}, &t, nil)
		millis = 0
	}
	if err == nil {
		n, err = unix.EpollWait(l.epoll, events, millis)
	}
	if err == unix.EINTR {
		return 0, nil
	}
	return n, os.NewSyscallError("epoll_wait", err)
}

// read counts the replies that have arrived on socket i. If they complete its batch, read sends the next
// one immediately, so that the server is not idle while the other sockets are read.
func (l *loop) read(i int) error {
	n, err := unix.Read(l.fds[i], l.buf)
	switch {
	case err == unix.EINTR:
		return nil
	case err != nil:
		return os.NewSyscallError("read", err)
	case n == 0:
		return errors.New("the server closed a connection")
	}
	b := &l.batches[i]
	if err := l.driver.countReplies(b, l.buf[:n]); err != nil || b.Expect > 0 {
		return err
	}
	if l.workload.Answered(b); b.Expect > 0 {
		return l.write(i)
	}
	l.free.push(i)
	_, err = l.sendDue()
	return err
}

// queue is a FIFO queue of indexes.
type queue struct {
	ring       []int
	first, len int
}

func (q *queue) push(i int) {
	if q.len == len(q.ring) {
		q.ring = append(append(make([]int, 0, 2*len(q.ring)+1), q.ring[q.first:]...), q.ring[:q.first]...)
		q.ring, q.first = q.ring[:cap(q.ring)], 0
	}
	q.ring[(q.first+q.len)%len(q.ring)] = i
	q.len++
}

func (q *queue) pop() int {
	i := q.ring[q.first]
	q.first, q.len = (q.first+1)%len(q.ring), q.len-1
	return i
}
