package replication

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func withCache(t *testing.T, nodes int, args ...string) *testcluster.Cluster {
	return testcluster.Run(t, testcluster.Options{Nodes: nodes, DefaultPartitions: true, Args: append([]string{
		"--evict-db", "1", "--appendonly", "yes", "--maxmemory-policy", "noeviction"}, args...)})
}

func inDatabase(t *testing.T, n *testcluster.Node, db string) *harness.Wire {
	w := harness.DialWire(t, n.Addr())
	harness.Expect(t, w, "SELECT "+db, "OK")
	return w
}

// restartAlone restarts a cluster of one node, which empties its cache.
func restartAlone(t *testing.T, c *testcluster.Cluster) {
	c.Node(0).Kill()
	if err := c.Node(0).Start(); err != nil {
		t.Fatal(err)
	}
	if err := c.AwaitReady(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
}

func TestMirrorSendsOnlyInvalidationsForACacheDatabase(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	source, target := withCache(t, 1, "--replicas", "1"), withCache(t, 1, "--replicas", "1")
	from, fromCache := inDatabase(t, source.Node(0), "0"), inDatabase(t, source.Node(0), "1")
	to, toCache := inDatabase(t, target.Node(0), "0"), inDatabase(t, target.Node(0), "1")
	harness.Expect(t, toCache, "MSET s:old 1 other 1", "OK")
	harness.Expect(t, from, "MSET s:kept 1 s:job 1", "OK", "MIRROR ADD west "+target.Node(0).Addr()+" PREFIX s:", "OK")
	to.AwaitReply(t, "EXISTS s:kept s:job", "(integer) 2")
	toCache.AwaitReply(t, "EXISTS s:old", "(integer) 0")

	for _, change := range []string{"SET s:page new", "DEL s:page", "FLUSHDB"} {
		harness.Expect(t, toCache, "SET s:page old", "OK")
		fromCache.Do(t, change)
		toCache.AwaitReply(t, "GET s:page", "(nil)")
	}

	err := source.Node(0).AwaitStatus("a split cache", testcluster.Timeout, func(s *cluster.Status) bool {
		from.Do(t, "NODE SPLIT CACHE") // a refused attempt is repeated
		return s.Cache.Led == 16
	})
	if err != nil {
		t.Fatal(err)
	}
	harness.Expect(t, toCache, "MSET s:1 old s:2 old s:3 old", "OK")
	harness.Expect(t, fromCache, "MSET s:1 new s:2 new s:3 new", "OK")
	toCache.AwaitReply(t, "EXISTS s:1 s:2 s:3", "(integer) 0")

	// The source may have lost an invalidation together with its cache.
	harness.Expect(t, toCache, "SET s:page old", "OK")
	restartAlone(t, source)
	toCache.AwaitReply(t, "EXISTS s:page", "(integer) 0")
	harness.Expect(t, toCache, "EXISTS other", "(integer) 1")
	harness.Expect(t, to, "EXISTS s:kept s:job", "(integer) 2")
}

func TestCacheDatabaseReceivesMirroredValues(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	source := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--replicas", "1", "--maxmemory-policy", "noeviction"}})
	target := withCache(t, 1, "--replicas", "1")
	from, to := inDatabase(t, source.Node(0), "1"), inDatabase(t, target.Node(0), "1")
	harness.Expect(t, from, "MSET s:a 1 s:b 2", "OK", "MIRROR ADD west "+target.Node(0).Addr()+" PREFIX s:", "OK")
	to.AwaitReply(t, "EXISTS s:a s:b", "(integer) 2")
	harness.Expect(t, from, "DEL s:a", "(integer) 1")
	to.AwaitReply(t, "EXISTS s:a", "(integer) 0")
	if list := from.Do(t, "MIRROR LIST"); !strings.Contains(list, "keeps database 1 as a cache") {
		t.Errorf("the mirror does not warn: %s", list)
	}

	// The source resends all keys if the target's incarnation changes.
	before := string(to.Call(t, "MIRROR", "HELLO").Elems[1].Str)
	restartAlone(t, target)
	to = inDatabase(t, target.Node(0), "1")
	harness.Expect(t, from, "SET s:c 3", "OK")
	to.AwaitReply(t, "GET s:c", `"3"`)
	if after := string(to.Call(t, "MIRROR", "HELLO").Elems[1].Str); after != before {
		t.Errorf("an emptied cache changed the incarnation from %s to %s", before, after)
	}
	harness.Expect(t, to, "EXISTS s:b", "(integer) 0")
}

func TestWaitCountsTheReplicasOfTheSelectedDatabase(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := withCache(t, 5, "--replicas", "5")
	if err := c.AwaitHealthy(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	jobs, cache := inDatabase(t, c.Node(0), "0"), inDatabase(t, c.Node(0), "1")
	jobs.AwaitReply(t, "WAIT 2 0", "(integer) 2")
	cache.AwaitReply(t, "WAIT 2 0", "(integer) 1")
	harness.Expect(t, jobs, "SET job 1", "OK", "WAITAOF 1 1 0", "1) (integer) 1\n2) (integer) 1")
	harness.Expect(t, cache, "SET page 1", "OK", "WAITAOF 1 1 0", "1) (integer) 0\n2) (integer) 0")

	harness.Expect(t, jobs, "CONFIG SET min-replicas-to-write 5", "OK", "SET job 2", "(error) NOREPLICAS...")
	harness.Expect(t, cache, "SET page 2", "OK", "FLUSHALL", "(error) NOREPLICAS...", "SWAPDB 0 2", "(error) NOREPLICAS...")
}
