package applications

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// forwarder is the one address that an application knows. It forwards each connection to
// the first of the nodes that replies to PING.
type forwarder struct {
	addr  string
	nodes []*testcluster.Node
	cut   atomic.Int32 // connections that a node ended

	sticky atomic.Bool  // it keeps to a node until that one fails
	first  atomic.Int32 // the index at which the search starts
}

func forward(t *testing.T, nodes []*testcluster.Node) *forwarder {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	f := &forwarder{addr: l.Addr().String(), nodes: nodes}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go f.serve(c)
		}
	}()
	return f
}

// port is the address without its host.
func (f *forwarder) port() string { _, p, _ := net.SplitHostPort(f.addr); return p }

func (f *forwarder) url() string { return "redis://" + f.addr }

func (f *forwarder) serve(client net.Conn) {
	defer client.Close()
	node := f.dial()
	if node == nil {
		return
	}
	defer node.Close()
	go func() {
		io.Copy(node, client) //nolint:errcheck // either side may end the connection
		node.Close()
	}()
	if _, err := io.Copy(client, node); err == nil { // else this side has closed it
		f.cut.Add(1)
	}
}

// dial connects to a node that replies, or gives up after some seconds.
func (f *forwarder) dial() net.Conn {
	for end := time.Now().Add(5 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		first := int(f.first.Load())
		for step := range f.nodes {
			i := (first + step) % len(f.nodes)
			n := f.nodes[i]
			if !answers(n.Addr()) {
				continue
			}
			if c, err := net.Dial("tcp", n.Addr()); err == nil {
				if f.sticky.Load() {
					f.first.Store(int32(i))
				}
				return c
			}
		}
	}
	return nil
}

func answers(addr string) bool {
	c, err := peer.Dial(addr)
	if err != nil {
		return false
	}
	defer c.Close()
	reply, err := c.Do("PING")
	return err == nil && reply == "PONG"
}
