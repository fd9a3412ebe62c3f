package mirror

import (
	"net"
	"time"
)

const (
	// stallFirst is how long a link may make no progress. It covers a leader election in the target cluster.
	stallFirst = 15 * time.Second
	// stallMost limits the timeout, which doubles each time it expires. Data that socket buffers and
	// proxies have accepted can take that long to arrive, and its progress is invisible to the sender.
	stallMost = 8 * time.Minute

	writeStep = 16 << 10 // bytes
)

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
