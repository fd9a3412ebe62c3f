package clustered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// checkExec takes pairs of a command and its reply, and runs the commands as one transaction.
func checkExec(t *testing.T, w *harness.Wire, pairs ...string) {
	t.Helper()
	harness.Expect(t, w, "MULTI", "OK")
	var want []string
	for i := 0; i < len(pairs); i += 2 {
		harness.Expect(t, w, pairs[i], "QUEUED")
		want = append(want, fmt.Sprintf("%d) %s", i/2+1, strings.ReplaceAll(pairs[i+1], "\n", "\n   ")))
	}
	harness.Expect(t, w, "EXEC", strings.Join(want, "\n"))
}

func transactionsUseTheWholeKeyspace(t *testing.T, c *testcluster.InProcess) {
	const zero, one = "(integer) 0", "(integer) 1"
	for _, n := range c.Nodes {
		w := harness.DialWire(t, n.Addr())
		w.Each(t, 100, "SET wp:%d v")
		w.Each(t, 300, "SET wp:{a}%d v")
		harness.Expect(t, w, "SET a 1", "OK")
		w.Send("EVAL", harness.FlushGroupScript, "0", "wp:*")
		if got := w.Reply(t); got != "(integer) 400" {
			t.Errorf("flush script: %s", got)
		}
		checkExec(t, w, "DBSIZE", one, "KEYS *", `1) "a"`, "RANDOMKEY", `"a"`, "SCAN 0", "1) \"0\"\n2) 1) \"a\"",
			"SCAN x", "(error) ERR invalid cursor", "SCAN 0 COUNT", "(error) ERR syntax error", "FLUSHDB x", "(error) ERR syntax error")
		checkExec(t, w, "COPY a b DB 1", one, "MOVE a 1", one, "DBSIZE", zero, "SWAPDB 0 1", "OK", "DBSIZE", "(integer) 2")
		checkExec(t, w, "RPUSH l x y", "(integer) 2", "MSET w_x 2 w_y 1", "OK", "SORT l BY w_* GET w_*", "1) \"1\"\n2) \"2\"",
			"EVAL return(redis.call('sort','l','by','w_*','store','d')) 0", "(integer) 2", "LPOP d", `"y"`)

		// A SELECT after the flush must not change which database is flushed.
		harness.Expect(t, w, "MOVE a 1", one, "EVAL redis.pcall('flushdb');redis.call('select',1) 0", "(nil)", "DBSIZE", zero, "SET b 1", "OK")
		checkExec(t, w, "EVAL redis.call('flushdb') 0", "(nil)", "SELECT 1", "OK")
		harness.Expect(t, w, "KEYS *", `1) "a"`, "SELECT 0", "OK", "DBSIZE", zero)

		checkExec(t, w, "SET b 1", "OK", "FLUSHALL", "OK", "SWAPDB 0 1", "OK", "RANDOMKEY", "(nil)", "INVALIDATETAG tag", "OK")
		harness.Expect(t, harness.DialWire(t, n.AddrCluster()), "MULTI", "OK", "FLUSHDB", "QUEUED", "EXEC", "1) (error) ERR In a cluster, this command cannot run in a transaction...")
	}
}

func keyspaceWritesReachOtherClients(t *testing.T, c *testcluster.InProcess) {
	w, other := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[1].Addr())
	for _, write := range []string{"FLUSHDB", "SWAPDB 0 1", "FLUSHALL"} {
		harness.Expect(t, other, "SET a 1", "OK", "WATCH a", "OK")
		tracking := harness.DialWire(t, c.Nodes[2].Addr())
		harness.Expect(t, tracking, "HELLO 3", "...", "CLIENT TRACKING ON", "OK")
		tracking.Send("GET", "a")
		for got := tracking.Reply(t); got != `"1"`; got = tracking.Reply(t) {
			if !strings.Contains(got, "invalidate") { // one for the previous flush may still arrive
				t.Fatalf("GET a: %s", got)
			}
		}
		checkExec(t, w, write, "OK")
		if got := tracking.Reply(t); !strings.Contains(got, "invalidate") {
			t.Errorf("after %s, the tracking client received %s", write, got)
		}
		harness.Expect(t, other, "MULTI", "OK", "FLUSHALL", "QUEUED", "EXEC", "(nil)", "WATCH missing", "OK")
		checkExec(t, w, write, "OK")
		checkExec(t, other, "FLUSHALL", "OK")
	}

	var blocked []*harness.Wire
	for i := range 12 {
		key := fmt.Sprint("list", i)
		harness.Expect(t, w, "RPUSH "+key+" x", "(integer) 1", "MOVE "+key+" 1", "(integer) 1")
		blocked = append(blocked, harness.DialWire(t, c.Nodes[i%3].Addr()))
		blocked[i].Send("BLPOP", key, "0")
	}
	time.Sleep(20 * time.Millisecond) // lets them block; the results are the same if they have not
	harness.Expect(t, w, "SWAPDB 0 1", "OK")
	for i, b := range blocked {
		if got := b.Reply(t); got != fmt.Sprintf("1) \"list%d\"\n2) \"x\"", i) {
			t.Errorf("BLPOP after SWAPDB: %s", got)
		}
	}
	harness.Expect(t, w, "DBSIZE", "(integer) 0")
}
