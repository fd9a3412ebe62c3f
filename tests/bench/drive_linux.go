package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// run sends total requests, each connection depth at a time.
func (d *drive) run() (res driven, err error) {
	d.prepare()
	per := cmp.Or(d.replies, len(d.request(0, 0)))
	wires := make([]wire, d.conns)
	poll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return res, os.NewSyscallError("epoll_create1", err)
	}
	defer unix.Close(poll) //nolint:errcheck // nothing is on its way
	for i := range wires {
		w := &wires[i]
		s := i % len(d.servers)
		fd, err := dial(d.servers[s])
		if err != nil {
			return res, err
		}
		defer unix.Close(fd) //nolint:errcheck // nothing is on its way
		w.fd, w.texts, w.per, w.Arrays = fd, &d.texts[s], per, true
		if err := unix.EpollCtl(poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)}); err != nil {
			return res, os.NewSyscallError("epoll_ctl", err)
		}
	}
	return d.pump(wires, poll)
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

func (d *drive) pump(wires []wire, poll int) (res driven, err error) {
	var then []byte
	if len(d.then) > 0 {
		then = appendCommand(nil, d.then)
	}
	start := time.Now()
	left, busy := d.total, 0
	send := func(w *wire) error {
		if left <= 0 {
			return nil
		}
		w.out = w.out[:0]
		for range d.depth {
			w.out = append(w.out, w.texts.at(rand.IntN(len(w.texts.ends)))...)
		}
		w.Expect, w.sent = d.depth*w.per, time.Now()
		left -= d.depth
		busy++
		return writeAll(w.fd, w.out)
	}
	for i := range wires {
		if err := send(&wires[i]); err != nil {
			return res, err
		}
	}
	buf := make([]byte, 256<<10)
	events := make([]unix.EpollEvent, len(wires))
	for busy > 0 {
		n, err := unix.EpollWait(poll, events, 20_000)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return res, fmt.Errorf("drive: %w", err)
		}
		if n == 0 {
			return res, errors.New("drive: no reply for 20 s")
		}
		for _, e := range events[:n] {
			w := &wires[e.Fd]
			n, err := unix.Read(w.fd, buf)
			if err != nil || n == 0 {
				return res, fmt.Errorf("drive: read: %w", cmp.Or(err, io.EOF))
			}
			if err := w.take(buf[:n]); err != nil {
				return res, err
			}
			if w.Expect > 0 {
				continue
			}
			if w.then = then != nil && !w.then; w.then {
				w.Expect = 1
				err = writeAll(w.fd, then)
			} else {
				busy--
				res.latencies = append(res.latencies, time.Since(w.sent))
				err = send(w)
			}
			if err != nil {
				return res, err
			}
		}
	}
	res.took = time.Since(start)
	slices.Sort(res.latencies)
	return res, nil
}

func writeAll(fd int, b []byte) error {
	for len(b) > 0 {
		n, err := unix.Write(fd, b)
		if err != nil && err != syscall.EAGAIN && err != syscall.EINTR {
			return err
		}
		b = b[max(n, 0):]
	}
	return nil
}
