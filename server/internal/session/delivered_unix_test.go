//go:build unix

package session_test

import (
	"errors"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/server/internal/servertest"
)

// delivered waits until all that the client has sent lies with the server's system, where
// the server finds it when it reads.
func (c *client) delivered() {
	c.T.Helper()
	raw, err := c.Conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		c.T.Fatal(err)
	}
	for left, end := 1, time.Now().Add(servertest.SureToCome); left > 0; time.Sleep(time.Millisecond) {
		var failed error
		err := raw.Control(func(fd uintptr) { left, failed = unix.IoctlGetInt(int(fd), unix.TIOCOUTQ) })
		if err = errors.Join(err, failed); err != nil || time.Now().After(end) {
			c.T.Fatalf("%d bytes are not delivered: %v", left, err)
		}
	}
}
