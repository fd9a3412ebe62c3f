package clustered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestApplicationFlushesOnlyCacheDatabases(t *testing.T) {
	// With one partition and four nodes, one node stores no replica.
	for partitions, added := range map[string]int{"1": 1, "16": 0} {
		t.Run(partitions, func(t *testing.T) {
			testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
				settings := []string{"--partitions", partitions, "--maxmemory-policy", "noeviction"}
				c.Start(3, settings...)
				for range added {
					c.Add(append(settings, "--join", c.BusAddr(0))...)
					c.Await("the added node is ready", func() bool { return c.Healthy(3) })
				}

				admin := harness.DialWire(t, c.Nodes[0].Addr())
				admin.Run(t, "ACL SETUSER app on >pw ~* +@all -@dangerous +flushdb|cache")
				admin.Run(t, "PREFIX SETDB 1 POLICY allkeys-lru")
				admin.Run(t, "PREFIX SET lock: POLICY noeviction")
				fillForFlush(t, admin)

				for _, node := range c.Nodes {
					refusesProtectedFlush(t, loginAsApp(t, node.Addr()))
					flushesCache(t, loginAsApp(t, node.Addr()))
					harness.Expect(t, loginAsApp(t, node.AddrCluster()), "FLUSHDB", refusedFlush,
						"MULTI", "OK", "SELECT 1", "QUEUED", "FLUSHDB", "QUEUED", "SELECT 0", "QUEUED", "FLUSHDB", refusedFlush, "EXEC", "(error) EXECABORT...")
					harness.Expect(t, admin, "DBSIZE", keysToFlush)
				}

				// The rule may change between MULTI and EXEC.
				app := loginAsApp(t, c.Nodes[1].Addr())
				app.Run(t, "SELECT 1")
				fillForFlush(t, app)
				harness.Expect(t, app, "MULTI", "OK", "FLUSHDB", "QUEUED")
				admin.Run(t, "PREFIX DELDB 1")
				harness.Expect(t, app, "EXEC", "1) (error) NOPERM...", "DBSIZE", keysToFlush)

				// Without a database rule, a database is a cache if nothing in it can be protected.
				admin.Run(t, "CONFIG SET maxmemory-policy allkeys-lru")
				harness.Expect(t, app, "FLUSHDB", "(error) NOPERM User app may flush only a cache database, and a prefix rule...")
				admin.Run(t, "PREFIX DEL lock:")
				harness.Expect(t, app, "FLUSHDB", "OK", "DBSIZE", "(integer) 0")

				admin.Run(t, "PREFIX SETDB 0 POLICY noeviction")
				harness.Expect(t, app, "SELECT 0", "OK", "FLUSHDB", refusedFlush)
				admin.Run(t, "ACL SETUSER app +flushdb")
				harness.Expect(t, app, "FLUSHDB", "OK", "DBSIZE", "(integer) 0")
			})
		})
	}
}

const (
	refusedFlush = "(error) NOPERM User app may flush only a cache database, and database 0 is protected..."
	keysToFlush  = "(integer) 20"
)

func loginAsApp(t *testing.T, addr string) *harness.Wire {
	w := harness.DialWire(t, addr)
	w.Run(t, "AUTH app pw")
	return w
}

// fillForFlush stores keys in every partition, half of them with a protected prefix.
func fillForFlush(t *testing.T, w *harness.Wire) {
	var pairs strings.Builder
	for i := range 10 {
		fmt.Fprintf(&pairs, " page:%d x lock:%[1]d x", i)
	}
	w.Run(t, "MSET"+pairs.String())
}

func refusesProtectedFlush(t *testing.T, w *harness.Wire) {
	const scripted = "(error) ERR ACL failure in script: User app may flush only a cache database..."
	harness.Expect(t, w, "FLUSHDB", refusedFlush, "FLUSHDB ASYNC", refusedFlush, "FLUSHDB cache", "(error) ERR syntax error",
		"EVAL return(redis.call('FLUSHDB')) 0", scripted,
		"SELECT 1", "OK", "FLUSHALL", "(error) NOPERM...", "SWAPDB 0 1", "(error) NOPERM...",
		"EVAL redis.call('SELECT',0)return(redis.call('FLUSHDB')) 0", scripted)

	// The allowed flush in the same transaction does not run either.
	fillForFlush(t, w)
	harness.Expect(t, w, "MULTI", "OK", "FLUSHDB", "QUEUED", "SELECT 0", "QUEUED", "SELECT 99", "QUEUED", "FLUSHDB", refusedFlush,
		"EXEC", "(error) EXECABORT...", "DBSIZE", keysToFlush)
}

func flushesCache(t *testing.T, w *harness.Wire) {
	for _, lines := range []string{
		"FLUSHDB", "FLUSHDB SYNC", "MULTI|FLUSHDB|EXEC", "SELECT 0|MULTI|SELECT 1|FLUSHDB|EXEC",
		"SELECT 0|EVAL redis.call('SELECT',1)return(redis.call('FLUSHDB')) 0|SELECT 1",
	} {
		w.Run(t, "SELECT 1")
		fillForFlush(t, w)
		for line := range strings.SplitSeq(lines, "|") {
			w.Run(t, line)
		}
		harness.Expect(t, w, "DBSIZE", "(integer) 0")
	}
}
