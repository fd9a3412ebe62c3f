package network

import (
	"errors"
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/internal/handshake"
)

// moveToLoop passes a socket from the runtime's poller to a loop. It returns false, and leaves the socket usable, if
// there is no loop or free descriptor. The caller holds mu.
func (s *Server) moveToLoop(c *Conn, h *handshake.Conn) bool {
	if len(s.loops) == 0 {
		return false
	}
	fd := duplicate(h.Conn)
	if fd < 0 {
		return false
	}
	s.moved++
	l := s.loops[s.moved%len(s.loops)]
	c.thread, c.fd = l, int32(fd)
	_ = h.Close()
	if c.tls != nil {
		c.tls.Conn, c.tls.pooled = nil, recordBufferOf(c.tls.session)
		c.tls.trim()
	}
	l.post(message{conn: c, kind: adopt, bytes: h.Unread()})
	return true
}

// duplicate returns a second descriptor for a socket, or -1.
func duplicate(sock net.Conn) int {
	fd := -1
	if raw, err := sock.(syscall.Conn).SyscallConn(); err == nil {
		_ = raw.Control(func(old uintptr) { fd, _ = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) })
	}
	return fd
}

// serveEarlyInput serves the bytes that were read from a socket before it moved to the loop.
func (l *loop) serveEarlyInput(c *Conn, b []byte) {
	if c.tls != nil {
		c.tls.in = b
		c.state |= readable
	} else {
		l.traffic.received(len(b))
		c.setInput(b)
	}
	l.yield(c)
}

// checkCloseNotify reads a little ahead of a parked connection, to find out whether its client has left. A client may
// send close_notify and keep the socket open until it gets ours, so epoll reports no hang-up.
func (l *loop) checkCloseNotify(c *Conn) {
	const lookahead = 1 << 10
	if c.state&readable != 0 && !c.hasBacklog() && len(c.in) < lookahead && !c.recordNeedsTurn() {
		n, more, errno := l.readSocket(c, l.scratch[:lookahead])
		if n > 0 && !l.srv.discardsInput.Load() {
			l.traffic.received(n)
			c.active.Store(l.nowMs)
			c.in = append(c.in, l.scratch[:n]...)
			c.publishInput()
			c.wait(requestInput).wake()
		}
		if !more && (errno == syscall.EAGAIN || 0 < n && n < lookahead) {
			c.state &^= readable
		}
	}
	if c.tls.readErr != nil {
		c.state |= hungUp
	}
}

// readSocket reads plaintext with at most one system call. If more is true, the caller must read again without
// waiting for an event, even after a short read or EAGAIN.
func (l *loop) readSocket(c *Conn, buf []byte) (n int, more bool, errno syscall.Errno) {
	t := c.tls
	if t == nil {
		n, errno = receive(c.fd, buf)
		return n, false, errno
	}
	if n = t.decrypt(buf); n > 0 {
		return n, true, 0
	}
	if t.readErr != nil {
		if errors.Is(t.readErr, io.EOF) {
			return 0, false, 0
		}
		return 0, false, syscall.EPROTO
	}
	// The connection would have to keep the ciphertext of whatever does not fit into buf.
	const minRead = 1 << 10
	raw := l.ciphertext[:min(max(len(buf)-t.records.Partial(), minRead), len(l.ciphertext))]
	if l.srv.overflows(0) {
		if size := c.nextRecord(); size > 0 { // the start of a further record would need a buffer
			raw = l.ciphertext[:size]
		}
	}
	received, errno := receive(c.fd, raw)
	if received == 0 {
		return 0, false, errno
	}
	t.in = raw[:received]
	if n = t.decrypt(buf); n == 0 {
		return 0, true, syscall.EAGAIN
	}
	return n, received == len(raw) || t.readErr != nil, 0
}

// decrypt fills buf from t.in, and keeps a copy of the remaining ciphertext.
func (t *tlsSocket) decrypt(buf []byte) (n int) {
	for n < len(buf) && t.readErr == nil && (t.buffered || len(t.in) > 0) {
		t.pooled.lend()
		read, err := t.session.Read(buf[n:])
		n += read
		t.buffered = n == len(buf)
		if err != nil && !errors.Is(err, errNoInput) {
			t.readErr = err
		}
	}
	t.trim()
	return n
}

// trim returns the shared buffers, and counts the memory that the connection keeps.
func (t *tlsSocket) trim() {
	if kept, ok := t.pooled.reclaim(); ok {
		t.buffer = kept
	}
	t.count(tlsState + t.buffer)
	if t.pooled.raw != nil { // otherwise the buffer is permanent
		t.countRecord(int64(t.buffer))
	}
	t.in = append([]byte(nil), t.in...)
	t.charge()
}

// writeSocket sends as much of the plaintext b as the socket takes.
func (l *loop) writeSocket(c *Conn, b []byte) (n int, errno syscall.Errno) {
	if c.tls == nil {
		return transmit(c.fd, b)
	}
	return l.writeTLS(c, [][]byte{b})
}

// writeTLS encrypts and sends chunks, which it modifies, and returns the number of bytes to drop from their front.
//
// Encryption cannot be undone, so the connection keeps the ciphertext that the socket refuses. The last byte of its
// plaintext counts as unsent until then. The loop therefore waits for the socket and delays a close, as without TLS.
func (l *loop) writeTLS(c *Conn, chunks [][]byte) (n int, errno syscall.Errno) {
	t := c.tls
	defer t.charge()
	if errno = t.send(c.fd); errno != 0 {
		return 0, errno
	}
	if t.withheld {
		t.withheld = false
		return 1, 0
	}
	size := tlsWriteSize
	if l.srv.overBudget(4 * l.srv.ciphertext.Load()) {
		size = tlsWriteSizePressed
	}
	for len(chunks) > 0 && n < writePerIteration && errno == 0 {
		t.out = l.ciphertext[:0]
		for len(chunks) > 0 && len(t.out) < size {
			written, err := t.session.Write(chunks[0][:min(len(chunks[0]), size)])
			if err != nil {
				t.out = nil
				return 0, syscall.EPROTO
			}
			if n, chunks[0] = n+written, chunks[0][written:]; len(chunks[0]) == 0 {
				chunks = chunks[1:]
			}
		}
		errno = t.send(c.fd)
	}
	if errno != 0 {
		t.refused = bufpool.Clone(t.out)
		t.out, t.withheld = t.refused, true
		n--
	}
	return n, errno
}

// send writes t.out to the socket. It returns EAGAIN if some of it remains.
func (t *tlsSocket) send(fd int32) syscall.Errno {
	for len(t.out) > 0 {
		n, errno := transmit(fd, t.out)
		if errno != 0 {
			return errno
		}
		t.out = t.out[n:]
	}
	t.dropOutput()
	return 0
}

// notifyClose sends close_notify and any pending alert, if the socket has room. Without it, OpenSSL reports a
// truncated stream instead of a closed connection.
func (t *tlsSocket) notifyClose(fd int32) {
	if t != nil && t.session.CloseWrite() == nil {
		_ = t.send(fd)
	}
}
