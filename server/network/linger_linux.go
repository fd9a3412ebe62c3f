package network

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The kernel resets a connection that is closed with unread input, or that receives input after it was closed.
// A reset discards the replies that are still in the send buffer.

// lingerPoll is the interval at which a lingering socket is checked. No event reports an empty send buffer.
const lingerPoll = 5 * time.Millisecond

// closeSocket closes c's socket. In an orderly close, the client still receives all replies that were written.
func (l *loop) closeSocket(c *Conn) {
	fd := c.fd
	orderly := !c.gone.Load() && (c.mustLinger() || c.state&hungUp != 0)
	sending := orderly && (len(c.in) > 0 || hasInput(fd))
	atRisk := sending || orderly && c.mustLinger() && hasOutput(fd)
	c.tls.notifyClose(fd)
	if !atRisk {
		unix.Close(int(fd))
		return
	}
	_ = l.watch(unix.EPOLL_CTL_DEL, int(fd), 0, c.slot) // it may not be registered yet
	l.srv.running.Go(func() { l.srv.linger(fd, sending) })
}

// linger ends the output of a socket and discards its input. It closes the socket when the client has closed its
// side, or has acknowledged all output and stopped sending.
func (s *Server) linger(fd int32, sending bool) {
	defer unix.Close(int(fd))
	if unix.Shutdown(int(fd), unix.SHUT_WR) != nil {
		return
	}
	var lastInput time.Time
	if sending {
		lastInput = time.Now()
	}
	buf := make([]byte, 4<<10)
	for began := time.Now(); time.Since(began) < lingerTimeout && !s.closeExpired.Load(); {
		switch n, errno := receive(fd, buf); {
		case n > 0:
			lastInput = time.Now()
		case errno != syscall.EAGAIN, !hasOutput(fd) && time.Since(lastInput) >= lingerQuiet:
			return
		default:
			time.Sleep(lingerPoll)
		}
	}
}

// hasOutput reports whether the socket holds bytes that the peer has not acknowledged.
func hasOutput(fd int32) bool {
	n, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
	return err == nil && n > 0
}
