package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"net/netip"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// relay does the least that a replicated write needs, to show what this machine allows. It has no
// log, parses nothing and stores nothing. A leader sends what clients send to its followers, and
// answers +OK when one has acknowledged it. A follower acknowledges with the count of bytes so far.
//
// It is for the requests of a drive: each has one '*', and arrives in one read.
type relay struct {
	poll, listener int
	followers      []int // none: it is a follower

	received map[int]uint64 // of a follower: bytes by connection
	acks     map[int][]byte // of a leader: what a follower has sent of an incomplete count
	batch    []byte         // to be sent after this turn
	sent     uint64         // bytes, with batch
	waiting  []unanswered
}

// unanswered are requests that wait for a follower.
type unanswered struct {
	fd, requests int
	end          uint64 // bytes sent with them
}

// runRelay is the command "bench relay". It runs until it is killed.
func runRelay(args []string) error {
	flags := flag.NewFlagSet("relay", flag.ContinueOnError)
	port, host := flags.String("port", "", "`port` to listen on"), flags.String("bind", "", "`address` to listen on")
	followers := flags.String("followers", "", "their `addresses`, with spaces; none: this is a follower")
	flags.String("protected-mode", "", "no effect")
	if err := flags.Parse(args); err != nil {
		return err
	}
	at, err := netip.ParseAddrPort(*host + ":" + *port)
	if err != nil {
		return err
	}
	r := &relay{received: map[int]uint64{}, acks: map[int][]byte{}}
	if err := r.open(at, strings.Fields(*followers)); err != nil {
		return err
	}
	return r.serve()
}

func (r *relay) open(at netip.AddrPort, followers []string) (err error) {
	if r.poll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	for _, addr := range followers {
		fd, err := dial(addr)
		if err != nil {
			return err
		}
		if err := r.watch(fd); err != nil {
			return err
		}
		r.followers = append(r.followers, fd)
	}
	if r.listener, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0); err != nil {
		return os.NewSyscallError("socket", err)
	}
	return errors.Join(
		unix.SetsockoptInt(r.listener, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
		unix.SetsockoptInt(r.listener, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), // connections inherit it
		unix.Bind(r.listener, &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}),
		unix.Listen(r.listener, unix.SOMAXCONN),
		r.watch(r.listener),
	)
}

func (r *relay) watch(fd int) error {
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(r.poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}))
}

func (r *relay) serve() error {
	events, buf := make([]unix.EpollEvent, 128), make([]byte, 1<<20)
	for {
		n, err := unix.EpollWait(r.poll, events, -1)
		if err != nil && err != unix.EINTR {
			return os.NewSyscallError("epoll_wait", err)
		}
		for _, e := range events[:max(n, 0)] {
			if err := r.handle(int(e.Fd), buf); err != nil {
				return err
			}
		}
		for _, fd := range r.followers {
			if err := writeAll(fd, r.batch); err != nil {
				return err
			}
		}
		r.batch = r.batch[:0]
	}
}

// handle takes what has come on a socket.
func (r *relay) handle(fd int, buf []byte) error {
	if fd == r.listener {
		conn, _, err := unix.Accept(fd)
		if err != nil {
			return os.NewSyscallError("accept", err)
		}
		return r.watch(conn)
	}
	n, _ := unix.Read(fd, buf) // an error ends the connection
	switch {
	case n <= 0:
		delete(r.received, fd)
		return unix.Close(fd)
	case len(r.followers) == 0:
		r.received[fd] += uint64(n)
		return writeAll(fd, binary.LittleEndian.AppendUint64(buf[:0], r.received[fd]))
	case slices.Contains(r.followers, fd):
		return r.acknowledged(fd, buf[:n])
	}
	r.batch, r.sent = append(r.batch, buf[:n]...), r.sent+uint64(n)
	r.waiting = append(r.waiting, unanswered{fd, bytes.Count(buf[:n], []byte("*")), r.sent})
	return nil
}

// acknowledged answers the requests that a follower has by its last count.
func (r *relay) acknowledged(follower int, counts []byte) error {
	counts = append(r.acks[follower], counts...)
	whole := len(counts) / 8 * 8
	for ; whole > 0 && len(r.waiting) > 0; r.waiting = r.waiting[1:] {
		w := r.waiting[0]
		if w.end > binary.LittleEndian.Uint64(counts[whole-8:]) {
			break
		}
		if err := writeAll(w.fd, bytes.Repeat([]byte("+OK\r\n"), w.requests)); err != nil {
			return err
		}
	}
	r.acks[follower] = append(counts[:0], counts[whole:]...)
	return nil
}

func writeAll(fd int, b []byte) error {
	for len(b) > 0 {
		n, err := unix.Write(fd, b)
		if err != nil && err != unix.EAGAIN && err != unix.EINTR {
			return err
		}
		b = b[max(n, 0):]
	}
	return nil
}
