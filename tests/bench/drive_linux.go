package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/internal/loadgen"
)

// run sends total requests, each connection depth at a time.
func (d *drive) run() (driven, error) {
	d.prepare()
	fds, err := openSockets(d.servers, d.conns)
	if err != nil {
		return driven{}, err
	}
	defer fds.close()
	w := &driveWorkload{drive: d, replies: cmp.Or(d.replies, len(d.request(0, 0))), left: d.total, sent: make([]time.Time, d.conns)}
	if err := fds.send(w); err != nil {
		return driven{}, fmt.Errorf("drive: %w", err)
	}
	slices.Sort(w.latencies)
	return w.driven, nil
}

// sockets is a set of client connections.
type sockets []int

// openSockets opens n connections, to each of the addresses in turn.
func openSockets(addrs []string, n int) (s sockets, err error) {
	for i := range n {
		fd, err := dial(addrs[i%len(addrs)])
		if err != nil {
			s.close()
			return nil, err
		}
		s = append(s, fd)
	}
	return s, nil
}

func (s sockets) close() {
	for _, fd := range s {
		unix.Close(fd) //nolint:errcheck // the replies are no longer needed
	}
}

// send runs a workload on one thread. It fails at the first error reply.
func (s sockets) send(w loadgen.Workload) error {
	driver := loadgen.Driver{NewWorkload: func(int) loadgen.Workload { return w }, Threads: 1, FailOnError: true}
	return driver.RunSockets(s)
}

// sendRandomly is like send, for an open loop with random arrivals at a mean rate per second.
func (s sockets) sendRandomly(w *webRun, rate int, d time.Duration) error {
	driver := loadgen.Driver{NewWorkload: func(int) loadgen.Workload { return w }, Threads: 1, FailOnError: true,
		Rate: float64(rate), Random: true, Duration: d}
	w.elapsed = driver.Elapsed
	return driver.RunSockets(s)
}

// dial connects past the runtime, whose poller would wake a thread of the client for each
// reply.
func dial(addr string) (fd int, err error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return 0, err
	}
	fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	err = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if err == nil {
		err = unix.Connect(fd, &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()})
	}
	if err != nil {
		unix.Close(fd) //nolint:errcheck // it was never used
		return 0, fmt.Errorf("drive: connect to %s: %w", addr, err)
	}
	return fd, nil
}

// driveWorkload is the loadgen.Workload of a drive.
type driveWorkload struct {
	driven
	drive   *drive
	replies int         // to one request
	left    int         // the number of requests still to send
	start   time.Time   // when the first batch was sent
	sent    []time.Time // when the current batch was sent, by connection
}

// Next fills a batch with random prepared requests.
func (w *driveWorkload) Next(b *loadgen.Batch) bool {
	if w.left <= 0 {
		return false
	}
	if w.start.IsZero() {
		w.start = time.Now()
	}
	d := w.drive
	requests := &d.texts[b.Conn%len(d.servers)]
	for range d.depth {
		b.Out = append(b.Out, requests.at(rand.IntN(len(requests.ends)))...)
	}
	b.Expect, b.Arrays = d.depth*w.replies, true
	w.left -= d.depth
	w.sent[b.Conn] = time.Now()
	return true
}

// Answered records the latency.
func (w *driveWorkload) Answered(b *loadgen.Batch) {
	sent := w.sent[b.Conn]
	latency := time.Since(sent)
	w.latencies = append(w.latencies, latency)
	w.took = sent.Sub(w.start) + latency
}

// Unsent is never called, because a drive is a closed loop.
func (*driveWorkload) Unsent(time.Duration) {}
