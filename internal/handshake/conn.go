package handshake

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"time"
)

// readSize holds a ClientHello with a post-quantum key share.
const readSize = 2 << 10

// maxPriorityTurns exceeds the records of a normal handshake. Without it, a peer that sends one byte per record
// could keep all new handshakes waiting.
const maxPriorityTurns = 16

// Conn is the socket below a tls.Conn. During Run, its reads and writes take and return turns.
type Conn struct {
	net.Conn
	// Queue is where the handshake waits for its first turn.
	Queue Queue
	// PerCycle is the number of handshakes that compute in a row before other work runs; 0 means 1.
	PerCycle int

	scheduler *scheduler // set during Run
	deadline  time.Time
	turn      time.Time     // when the current turn began; zero without a turn
	turns     int           // taken so far
	used      time.Duration // in those turns
	replied   bool
	unread    []byte
	records   Records
}

// IsTLS waits for the peer's first byte, and reports whether it starts a handshake. The byte remains unread.
func (c *Conn) IsTLS() (bool, error) {
	err := c.fill()
	return err == nil && c.unread[0] == recordHandshake, err
}

// Unread returns the bytes that c has received but not yet returned from Read.
func (c *Conn) Unread() []byte { return c.unread }

// NetConn returns the underlying socket.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Run performs the handshake of t, which must read from c. If timeout is not 0, it sets the socket's deadline, and
// leaves it set. Time spent waiting for a turn does not count.
func (c *Conn) Run(t *tls.Conn, timeout time.Duration) error { return c.run(process, t, timeout) }

func (c *Conn) run(s *scheduler, t *tls.Conn, timeout time.Duration) error {
	if timeout > 0 {
		c.deadline = time.Now()
		c.extendDeadline(timeout)
	}
	if rawConn(c.Conn) != nil { // a simulated network must not wait for real time
		c.scheduler = s
	}
	err := t.Handshake()
	c.endTurn()
	c.scheduler = nil
	s.count(err, c.used)
	return err //nolint:wrapcheck // callers inspect the errors of crypto/tls
}

func (c *Conn) extendDeadline(by time.Duration) {
	if !c.deadline.IsZero() {
		c.deadline = c.deadline.Add(by)
		_ = c.SetDeadline(c.deadline) // it fails only on a closed socket, which the next read reports
	}
}

func (c *Conn) fill() error {
	if len(c.unread) > 0 {
		return nil
	}
	buf := make([]byte, readSize)
	n, err := io.ReadAtLeast(c.Conn, buf, 1)
	c.unread = buf[:n]
	return err //nolint:wrapcheck // it is the socket's error
}

// Read implements net.Conn. During Run it stops at the end of each record, so crypto/tls buffers nothing beyond the
// handshake.
func (c *Conn) Read(p []byte) (int, error) {
	if c.scheduler == nil && len(c.unread) == 0 {
		return c.Conn.Read(p) //nolint:wrapcheck // it is the socket's error
	}
	c.endTurn()
	if err := c.fill(); err != nil {
		return 0, err
	}
	n := c.records.Copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) == 0 {
		c.unread = nil
	}
	if c.scheduler != nil && c.records.Partial() == 0 && !c.beginTurn() {
		return 0, io.EOF
	}
	return n, nil
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	if c.scheduler != nil {
		c.endTurn()
		c.replied = true
	}
	return c.Conn.Write(p) //nolint:wrapcheck // it is the socket's error
}

// beginTurn returns false if the peer has left before the server's first reply. A peer that closes later may have
// sent the rest of its handshake, and requests that must still run.
func (c *Conn) beginTurn() bool {
	asked, queue := time.Now(), c.Queue
	if c.turns++; c.replied && c.turns <= maxPriorityTurns {
		queue = started
	}
	if !c.scheduler.acquire(queue, func() bool { return queue != started && hungUp(rawConn(c.Conn)) }) {
		return false
	}
	c.turn = time.Now()
	c.extendDeadline(c.turn.Sub(asked))
	return true
}

func (c *Conn) endTurn() {
	if !c.turn.IsZero() {
		used := time.Since(c.turn)
		c.scheduler.release(used, c.PerCycle)
		c.turn, c.used = time.Time{}, c.used+used
	}
}

// rawConn returns the operating system's socket below c, or nil if there is none.
func rawConn(c net.Conn) syscall.RawConn {
	switch c := c.(type) {
	case interface{ NetConn() net.Conn }:
		return rawConn(c.NetConn())
	case syscall.Conn:
		if raw, err := c.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// IsHangUp reports whether a handshake failed only because either side closed the connection.
func IsHangUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
