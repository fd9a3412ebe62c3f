package testcluster

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
)

// Run is Prepare followed by Cluster.Start.
func Run(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := Prepare(t, o)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c
}

// Prepare is New for a test. When the test ends, it closes the cluster, fails the test if a node
// crashed, and prints the end of each log if the test failed.
func Prepare(t testing.TB, o Options) *Cluster {
	t.Helper()
	if o.Binary == "" {
		o.Binary = peer.Binary(t)
	}
	c, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer c.Close()
		for _, n := range c.responsive() {
			peer.CheckReleased(t, n.Addr(), n.password())
		}
		c.Kill()
		for _, n := range c.Nodes() {
			if report := n.Crash(); report != "" {
				t.Errorf("%s crashed:\n%s", n.ID, report)
			} else if t.Failed() {
				t.Logf("the log of %s ends with:\n%s", n.ID, n.logTail())
			}
		}
	})
	return c
}

// Client is Dial for a test. The connection is closed when the test ends.
func (n *Node) Client(t testing.TB) *peer.Client {
	t.Helper()
	c, err := n.Dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}
