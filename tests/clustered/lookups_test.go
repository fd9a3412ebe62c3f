package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// infoSum adds up an INFO field over all nodes.
func infoSum(c *testcluster.InProcess, section, field string) (sum int) {
	for _, n := range c.Nodes {
		for _, f := range n.Info(section)[0].Fields {
			var v int
			if _, err := fmt.Sscan(f.Value, &v); err == nil && f.Name == field {
				sum += v
			}
		}
	}
	return sum
}

func eachLookupIsCountedOnce(t *testing.T, c *testcluster.InProcess) {
	a, b := keyLedBy(c, 0, "a"), keyLedBy(c, 1, "b")
	keys := strings.NewReplacer("{a}", a, "{b}", b)
	var clients []*harness.Wire
	for _, n := range c.Nodes {
		clients = append(clients, harness.DialWire(t, n.Addr()))
	}
	harness.Expect(t, clients[0], "MSET "+a+" 1 "+b+" 1", "OK", "SADD "+a+"set x", "...", "SADD "+b+"set x", "...")
	counted := func() [2]int {
		return [2]int{infoSum(c, "stats", "keyspace_hits"), infoSum(c, "stats", "keyspace_misses")}
	}
	want := counted()
	for _, test := range []struct {
		pipeline     string
		hits, misses int
	}{
		{"GET {a} | GET {a}none", 1, 1},
		{"MGET {a} {b} {b}none", 2, 1},
		{"SET {a} 1 | GET {a} | GET {a}none | SET {a} 1", 1, 1},
		{"SET {a} 1 GET | GETEX {a} EX 1000 | GETDEL {a}none", 2, 1},
		{"MULTI | GET {a} | GET {a}none | EXEC", 1, 1},
		{"MULTI | GET {a} | SET {a} 1 | GET {a}none | EXEC", 1, 1},
		{"WATCH {a} | MULTI | GETSET {a} 1 | EXEC", 1, 0},
		{"MULTI | GETSET {a} 1 | GETSET {b} 1 | GET {b}none | EXEC", 2, 1},
		{"EVAL return(redis.call('GETSET',KEYS[1],1)) 1 {a}", 1, 0},
		{"EVAL_RO return(redis.call('GET',KEYS[1])) 1 {a}none", 0, 1},
		{"EVAL redis.call('GET','{a}');redis.call('GET','{b}none') 0", 1, 1}, // restarts when it finds the second partition
		{"EVAL redis.call('GETSET','{b}',1);redis.call('GET','{a}') 0", 2, 0},
		{"SINTER {a}set {b}set", 2, 0},
	} {
		commands := strings.Split(keys.Replace(test.pipeline), "|")
		for _, w := range clients {
			for _, command := range commands {
				w.Send(strings.Fields(command)...)
			}
			for _, command := range commands {
				if reply := w.Reply(t); strings.Contains(reply, "(error)") {
					t.Fatalf("%s: %s", command, reply)
				}
			}
			want = [2]int{want[0] + test.hits, want[1] + test.misses}
		}
		if got := counted(); got != want {
			t.Errorf("after %s, hits and misses are %v, want %v", test.pipeline, got, want)
			want = got
		}
	}
	harness.Expect(t, clients[0], "FLUSHALL", "OK")
	c.Await("all replicas have applied the log", func() bool { return infoSum(c, "memory", "used_memory_dataset") == 0 })
	if got := counted(); got != want {
		t.Errorf("after the followers caught up, hits and misses are %v, want %v", got, want)
	}
}

func TestEveryNodeShowsClusterHitRatioAndPartitionEvictions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := &testcluster.InProcess{T: t, Options: server.Options{Heartbeat: 2 * time.Second}}
	c.Start(3)
	w, key := harness.DialWire(t, c.Nodes[0].Addr()), keyLedBy(c, 1, "far")
	harness.Expect(t, w, "SET "+key+" 1", "OK", "MGET "+key+" "+key+" "+key+" "+key+"none", "...")
	for i, n := range c.Nodes {
		c.Await("the node knows all lookups", func() bool {
			s, err := n.Status(t.Context())
			return err == nil && s.Lookups != nil && s.Lookups.Hits > 0 && s.Lookups.Misses > 0 &&
				clusterMetric(c, i, "keyspace_hits_total") == 3 && clusterMetric(c, i, "keyspace_misses_total") == 1
		})
	}

	const written = 200
	harness.Expect(t, w, "DEL "+key, "(integer) 1", "PREFIX SET "+key+" QUOTA 1mb POLICY allkeys-lru", "OK")
	for i := range written {
		harness.Expect(t, w, fmt.Sprintf("SET %s%d %s", key, i, strings.Repeat("v", 10_000)), "OK")
	}
	p := layout.New(16).Of([]byte(key))
	c.Await("status and metrics account for every key", func() bool {
		s, err := c.Nodes[0].Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		part, metrics := s.Partitions[p], scrapeNode(t, c)
		return part.Evicted > 0 && part.Evicted+part.Keys == written && s.Partitions[p^1].Evicted == 0 &&
			strings.Contains(metrics, fmt.Sprintf("cached_partition_evicted_keys_total{partition=\"%d\"} %d\n", p, part.Evicted)) &&
			strings.Contains(metrics, fmt.Sprintf("cached_partition_bytes{partition=\"%d\"} %g\n", p, float64(part.Bytes)))
	})
}
