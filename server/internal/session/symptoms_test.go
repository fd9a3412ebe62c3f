package session_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/stats"
)

func TestStatusReportsRefusedWritesOfAnyNodeWhileTheyLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, 3, "--maxmemory", "8gb", "--partitions", "1")
		defer v.close()
		problems := func() string {
			s, err := v.servers[0].Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(s.State, s.Problems)
		}
		c := v.clients[1]
		c.Expect("PREFIX SET job: QUOTA 1000 POLICY noeviction", "OK")
		refuse := func(seconds int) {
			for range seconds {
				if got := c.Text("SET job:1 " + strings.Repeat("x", 5000)); !strings.Contains(got, "OOM") {
					t.Fatalf("SET returned %s", got)
				}
				time.Sleep(time.Second)
			}
		}
		if refuse(1); strings.Contains(problems(), "OOM") {
			t.Errorf("after one refusal: %s", problems())
		}
		if refuse(4); !strings.HasPrefix(problems(), "degraded") || !strings.Contains(problems(), "used up its quota") {
			t.Errorf("while writes are refused: %s", problems())
		}
		if err := v.servers[1].TakesClients(); err != nil {
			t.Errorf("the node is not ready: %v", err)
		}
		if time.Sleep(4 * time.Second); strings.Contains(problems(), "OOM") {
			t.Errorf("after the refusals: %s", problems())
		}
	})
}

func TestConsoleOfAStandaloneNodeReportsRefusedWritesWhileTheyLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, 1, "--min-replicas-to-write", "1")
		defer v.close()
		problems := func() string { return fmt.Sprint(v.servers[0].Activity(func(string) bool { return false }).Problems) }
		for range 5 {
			v.clients[0].Do("SET k v")
			time.Sleep(time.Second)
		}
		if !strings.Contains(problems(), "writes are refused with NOREPLICAS") {
			t.Errorf("while writes are refused: %s", problems())
		}
		if time.Sleep(5 * time.Second); strings.Contains(problems(), "NOREPLICAS") {
			t.Errorf("after the refusals: %s", problems())
		}
	})
}

func TestOnlyUnruledListsWithoutTTLCountAsEvictedQueues(t *testing.T) {
	srv := start(t, "--maxmemory-policy", "allkeys-lru")
	c := dial(t, srv)
	c.Expect("PREFIX SET safe: POLICY noeviction", "OK", "PREFIX SET feed: POLICY allkeys-lru", "OK",
		"RPUSH safe:1 a", "(integer) 1", "RPUSH feed:1 a", "(integer) 1", "SET page a", "OK")
	if srv.Keyspace.Queues() {
		t.Error("lists under prefix rules cause the warning about queues")
	}
	c.Expect("RPUSH recent a", "(integer) 1", "EXPIRE recent 1000", "(integer) 1", "RPUSH jobs a", "(integer) 1")
	db := srv.Keyspace.View()
	for _, key := range []string{"page", "feed:1", "recent", "jobs"} {
		if n := c.Info("cached_evicted_queues_total"); n != "0" {
			t.Errorf("%s evicted queues before %s is evicted", n, key)
		}
		db.LockAll()
		db.Begin(srv.Clock.Millis(), true)
		db.Evicted([]byte(key))
		db.Unlock()
	}
	if n := c.Info("cached_evicted_queues_total"); n != "1" {
		t.Errorf("%s evicted queues, want 1", n)
	}
}

func TestSlowLogExcludesReplicationAndForwarding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startSpread(t, "--slowlog-log-slower-than", "500")
		defer v.close()
		for _, c := range v.clients {
			c.Do("SET k v")
			c.Do(`EVAL "return redis.call('SET', KEYS[1], 1)" 1 k`)
			c.Exec("SET k v", "GET k")
		}
		var logged []stats.LoggedCommand
		for _, srv := range v.servers {
			logged = append(logged, srv.Counters.Slowlog.Get(-1)...)
		}
		if len(logged) > 0 {
			t.Errorf("commands that only waited are in the slow log: %v", logged)
		}
	})
}

// A hung leader stands in for a slow script, which would take no virtual time.
func TestSlowLogExcludesWaitsForOtherPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startSpread(t, "--slowlog-log-slower-than", "30000", "--latency-monitor-threshold", "30", "--leaders-follow-traffic", "no")
		defer v.close()
		g := &faultyCluster{virtualNodes: v, order: []int{0, 1, 2}, keys: strings.NewReplacer()}
		keyWhere := func(ok func(key string) bool) string {
			for i := range 1000 {
				if key := fmt.Sprint("k", i); ok(key) {
					return key
				}
			}
			t.Fatal("no suitable key")
			return ""
		}
		home := keyWhere(func(key string) bool { return v.servers[0].Keyspace.Layout().Durable().Of([]byte(key)) == 0 })
		far := keyWhere(func(key string) bool { return g.leaderOf(key) != g.leaderOf(home) })
		leader, hung := g.leaderOf(home), g.leaderOf(far)
		keys := strings.NewReplacer("HOME", home, "FAR", far)
		logged := func() (list []stats.LoggedCommand) {
			for _, srv := range v.servers {
				list = append(list, srv.Counters.Slowlog.Get(-1)...)
				srv.Counters.Slowlog.Reset()
			}
			return list
		}
		const discovering = `EVAL "redis.call('SET', KEYS[1], 1) return redis.call('SORT', ARGV[1] .. '', 'STORE', ARGV[1])" 1 HOME FAR`
		for _, strict := range []string{"other:", "*"} {
			g.configure("strict-keys", strict)
			for _, node := range []int{leader, 3 - leader - hung} {
				for _, lines := range [][]string{
					{"MSET HOME 1 FAR 1"}, {"MSETNX HOME 1 FAR 1"}, {"MGET HOME FAR"}, {"RENAME HOME FAR"}, {"DEL HOME FAR"}, {discovering},
					{"MULTI", "SET HOME 1", "SET FAR 1", "EXEC"}, {"DEL HOME FAR"}, {"MULTI", discovering, "EXEC"},
				} {
					logged()
					v.network.Pause(virtualID(hung))
					time.AfterFunc(60*time.Millisecond, func() { v.network.Resume(virtualID(hung)) })
					for _, line := range lines {
						if reply := v.clients[node].Do(keys.Replace(line)); strings.Contains(protocol.Format(reply), "(error)") {
							t.Errorf("%s: %s", line, reply.Str)
						}
					}
					time.Sleep(time.Second)
					if list := logged(); len(list) > 0 {
						t.Errorf("%s on node %d with strict-keys %s only waited, but the slow log has %v", lines, node, strict, list)
					}
				}
			}
		}
		// A script that keeps its locks for many round trips delays other clients.
		v.clients[leader].Do(keys.Replace(`EVAL "for i = 1, 100 do redis.call('INCR', KEYS[2]) end" 2 HOME FAR`))
		if list := logged(); len(list) != 1 {
			t.Errorf("after a slow script, the slow log has %v", list)
		}
	})
}
