package peer

import (
	"bufio"
	"net"
	"testing"
	"time"
)

// CheckReleased fails the test if a server keeps memory reserved for requests. It ignores a server that
// does not report its reservations, such as Redis, or one that is stopped or needs another password.
func CheckReleased(t testing.TB, addr, password string) {
	t.Helper()
	const replyTimeout, leaseLifetime = 250 * time.Millisecond, 10 * time.Second
	conn, err := net.DialTimeout("tcp", addr, replyTimeout)
	if err != nil {
		return
	}
	c := &Client{conn: conn, r: bufio.NewReader(conn)}
	defer c.Close()
	silent := time.AfterFunc(replyTimeout, func() { c.Close() })
	defer silent.Stop()
	if password != "" {
		_, _ = c.Do("AUTH", password) // INFO fails too
	}
	for deadline := time.Now().Add(leaseLifetime); ; time.Sleep(10 * time.Millisecond) {
		info, _ := c.Info("memory")
		count, bytes := info["cached_reservations"], info["mem_account_requests"]
		if count == "" || count == "0" && bytes == "0" {
			return
		}
		if silent.Reset(leaseLifetime); time.Now().After(deadline) {
			t.Errorf("%s still has %s reservations of %s bytes", addr, count, bytes)
			return
		}
	}
}
