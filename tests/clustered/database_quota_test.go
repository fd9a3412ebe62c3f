package clustered

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// inEachDeployment runs a test on a standalone node, and on clusters with and without a split. Databases 1 and 2 are caches.
func inEachDeployment(t *testing.T, flags []string, test func(*testing.T, *testcluster.InProcess)) {
	t.Run("standalone", func(t *testing.T) {
		testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
			c.Nodes = append(c.Nodes, c.Listen("", flags...))
			harness.DialWire(t, c.Nodes[0].Addr()).Run(t, "PREFIX SETDB 1 POLICY allkeys-adaptive; PREFIX SETDB 2 POLICY allkeys-adaptive")
			test(t, c)
		})
	})
	for _, partitions := range []string{"auto", "16"} {
		t.Run(partitions, func(t *testing.T) {
			testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
				c.Start(3, append(cacheFlags(partitions), flags...)...)
				if partitions == "16" {
					splitCache(t, c)
				}
				admin := harness.DialWire(t, c.Nodes[0].Addr())
				c.Await("the rules", func() bool { return strings.Count(admin.Do(t, "PREFIX LIST"), "allkeys-adaptive") == 2 })
				test(t, c)
			})
		})
	}
}

func selected(t *testing.T, addr string, db int) *harness.Wire {
	w := harness.DialWire(t, addr)
	harness.Expect(t, w, "SELECT "+strconv.Itoa(db), "OK")
	return w
}

