package network

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// inSocket returns the number of bytes that the kernel has received for c.
func (c *Conn) inSocket() int {
	n, _ := unix.IoctlGetInt(int(c.fd), unix.SIOCINQ) // 0 after an error
	return n
}

// arrived estimates how many bytes can be read without waiting for the client.
func (c *Conn) arrived() int64 {
	n := c.inSocket()
	if t := c.tls; t != nil && t.pooled.plain != nil {
		n += t.pooled.plain.Len() + len(t.in)
	}
	return int64(n)
}

// nextRecord returns the size of the TLS record at the front of the socket. It returns 0 if the socket is empty, or
// if the previous record is still being read.
func (c *Conn) nextRecord() int {
	if t := c.tls; t.records.Partial() > 0 || t.record.Load() > 0 || len(t.in) > 0 {
		return 0
	}
	var header [5]byte
	switch n, _, err := unix.Recvfrom(int(c.fd), header[:], unix.MSG_PEEK|unix.MSG_DONTWAIT); {
	case err != nil || n == 0:
		return 0
	case n < len(header):
		return maxRecord
	}
	return len(header) + int(binary.BigEndian.Uint16(header[3:]))
}

// recordNeedsTurn reports whether the next read would leave c with a record buffer during an overflow.
// TLS cannot decrypt only the start of a record.
func (c *Conn) recordNeedsTurn() bool {
	if c.tls == nil || !c.srv.overflows(0) {
		return false
	}
	size := c.nextRecord()
	return size >= smallRequest || size > c.inSocket()
}

// useGrant reads the input that has waited in the socket of c, because that input causes no further event.
func (l *loop) useGrant(c *Conn, kind inputKind) {
	if c.state&awaitsTurn != 0 {
		c.budget = commandsPerIteration
		l.input(c)
		l.charge(c)
	}
	l.srv.granters[kind].served(c)
}
