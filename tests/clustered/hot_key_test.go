package clustered

import (
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestFollowerServesAHotKeyBetweenItsWrites(t *testing.T) {
	t.Parallel()
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3)
		key := keyLedBy(c, 0, "hot")
		leader, follower := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[1].Addr())
		c.Await("a read lease", func() bool {
			follower.Do(t, "GET "+key)
			return clusterMetric(c, 1, "lease_reads_total") > 0
		})
		const writes, readsPerWrite = 30, 30
		before := clusterMetric(c, 1, "lease_reads_total")
		for i := range writes {
			harness.Expect(t, leader, fmt.Sprint("SET ", key, " ", i), "OK")
			for range readsPerWrite {
				harness.Expect(t, follower, "GET "+key, fmt.Sprintf(`"%d"`, i))
				time.Sleep(time.Millisecond)
			}
		}
		if served := clusterMetric(c, 1, "lease_reads_total") - before; served < writes*readsPerWrite*2/3 {
			t.Errorf("the follower served %d of %d reads", served, writes*readsPerWrite)
		}
	})
}
