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
	fds := make([]int, d.conns)
	for i := range fds {
		fd, err := dial(d.servers[i%len(d.servers)])
		if err != nil {
			return driven{}, err
		}
		defer unix.Close(fd) //nolint:errcheck // nothing is in flight
		fds[i] = fd
	}
	w := &driveWorkload{drive: d, replies: cmp.Or(d.replies, len(d.request(0, 0))), left: d.total, sent: make([]time.Time, d.conns)}
	if len(d.then) > 0 {
		w.then = appendCommand(nil, d.then)
	}
	driver := loadgen.Driver{NewWorkload: func(int) loadgen.Workload { return w }, Threads: 1, FailOnError: true}
	if err := driver.RunSockets(fds); err != nil {
		return driven{}, fmt.Errorf("drive: %w", err)
	}
	slices.Sort(w.latencies)
	return w.driven, nil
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

// driveWorkload is the loadgen.Workload of a drive. The Tag of a batch is 1 while its follow-up command is in flight.
type driveWorkload struct {
	driven
	drive   *drive
	replies int         // to one request
	then    []byte      // the encoded follow-up command, or nil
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

// Answered sends the follow-up command if one is due, and otherwise records the latency.
func (w *driveWorkload) Answered(b *loadgen.Batch) {
	if w.then != nil && b.Tag == 0 {
		b.Out, b.Expect, b.Tag = append(b.Out[:0], w.then...), 1, 1
		return
	}
	sent := w.sent[b.Conn]
	latency := time.Since(sent)
	w.latencies = append(w.latencies, latency)
	w.took = sent.Sub(w.start) + latency
}

// Unsent is never called, because a drive is a closed loop.
func (*driveWorkload) Unsent(time.Duration) {}
