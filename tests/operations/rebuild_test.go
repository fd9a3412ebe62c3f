package operations

import (
	"fmt"
	"slices"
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

	wantReply(t, n, "CONFIG SET maxmemory-policy allkeys-lru", "OK")
	noError(t, n.AwaitStatus("the rebuild", testcluster.Timeout, func(s *cluster.Status) bool { return s.Healthy == s.Count }))
}

// storePages writes cache entries of 50 kB.
func storePages(t *testing.T, n *testcluster.Node, from, to int) {
	t.Helper()
	c, page := n.Client(t), strings.Repeat("x", 50_000)
	for i := from; i < to; i++ {
		must(t, c, "SET", fmt.Sprint("cache:", i), page)
	}
}

// awaitProblem waits until the status names a problem, and a node has given up its replicas.
func awaitProblem(t *testing.T, asked, small *testcluster.Node, text string) {
	t.Helper()
	noError(t, asked.AwaitStatus(text, testcluster.Timeout, func(s *cluster.Status) bool {
		empty := slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.ID == small.ID && n.Replicas == 0 })
		return empty && s.Led == s.Count && strings.Contains(fmt.Sprint(s.Problems), text)
	}))
}

func TestSmallNodeDoesWithoutItsReplica(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(3, "--partitions", "auto", "--maxmemory", "192mb", "--evict", "cache:"))
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	n, small := c.Node(0), c.Node(2)
	tooSmall := "do not fit into the maxmemory of node " + small.ID
	storePages(t, n, 0, 1200)

	noError(t, small.Stop(testcluster.Timeout))
	noError(t, small.Start("--maxmemory", "48mb"))
	awaitProblem(t, n, small, tooSmall)
	storePages(t, n, 1200, 1300)
	wantReply(t, n, "DBSIZE", "1300")

	// The replica returns when it fits, and goes again when the cache outgrows it.
	wantReply(t, n, "FLUSHALL", "OK")
	noError(t, c.AwaitHealthy(testcluster.Timeout))

	// Until then, leaders evict to fit the small node. A single burst can end between two of its reports, with
	// so many keys evicted that the rest fits. The pages are therefore stored again, as an application would do.
	noError(t, n.AwaitStatus("the replica goes", testcluster.Timeout, func(s *cluster.Status) bool {
		storePages(t, n, 0, 1000)
		return strings.Contains(fmt.Sprint(s.Problems), tooSmall)
	}))
	awaitProblem(t, n, small, tooSmall)
	storePages(t, n, 0, 1300)
	wantReply(t, n, "DBSIZE", "1300")
}