func keysReport(t *testing.T, w *harness.Wire, options ...string) (r activity.Keys) {
	t.Helper()
	if err := json.Unmarshal(w.Call(t, append([]string{"NODE", "KEYS"}, options...)...).Str, &r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAFullDatabaseRefusesOnlyItsOwnGrowth(t *testing.T) {
	inEachDeployment(t, nil, func(t *testing.T, c *testcluster.InProcess) {
		const full = "(error) OOM database 3 has used up its quota..."
		admin := harness.DialWire(t, c.Nodes[0].Addr())
		harness.Expect(t, admin, "PREFIX SET job: POLICY noeviction", "OK", "PREFIX SETDB 3 POLICY noeviction QUOTA 20kb", "OK", "SET a v", "OK")
		jobs, stored := selected(t, c.Nodes[0].Addr(), 3), 0
		for ; !strings.Contains(jobs.Do(t, "RPUSH job:queue "+strings.Repeat("x", 500)), "OOM"); stored++ {
			if stored > 50 {
				t.Fatal("the quota refuses nothing")
			}
		}
		if stored < 30 {
			t.Fatalf("only %d jobs fit", stored)
		}
		harness.Expect(t, admin, "PREFIX SETDB 3 POLICY noeviction QUOTA 1kb", "OK")
		time.Sleep(time.Second) // scripts rely on the leaders' reports

		for _, node := range c.Nodes {
			w, other := selected(t, node.Addr(), 3), selected(t, node.Addr(), 0)
			harness.Expect(t, w, "SET b v", full, "MSET b v c v d v", full, "RPUSH job:queue x", full,
				"EVAL return(redis.call('SET',KEYS[1],1)) 1 b", full,
				"LPOP job:queue", `"x...`, "LMOVE job:queue busy LEFT LEFT", `"x...`, "BRPOPLPUSH job:queue busy 1", `"x...`,
				"EVAL return(redis.call('RPOPLPUSH',KEYS[1],KEYS[2])) 2 job:queue busy", `"x...`, "DEL busy", "(integer) 1")
			harness.Expect(t, other, "SET b v", "OK", "RPUSH job:queue x", "(integer)...", "COPY a b DB 3", full, "MOVE a 3", full,
				"EVAL redis.call('SELECT',3)return(redis.call('SET',KEYS[1],1)) 1 b", full)
			other.Pipeline(t, [][]string{{"MULTI"}, {"SELECT", "3"}, {"SET", "b", "v"}, {"EXEC"}})
			harness.Expect(t, w, "EXISTS a b", "(integer) 0",
				"MULTI", "OK", "SELECT 0", "QUEUED", "SET c v", "QUEUED", "EXEC", "1) OK\n2) OK", "SELECT 1", "OK", "SET b v", "OK")
		}

		for _, d := range keysReport(t, admin, "DATABASES").Databases {
			if d.DB == 3 && (d.Quota != 1024 || d.Keys != 1 || d.Refused < 7 || d.Errors < 5) || d.DB != 3 && d.Quota+d.Refused > 0 {
				t.Errorf("%+v", d)
			}
		}
		harness.Expect(t, jobs, "FLUSHDB", "OK")
		time.Sleep(time.Second) // for the reports of the other leaders
		harness.Expect(t, jobs, "SET b v", "OK")
	})
}

func TestAScanOfOneCacheDoesNotEmptyAnother(t *testing.T) {
	inEachDeployment(t, []string{"--maxmemory", "48mb"}, func(t *testing.T, c *testcluster.InProcess) {
		const pages, batch, rounds = 500, 50, 240 // the scan has twice the size of maxmemory
		steady, scanner := selected(t, c.Nodes[0].Addr(), 1), selected(t, c.Nodes[0].Addr(), 2)
		value, random := strings.Repeat("x", 8000), rand.New(rand.NewPCG(1, 2))
		readThrough := func(w *harness.Wire, id func(i int) int) (misses int) {
			var reads, writes [][]string
			for i := range batch {
				reads = append(reads, []string{"GET", fmt.Sprint("page:", id(i))})
			}
			for i, reply := range w.Pipeline(t, reads) {
				if len(reply.Str) == 0 {
					writes = append(writes, []string{"SET", reads[i][1], value})
				}
			}
			w.Pipeline(t, writes)
			time.Sleep(10 * time.Millisecond)
			return len(writes)
		}
		for round := range 3 * pages / batch {
			readThrough(steady, func(i int) int { return (round*batch + i) % pages })
		}

		misses := 0
		for round := range rounds {
			readThrough(scanner, func(i int) int { return round*batch + i })
			if round%4 == 0 {
				misses += readThrough(steady, func(int) int { return random.IntN(pages) })
			}
		}
		left, scanned := steady.Call(t, "DBSIZE").Int, scanner.Call(t, "DBSIZE").Int
		t.Logf("%d misses; %d pages and %d scanned keys are left", misses, left, scanned)
		if scanned > rounds*batch*3/4 || left < pages*9/10 || misses > rounds/4*batch/20 {
			t.Error("the scan has displaced the other cache, or has evicted too little")
		}
	})
}

func TestStatisticsTellCacheFromState(t *testing.T) {
	inEachDeployment(t, nil, func(t *testing.T, c *testcluster.InProcess) {
		last := c.Nodes[len(c.Nodes)-1]
		state, cache := selected(t, last.Addr(), 0), selected(t, last.Addr(), 1)
		state.Each(t, 30, "SET item:%d v")
		cache.Each(t, 20, "SET item:%d v")
		state.Run(t, "PREFIX SET lock: TTL 5; SET lock:a v")
		cache.Run(t, "SET lock:a v")
		for range 5 {
			state.Each(t, 30, "GET item:%d")
			cache.Each(t, 40, "GET item:%d")
		}
		time.Sleep(3 * time.Second)

		var all, evictable int
		for _, node := range c.Nodes {
			info := string(harness.DialWire(t, node.Addr()).Call(t, "INFO", "stats").Str)
			field := func(name string) (n int) {
				_, rest, _ := strings.Cut(info, "\n"+name+":")
				fmt.Sscan(rest, &n)
				return n
			}
			all, evictable = all+field("keyspace_hits"), evictable+field("cached_evictable_hits_total")
		}
		if all != 250 || evictable != 100 {
			t.Errorf("%d hits, and %d of evictable keys", all, evictable)
		}
		if len(c.Nodes) > 1 {
			if status := string(state.Call(t, "NODE", "STATUS").Str); !hasEqualLookups(status) {
				t.Errorf("the hit ratio is not 50 %%: %s", status)
			}
		}

		var rows string
		for _, p := range keysReport(t, state).Prefixes {
			rows += fmt.Sprintf("%d/%s=%d ", p.DB, p.Prefix, p.Keys)
		}
		if want := "0/item:=30 1/item:=20 -1/lock:=2 "; rows != want {
			t.Errorf("prefixes %q, want %q", rows, want)
		}
		hot := map[int]bool{}
		for _, k := range keysReport(t, state, "HOT", "100").HotKeys {
			if k.Key == "item:1" {
				hot[k.DB] = true
			}
		}
		if !hot[0] || !hot[1] {
			t.Errorf("item:1 is hot in the databases %v", hot)
		}
		if d := keysReport(t, state, "DATABASES").Databases[1]; d.Keys != 21 || d.Hits != 100 || d.Misses != 100 || d.Requests != 222 {
			t.Errorf("%+v", d)
		}
	})
}

func hasEqualLookups(text string) bool {
	var s cluster.Status
	return json.Unmarshal([]byte(text), &s) == nil && s.Lookups.Hits > 0 && math.Abs(float64(s.Lookups.Hits/s.Lookups.Misses)-1) < 0.1
}
