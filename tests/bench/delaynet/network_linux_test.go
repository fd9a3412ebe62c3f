package delaynet

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

// echoOn has server i of a network send back whatever it gets, and returns its address.
func echoOn(t *testing.T, n *Network, i int) string {
	t.Helper()
	var l net.Listener
	if err := n.servers[i].enter(func() (err error) {
		l, err = net.Listen("tcp", n.host(i)+":0")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.Copy(c, c) // the other end sees what is missing
			c.Close()
		}
	}()
	return l.Addr().String()
}

// echoed sends so many bytes, and returns how long it took until they were back.
func echoed(t *testing.T, c net.Conn, size int) time.Duration {
	t.Helper()
	sent, got := make([]byte, size), make([]byte, size)
	rand.Read(sent)
	began := time.Now()
	if err := c.SetDeadline(began.Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = c.Write(sent) }() // the read sees what is missing
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("%d bytes have not come back as they were: %v", size, err)
	}
	return time.Since(began)
}

func TestPacketsBetweenServersAreDelayed(t *testing.T) {
	suite.Root(t)
	const delay = 10 * time.Millisecond
	n, err := New(3, delay)
	if err != nil {
		t.Fatal(err)
	}
	for from := range n.servers {
		addr := echoOn(t, n, (from+1)%len(n.servers))
		var c net.Conn
		if err := n.servers[from].enter(func() (err error) {
			c, err = net.DialTimeout("tcp", addr, time.Minute)
			return err
		}); err != nil {
			t.Fatal(err)
		}
		for _, size := range []int{1, 1 << 20} {
			if took := echoed(t, c, size); took < 2*delay {
				t.Errorf("from server %d: %d bytes were back after %v", from, size, took)
			}
		}
		c.Close()
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

func TestAClientReachesServersWithoutTheSwitch(t *testing.T) {
	suite.Root(t)
	n, err := New(3, time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close() //nolint:errcheck // its switch is gone
	if err := n.sw.close(); err != nil {
		t.Fatal(err)
	}
	n.sw = nil
	for i := range n.servers {
		c, err := net.DialTimeout("tcp", echoOn(t, n, i), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		echoed(t, c, 1<<20)
		c.Close()
	}
}
