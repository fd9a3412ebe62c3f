package limits

import (
	"fmt"
	"io"
	"time"

	"github.com/cachedserver/cached/tests/internal/harness"
)

// checkLargePop checks the peak RSS while one client pops a sixth of maxmemory. It may displace more than an eighth.
func (c *crowd) checkLargePop(add, pop string) {
	defer c.deleteMatching(keptPrefix + "*")
	c.kept = int64(c.maxMemory / 6 >> 20 << 20)
	for _, words := range collectionInput(add)(int(c.kept)) {
		words[1] = crowdKey
		harness.Must(c.t, c.client, words...)
	}
	if len(c.nodes) == 1 {
		c.attachReplica()
	}
	c.refill()
	c.resetPeakRSS()
	count, w := int(c.kept/elementBytes)-1, harness.DialWire(c.t, c.nodes[c.entry(source{})].Addr)
	if got := len(w.Call(c.t, pop, crowdKey, fmt.Sprint(count)).Elems); got != count {
		c.t.Errorf("%s returned %d elements, want %d", pop, got, count)
	}
	c.checkPeakRSS()
}

// attachReplica connects a Redis replica until the subtest ends, so that writes are also copied to its backlog.
func (c *crowd) attachReplica() {
	conn := c.connect(source{join: call("PSYNC", "?", "-1"), synced: true}, 0, 1, false)[0]
	if err := conn.SetReadDeadline(time.Time{}); err != nil {
		c.t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, conn) }() // until the connection is closed
}
