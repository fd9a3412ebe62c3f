package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestRebuildWaitsForRoom fills a cluster with keys that its policy cannot evict.
func TestRebuildWaitsForRoom(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(3, "--replicas", "2", "--maxmemory", "48mb", "--maxmemory-policy", "volatile-lru", "--dead-after", "5s"))
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	n, value := c.Node(0), strings.Repeat("x", 50_000)
	for i := 0; ; i++ {
		reply, err := n.Do("SET", fmt.Sprint("key", i), value)
		if strings.Contains(fmt.Sprint(reply, err), "OOM") {
			break
		}
		if i > 2000 {
			t.Fatalf("the cluster does not become full: %v, %v", reply, err)
		}
	}

	c.Node(2).Kill()
	noError(t, c.Node(2).Start()) // a full node gets its replicas back
	noError(t, c.AwaitHealthy(testcluster.Timeout))

	c.Node(2).Kill()
	noError(t, n.AwaitStatus("a rebuild that does not fit", testcluster.Timeout, func(s *cluster.Status) bool {
		return s.Led == s.Count && strings.Contains(fmt.Sprint(s.Problems), "cannot get a new replica")
	}))
	if _, metrics := n.Get("/metrics"); !strings.Contains(metrics, "\ncached_cluster_partitions_no_room ") || strings.Contains(metrics, "\ncached_cluster_partitions_no_room 0") {
		t.Error("the metrics do not count the partitions without room")
	}

	wantReply(t, n, "CONFIG SET maxmemory-policy allkeys-lru rebuild-evicts yes", "OK")
	noError(t, n.AwaitStatus("the rebuild", testcluster.Timeout, func(s *cluster.Status) bool { return s.Healthy == s.Count }))
}
