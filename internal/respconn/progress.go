package respconn

import (
	"net"
	"time"
)

// writeStep is the size of one write in bytes. Each completed write counts as progress.
const writeStep = 16 << 10

// progressConn is a connection whose reads and writes fail when neither has made progress for timeout.
type progressConn struct {
	net.Conn
	timeout time.Duration
}

func (c *progressConn) extend() {
	c.SetDeadline(time.Now().Add(c.timeout)) //nolint:errcheck // the read or write fails then
}

func (c *progressConn) Read(b []byte) (int, error) {
	c.extend()
	return c.Conn.Read(b)
}

func (c *progressConn) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		c.extend()
		var step int
		step, err = c.Conn.Write(b[n:min(n+writeStep, len(b))])
		n += step
	}
	c.extend()
	return n, err
}
