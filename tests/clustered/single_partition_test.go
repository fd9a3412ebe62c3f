package clustered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestOnePartition is what a cluster of one partition does through the plain port of a
// node that leads nothing: the same as a single node.
func TestOnePartition(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t, "--partitions", "1")
	for _, part := range []struct {
		name string
		run  func(*testing.T, *testcluster.InProcess)
	}{
		{"CombinesAllKeys", combinesAllKeys},
		{"TellsOfAllDatabases", tellsOfAllDatabases},
		{"HeedsANewBoundAtOnce", heedsANewBoundAtOnce},
		{"EndsScriptsOfAnyNode", endsScriptsOfAnyNode},
		{"PausesTheClientsOfAllNodes", pausesTheClientsOfAllNodes},
		{"CountsErrorsOfScripts", countsErrorsOfScripts},
		{"SharesCommits", sharesCommits},
		{"SurvivesItsLeader", survivesItsLeader}, // last: one of the nodes ends
	} {
		t.Run(part.name, func(t *testing.T) {
			c.T = t
			harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "FLUSHALL", "OK")
			part.run(t, c)
		})
		c.T = t
	}
}

func combinesAllKeys(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[harness.LeastLeading(c)].Addr())
	for _, x := range [][2]string{
		{"CONFIG SET min-replicas-to-write 1", "OK"}, {"SET a 1", "OK"}, {"CONFIG SET min-replicas-to-write 0", "OK"},
		{"MSET a 1 b 2 c 3", "OK"}, {"RENAME a d", "OK"}, {"MSETNX e 1 b 2", "(integer) 0"},
		{"SADD s 1 2", "(integer) 2"}, {"SADD t 2 3", "(integer) 2"}, {"SINTERSTORE u s t", "(integer) 1"},
		{"MULTI", "OK"}, {"INCR b", "QUEUED"}, {"INCR c", "QUEUED"}, {"EXEC", "1) (integer) 3\n2) (integer) 4"},
		{"EVAL return(redis.call('incr','b')+redis.call('incr','c')) 0", "(integer) 9"},
		{"SWAPDB 0 1", "OK"}, {"GET b", "(nil)"}, {"SELECT 1", "OK"}, {"GET b", "\"4\""}, {"MOVE b 0", "(integer) 1"},
		{"SELECT 0", "OK"}, {"GET b", "\"4\""},
		{"MULTI", "OK"}, {"SWAPDB 0 1", "QUEUED"}, {"DBSIZE", "QUEUED"}, {"SELECT 1", "QUEUED"}, {"GET b", "QUEUED"},
		{"EXEC", "1) OK\n2) (integer) 5\n3) OK\n4) \"4\""}, {"GET b", "\"4\""},
		{"FLUSHDB", "OK"}, {"DBSIZE", "(integer) 0"}, {"SELECT 0", "OK"}, {"DBSIZE", "(integer) 5"},
	} {
		if got := w.Do(t, x[0]); got != x[1] {
			t.Errorf("%s: %q, want %q", x[0], got, x[1])
		}
	}
}

// heedsANewBoundAtOnce: the leader judges a write by what the nodes say of their memory.
func heedsANewBoundAtOnce(t *testing.T, c *testcluster.InProcess) {
	w, other := harness.DialWire(t, c.Nodes[harness.LeastLeading(c)].Addr()), harness.DialWire(t, c.Nodes[harness.LeastLeading(c)].Addr())
	bound, policy := strings.Fields(w.Do(t, "CONFIG GET maxmemory")), strings.Fields(w.Do(t, "CONFIG GET maxmemory-policy"))
	harness.Expect(t, w, "CONFIG SET maxmemory-policy noeviction", "OK")
	for range 5 {
		harness.Expect(t, w, "CONFIG SET maxmemory 1", "OK")
		harness.Expect(t, other, "SET x 1", "(error) OOM...",
			"MULTI", "OK", "SET x 1", "(error) OOM...", "GET x", "QUEUED", "EXEC", "(error) EXECABORT...")
		harness.Expect(t, w, "CONFIG SET maxmemory 0", "OK")
		harness.Expect(t, other, "SET x 1", "OK")
	}
	unquoted := func(list []string) string { return strings.Trim(list[len(list)-1], "\"") }
	harness.Expect(t, w, "CONFIG SET maxmemory "+unquoted(bound)+" maxmemory-policy "+unquoted(policy), "OK")
}

// endsScriptsOfAnyNode: a script runs where its keys are led. Meanwhile others are told so, and
// any node can end it.
func endsScriptsOfAnyNode(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[0].Addr())
	harness.Expect(t, w, "CONFIG SET busy-reply-threshold 100", "OK")
	for i := range c.Nodes {
		runs, other, third := harness.DialWire(t, c.Nodes[i].Addr()), harness.DialWire(t, c.Nodes[(i+1)%3].Addr()), harness.DialWire(t, c.Nodes[(i+2)%3].Addr())
		runs.Send("EVAL", "while true do redis.call('get', 'x') end", "0")
		c.Await("others are answered BUSY", func() bool { return strings.HasPrefix(other.Do(t, "GET x"), "(error) BUSY") })
		harness.Expect(t, other, "MULTI", "OK", "SET x 1", "QUEUED", "EXEC", "(error) EXECABORT Transaction discarded because of: BUSY...")
		harness.Expect(t, third, "SCRIPT KILL", "OK")
		if got := runs.Reply(t); !strings.Contains(got, "Script killed by user") {
			t.Errorf("the script replies %s", got)
		}
		harness.Expect(t, other, "GET x", "(nil)")
		harness.Expect(t, third, "SCRIPT KILL", "(error) NOTBUSY...")
	}
	harness.Expect(t, w, "CONFIG SET busy-reply-threshold 5000", "OK")
}

