package network

import (
	"net/netip"
	"os"
	"strings"
	"testing"
)

// TestClientsThatWereCutGiveBackBeforeOthersTake has many clients ready in one iteration, each
// of which wants a good part of what all may hold.
func TestClientsThatWereCutGiveBackBeforeOthersTake(t *testing.T) {
	limits := DefaultLimits()
	limits.PartialTotal = 4 << 20
	w := start(t, Options{Loops: 1, Limits: limits})
	gate := make(chan struct{})
	clients := make([]*client, 60)
	for i := range clients {
		clients[i] = w.dial()
		clients[i].ping()
	}
	w.srv.loops[0].do(func() { <-gate })
	for _, c := range clients {
		c.push("*2\r\n$4\r\nECHO\r\n$500000\r\n%s", strings.Repeat("h", 400000))
	}
	close(gate)
	w.eventually("some are cut", func() bool { return w.srv.Stats().InputLimit > 0 })
	w.eventually("all that came was read", func() bool {
		cut := int(w.srv.Stats().InputLimit)
		return int(w.srv.Stats().BytesIn) >= (len(clients)-cut)*400000
	})
	if most := w.most.Load(); most > 5<<20 {
		t.Errorf("%d bytes were held", most)
	}
}

func TestAFailedBindLeavesOtherDescriptorsOpen(t *testing.T) {
	w := start(t, Options{})
	before, err := os.Readlink("/proc/self/fd/0")
	w.must(err)
	if _, err := w.srv.Listen(Endpoint{Bind: []string{"127.0.0.1"}, Port: int(netip.MustParseAddrPort(w.addr).Port())}); err == nil {
		t.Fatal("a port was bound twice")
	}
	if after, err := os.Readlink("/proc/self/fd/0"); after != before {
		t.Errorf("descriptor 0 was %s, and is now %q: %v", before, after, err)
	}
}
