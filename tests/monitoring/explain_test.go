package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestExplainObeysKeyPermissions(t *testing.T) {
	t.Parallel()
	c, addr := startWithHTTP(t, "--http-auth", "no")
	harness.Must(t, c, "MSET", "mine:a b", "v", "secret mine:", "v")
	harness.Must(t, c, "ACL", "SETUSER", "u", "on", ">pw", "~mine:*", "+node|explain", "+exists")
	harness.Must(t, c, "CONFIG", "SET", "requirepass", "secret")
	for url, shown := range map[string]bool{
		"u:pw@" + addr + "/api/v1/explain?key=mine:a+b": true, "u:pw@" + addr + "/api/v1/explain?key=secret+mine:": false,
		addr + "/api/v1/explain?key=mine:a+b": false,
	} {
		if code, text := harness.HTTPGet(t, "http://"+url); code != http.StatusOK || strings.Contains(text, `"exists"`) != shown {
			t.Errorf("%s: %d %s", url, code, text)
		}
	}
	harness.Must(t, c, "AUTH", "u", "pw")
	harness.Must(t, c, "NODE", "EXPLAIN", "mine:a b")
	if reply, err := c.Do("NODE", "EXPLAIN", "secret mine:"); !strings.Contains(fmt.Sprint(reply, err), "NOPERM") {
		t.Errorf("got %v, %v", reply, err)
	}
}

func TestExplanationsSurviveAFailover(t *testing.T) {
	testcluster.RunVirtual(t, explanationsSurviveAFailover)
}

func explanationsSurviveAFailover(t *testing.T, c *testcluster.InProcess) {
	c.Start(3)
	all := func(string) bool { return true }
	w := harness.DialWire(t, c.Nodes[0].Addr())
	harness.Expect(t, w, "PREFIX SET page: QUOTA 100000 POLICY allkeys-lru", "OK")
	w.Each(t, 400, "SET page:%d "+strings.Repeat("x", 1000))
	w.Each(t, 30, "SET session:%d v PX 100")
	w.Each(t, 1, "SET cart:%d v")
	w.Each(t, 1, "DEL cart:%d")
	w.Each(t, 500, "RPUSH jobs job-number-%d")
	w.Each(t, 7, "XADD stream * f %d")
	time.Sleep(5 * time.Second)

	report := c.Nodes[1].Keys(activity.AllKeys(false), all)
	counts := map[string][2]int64{}
	for _, p := range report.Prefixes {
		counts[p.Prefix] = [2]int64{p.Keys + p.Evicted, p.Expired}
	}
	if counts["page:"] != [2]int64{400, 0} || counts["session:"] != [2]int64{0, 30} || !report.CountsRemovals {
		t.Errorf("keys with evictions, and expirations: %v", counts)
	}
	if k := report.Largest[0]; k.Key != "jobs" || *k.Length != 500 {
		t.Errorf("the largest key is %+v", k)
	}
	var evicted string
	for i := 0; evicted == ""; i++ {
		if key := fmt.Sprint("page:", i); w.Do(t, "EXISTS "+key) == "(integer) 0" {
			evicted = key
		}
	}
	check := func() {
		t.Helper()
		for _, srv := range c.Nodes {
			for key, want := range map[string]string{
				evicted: "evicted for the quota", "session:1": "expired at", "cart:0": "deleted by", "never": "no record", "stream": "stream of length 7",
			} {
				x, err := srv.Explain(0, []byte(key), all)
				if text, _ := json.Marshal(x); err != nil || !strings.Contains(string(text), want) || len(x.Nodes) == 0 {
					t.Errorf("%s: got %s, %v, want %s", key, text, err, want)
				}
			}
		}
	}
	check()

	leader := c.Leader(evicted)
	testcluster.CloseServers(time.Minute, c.Nodes[leader])
	c.Nodes = slices.Delete(c.Nodes, leader, leader+1)
	time.Sleep(10 * time.Second)
	check()

	c.Network.Set(sim.Options{}) // a resync needs a bus without latency
	c.Add("--join", c.BusAddr(0))
	c.Await("the new node leads partitions", func() bool { return c.PartitionsLed(2) > 0 })
	check()
}

func TestExplainFindsRenamedKeysAndOtherDatabases(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		c.Start(3)
		w := harness.DialWire(t, c.Nodes[0].Addr())
		explain := func(key string, may func(string) bool) *activity.Explanation {
			t.Helper()
			x, err := c.Nodes[1].Explain(0, []byte(key), may)
			if err != nil {
				t.Fatal(err)
			}
			return x
		}
		all := func(string) bool { return true }

		const renames = 30 // most cross partitions
		for i := range renames {
			harness.Expect(t, w, fmt.Sprintf("SET old:%d v", i), "OK", fmt.Sprintf("RENAME old:%d new:%[1]d", i), "OK")
		}

		harness.Expect(t, w, "SELECT 3", "OK", "SET page v", "OK")
		if x := explain("page", all); !strings.Contains(fmt.Sprint(x.Facts), "database 3 has a key of this name") {
			t.Errorf("got %v", x.Facts)
		}
		if x := explain("page", func(command string) bool { return command != "SELECT 3" }); len(x.OtherDBs) > 0 {
			t.Errorf("a user who may not select it learns of %v", x.OtherDBs)
		}

		// After the failover, some answers come from replicas that know the rename only from their log.
		time.Sleep(time.Second)
		c.Nodes[0].Node().Close()
		time.Sleep(10 * time.Second)
		for i := range renames {
			if x := explain(fmt.Sprint("old:", i), all); x.Record.Last == nil || x.Record.Last.Cause != "renamed" {
				t.Errorf("got %v", x.Facts)
			}
		}
	})
}