// countsErrorsOfScripts: the node that a client is connected to counts the errors that it gets,
// wherever its script ran.
func countsErrorsOfScripts(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[harness.LeastLeading(c)].Addr())
	harness.Expect(t, w, "SET x text", "OK", "CONFIG RESETSTAT", "OK", "EVAL return(redis.call('lpush','x',1)) 1 x", "(error) WRONGTYPE...")
	info := w.Do(t, "INFO commandstats errorstats")
	for _, want := range []string{"errorstat_WRONGTYPE:count=1", "rejected_calls=0,failed_calls=1"} {
		if !strings.Contains(info, want) {
			t.Errorf("INFO does not say %s: %s", want, info)
		}
	}
}

func pausesTheClientsOfAllNodes(t *testing.T, c *testcluster.InProcess) {
	for i := range c.Nodes {
		asks, other := harness.DialWire(t, c.Nodes[i].Addr()), harness.DialWire(t, c.Nodes[(i+1)%3].Addr())
		harness.Expect(t, other, "SET x before", "OK")
		harness.Expect(t, asks, "CLIENT PAUSE 100000 WRITE", "OK")
		other.Send("SET", "x", "after")
		third := harness.DialWire(t, c.Nodes[(i+2)%3].Addr())
		for range 5 {
			harness.Expect(t, third, "GET x", "\"before\"")
		}
		harness.Expect(t, third, "CLIENT UNPAUSE", "OK")
		if got := other.Reply(t); got != "OK" {
			t.Errorf("a write that was held up: %s", got)
		}
		harness.Expect(t, third, "GET x", "\"after\"")
	}
}

// tellsOfAllDatabases: keyspace notifications and invalidations, on every node.
func tellsOfAllDatabases(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[harness.LeastLeading(c)].Addr())
	harness.Expect(t, w, "CONFIG SET notify-keyspace-events KEA", "OK")
	var ears []*harness.Wire
	var near []*caching
	for i, n := range c.Nodes {
		ear := harness.DialWire(t, n.Addr())
		ear.Do(t, "PSUBSCRIBE __keyspace@*__:told")
		ears = append(ears, ear)
		cache := dialCaching(c, i)
		harness.Expect(t, cache.Wire, "SELECT 3", "OK")
		near = append(near, cache)
	}
	for _, db := range []int{0, 3, 15} {
		harness.Expect(t, w, fmt.Sprint("SELECT ", db), "OK")
		harness.Expect(t, w, "SET told 1", "OK")
		for i, ear := range ears {
			want := fmt.Sprintf("1) \"pmessage\"\n2) \"__keyspace@*__:told\"\n3) \"__keyspace@%d__:told\"\n4) \"set\"", db)
			if got := ear.Reply(t); got != want {
				t.Errorf("node %d heard %q, want %q", i, got, want)
			}
		}
	}
	harness.Expect(t, w, "SELECT 3", "OK")
	for round := range 5 {
		for i, cache := range near {
			value := fmt.Sprintf("\"%d-%d\"", round, i)
			harness.Expect(t, w, "SET told "+value[1:len(value)-1], "OK")
			c.Await("a near cache is told of a change in its database", func() bool {
				cache.settle()
				return cache.get("told") == value
			})
		}
	}
	w.Send("CONFIG", "SET", "notify-keyspace-events", "")
	w.Reply(t)
}

// TestAReplicaIsFilledWithAllDatabases has a node join a cluster that holds keys of all types.
func TestAReplicaIsFilledWithAllDatabases(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	testcluster.RunVirtual(t, aReplicaIsFilledWithAllDatabases)
}

func aReplicaIsFilledWithAllDatabases(t *testing.T, c *testcluster.InProcess) {
	c.Add("--cluster-enabled", "yes", "--partitions", "1")
	c.Await("the first node leads", func() bool { return c.Healthy(1) })
	first := harness.DialWire(t, c.Nodes[0].Addr())
	for _, db := range []int{0, 3, 15} {
		harness.Expect(t, first, fmt.Sprint("SELECT ", db), "OK", fmt.Sprint("SET text ", db), "OK", "SET brief x EX 1000", "OK",
			"RPUSH list a b", "(integer) 2", "HSET hash f v", "(integer) 1", "SADD set a", "(integer) 1",
			"ZADD sorted 1 a", "(integer) 1", "XADD stream 1-1 f v", "\"1-1\"")
	}
	harness.Expect(t, first, "SWAPDB 3 4", "OK")
	c.Add("--join", c.BusAddr(0), "--partitions", "1")
	c.Await("the second node has a replica", func() bool { return c.Healthy(2) })
	want := first.Do(t, "DEBUG DIGEST")
	if got := harness.DialWire(t, c.Nodes[1].Addr()).Do(t, "DEBUG DIGEST"); got != want || strings.Trim(got, "0") == "" {
		t.Errorf("the second node sums up to %s, the first to %s", got, want)
	}
}
