package clustered

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const mixesKinds = "(error) ERR a command, transaction or script cannot use both..."

// cacheFlags makes databases 1 and 2 cache databases.
func cacheFlags(partitions string) []string {
	return []string{"--partitions", partitions, "--evict-db", "1,2", "--appendfsync", "no"}
}

// splitCache splits the cache, and waits until every node serves its 16 partitions.
func splitCache(t *testing.T, c *testcluster.InProcess) {
	t.Helper()
	admin := harness.DialWire(t, c.Nodes[0].Addr())
	c.Await("a split cache", func() bool {
		if c.Nodes[0].Node().Topology().Layout().Cache().Count() == 1 {
			admin.Do(t, "NODE SPLIT")
			return false
		}
		return c.Healthy(3)
	})
}

func TestCacheDatabasesAnswerAsOneServerDoes(t *testing.T) {
	for _, layout := range []struct {
		partitions string
		split      bool
	}{{"auto", false}, {"auto", true}, {"16", false}, {"16", true}, {"1", false}} {
		t.Run(fmt.Sprint(layout), func(t *testing.T) {
			testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
				c.Start(3, cacheFlags(layout.partitions)...)
				if layout.split {
					splitCache(t, c)
				}

				// Before the split, one of the nodes stores no cached key.
				for _, node := range c.Nodes {
					for _, check := range []func(*testing.T, *harness.Wire){keepsDatabasesApart, scansOneKind, refusesMixedRequests, reachesBothKinds} {
						w := harness.DialWire(t, node.Addr())
						check(t, w)
						harness.Expect(t, w, "FLUSHALL", "OK")
					}
				}
			})
		})
	}
}

func keepsDatabasesApart(t *testing.T, w *harness.Wire) {
	harness.Expect(t, w, "SET a durable", "OK", "SELECT 1", "OK", "GET a", "(nil)", "MSET a 1 b 2 c 3", "OK",
		"MULTI", "OK", "INCR a", "QUEUED", "SELECT 2", "QUEUED", "SET b other", "QUEUED", "SELECT 1", "QUEUED", "EXEC", "1) (integer) 2...",
		"RENAME b d", "OK", "MGET a b d", "1) \"2\"\n2) (nil)\n3) \"2\"", "MOVE c 2", "(integer) 1", "COPY a e DB 2", "(integer) 1",
		"RPUSH list x", "(integer) 1", "BLMOVE list other LEFT LEFT 1", `"x"`,
		"WATCH a", "OK", "SET a 5", "OK", "MULTI", "OK", "GET a", "QUEUED", "EXEC", "(nil)",
		"SELECT 2", "OK", "DBSIZE", "(integer) 3", "FLUSHDB", "OK", "SELECT 1", "OK", "DBSIZE", "(integer) 3")

	const undeclared = "redis.call('SET', 'x', 1) redis.call('SET', 'y', 2) return redis.call('DBSIZE')"
	if got := w.DoArgs(t, "EVAL", undeclared, "0"); got != "(integer) 5" {
		t.Errorf("a script with undeclared keys: %s", got)
	}
	harness.Expect(t, w, "SELECT 0", "OK", "GET a", `"durable"`, "DBSIZE", "(integer) 1")
}

func scansOneKind(t *testing.T, w *harness.Wire) {
	counts := []int{40, 70}
	for db, count := range counts {
		w.Run(t, fmt.Sprint("SELECT ", db))
		w.Each(t, count, fmt.Sprint("SET db", db, ":%d v"))
	}

	for db, count := range counts {
		w.Run(t, fmt.Sprint("SELECT ", db))
		for _, scan := range []string{"SCAN", "CLUSTERSCAN"} {
			found := map[string]bool{}
			for cursor, more := "0", true; more; more = cursor != "0" {
				page := w.Call(t, scan, cursor, "COUNT", "7")
				for _, key := range page.Elems[1].Elems {
					found[string(key.Str)] = true
				}
				cursor = string(page.Elems[0].Str)
			}
			if len(found) != count {
				t.Errorf("%s found %d keys in database %d, want %d", scan, len(found), db, count)
			}
		}
		if got := len(w.Call(t, "KEYS", "*").Elems); got != count {
			t.Errorf("KEYS found %d keys in database %d, want %d", got, db, count)
		}
		harness.Expect(t, w, "RANDOMKEY", fmt.Sprint(`"db`, db, ":..."))
	}
}

