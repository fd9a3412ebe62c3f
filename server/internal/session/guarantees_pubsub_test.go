package session_test

import (
	"fmt"
	"strings"
)

// remoteNamesUseMemory subscribes on each node in turn, and watches the clients' share of used_memory on the others.
// The total also changes with the nodes' other buffers.
func remoteNamesUseMemory(g *faultyCluster) {
	const size = 256 << 10
	name := strings.Repeat("n", size/32)
	conns := g.dialAll("PING")
	used := func(i int) (bytes int) {
		_, value, _ := strings.Cut(conns[i%3].do("GET $a; INFO memory"), "\nmem_account_clients:")
		if _, err := fmt.Sscan(value, &bytes); err != nil {
			g.t.Fatal(err)
		}
		return bytes
	}
	for i := range conns {
		subscriber, first, second := g.dial(i), used(i+1), used(i+2)
		for n := range 16 {
			subscriber.do(fmt.Sprintf("SUBSCRIBE %d%s; PSUBSCRIBE %[1]d%s*", n, name))
		}
		g.await("the names to be charged", func() bool { return min(used(i+1)-first, used(i+2)-second) > size*3/4 })
		subscriber.Conn.Close()
		g.await("the names to be released", func() bool { return max(used(i+1)-first, used(i+2)-second) < size/4 })
	}
}