func refusesMixedRequests(t *testing.T, w *harness.Wire) {
	const aborted = "(error) EXECABORT..."
	for _, dbs := range [][2]string{{"0", "1"}, {"1", "0"}} {
		own, other := dbs[0], dbs[1]
		harness.Expect(t, w, "SELECT "+own, "OK", "SET k v", "OK",
			"MOVE k "+other, mixesKinds, "COPY k k REPLACE db "+other, mixesKinds, "SWAPDB "+own+" "+other, mixesKinds,
			"MULTI", "OK", "DEL k", "QUEUED", "SELECT "+other, mixesKinds, "EXEC", aborted,
			"MULTI", "OK", "FLUSHALL", mixesKinds, "EXEC", aborted,
			"SELECT "+other, "OK", "WATCH k", "OK", "SELECT "+own, "OK", "MULTI", "OK", "DEL k", "QUEUED", "EXEC", aborted,
			"MOVE k 99", "(error) ERR DB index is out of range", "GET k", `"v"`)

		for _, script := range []string{"redis.call('SELECT', " + other + ")", "redis.call('FLUSHALL')"} {
			if got := w.DoArgs(t, "EVAL", script, "0"); !strings.Contains(got, "cannot use both") {
				t.Errorf("%s in database %s: %s", script, own, got)
			}
		}
	}
	harness.Expect(t, w, "SELECT 0", "OK", "MULTI", "OK", "INVALIDATETAG news", mixesKinds, "EXEC", aborted)
}

func reachesBothKinds(t *testing.T, w *harness.Wire) {
	for _, from := range []string{"SELECT 0", "SELECT 1"} {
		for _, removal := range []string{"INVALIDATETAG news", "FLUSHALL"} {
			w.Run(t, "SELECT 0; LEASEFILL k * VALUE v TAGS 1 news; SELECT 1; LEASEFILL k * VALUE v TAGS 1 news")
			harness.Expect(t, w, "GET k", `"v"`)
			w.Run(t, from+";"+removal)
			harness.Expect(t, w, "SELECT 0", "OK", "GET k", "(nil)", "SELECT 1", "OK", "GET k", "(nil)")
		}
	}

	harness.Expect(t, w, "SET k cached", "OK", "SELECT 3", "OK", "SET k durable", "OK",
		"SWAPDB 1 2", "OK", "GET k", `"durable"`, "SELECT 2", "OK", "GET k", `"cached"`,
		"SWAPDB 3 4", "OK", "GET k", `"cached"`, "SELECT 4", "OK", "GET k", `"durable"`)
}

func TestSlotMapDescribesTheSelectedDatabase(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3, cacheFlags("16")...)
		w := harness.DialWire(t, c.Nodes[0].AddrCluster())
		for _, db := range []string{"0", "1"} {
			w.Run(t, "SELECT "+db)
			for _, r := range w.Call(t, "CLUSTER", "SLOTS").Elems {
				master := harness.DialWire(t, fmt.Sprint("127.0.0.1:", r.Elems[2].Elems[1].Int))
				harness.Expect(t, master, "SELECT "+db, "OK", "SET "+keyInSlot(r.Elems[0].Int)+" v", "OK")
			}
		}
	})
}

func keyInSlot(slot int64) string {
	for n := 0; ; n++ {
		if key := fmt.Sprint("k", n); int64(protocol.Slot([]byte(key))) == slot {
			return key
		}
	}
}

func TestStatusTellsWhichCostlyWorkloadsUseTheCache(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3, cacheFlags("auto")...)
		splitCache(t, c)
		c.Network.Set(sim.Options{MinDelay: 10 * time.Millisecond, MaxDelay: 10 * time.Millisecond})

		w := harness.DialWire(t, c.Nodes[0].Addr())
		w.Run(t, "SELECT 1")
		mset := "MSET"
		for i := range 100 {
			mset += fmt.Sprint(" page", i, " v")
		}
		var costly []cluster.CostlyWorkload
		c.Await("a costly workload", func() bool {
			w.Run(t, mset)
			costly = c.Nodes[0].Node().Status(t.Context()).Costly
			return len(costly) > 0
		})
		if want := (cluster.Workload{Kind: "command", Name: "mset", Cache: true}); costly[0].Workload != want {
			t.Errorf("got %+v, want %+v", costly, want)
		}
	})
}

func TestNoRuleProtectsKeysInACacheDatabase(t *testing.T) {
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t, cacheFlags("auto")...)
	w := harness.DialWire(t, c.Nodes[0].Addr())
	w.Run(t, "PREFIX SET jobs: QUOTA 1kb POLICY noeviction")
	large := "SET jobs:1 " + strings.Repeat("x", 4000)
	harness.Expect(t, w, large, "(error) OOM...", "SELECT 1", "OK", large, "OK")

	for db, want := range []error{nil, client.ErrEvictable} {
		sdk, err := client.Dial(t.Context(), fmt.Sprint("redis://", c.Nodes[0].Addr(), "/", db), client.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		defer sdk.Close()
		if _, err := client.NewLocks(sdk, "locks", client.LockPolicy{}).Acquire(t.Context(), "report"); !errors.Is(err, want) {
			t.Errorf("a lock in database %d: %v, want %v", db, err, want)
		}
	}
}

func TestNoRuleProtectsCollectionsInACacheDatabase(t *testing.T) {
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t, cacheFlags("auto")...)
	w := harness.DialWire(t, c.Nodes[0].Addr())
	w.Run(t, "PREFIX SET lists: QUOTA 1kb POLICY volatile-or-string")
	large := "RPUSH lists:1 " + strings.Repeat("x", 4000)
	harness.Expect(t, w, large, "(error) OOM...", "SELECT 1", "OK", large, "(integer) 1")
}
