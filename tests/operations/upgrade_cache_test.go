package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// switchAfterUpgrade upgrades a cluster of the previous release, and moves its cache off the disk and back.
func switchAfterUpgrade(t *testing.T, released string, split, crashes bool) {
	const keys = 50
	o := options(3, "--partitions", "auto", "--evict-db", "1", "--appendonly", "yes")
	o.Binary = released
	c := testcluster.Run(t, o)
	if split {
		noError(t, c.AwaitHealthy(testcluster.Timeout))
		must(t, c.Node(0).Client(t), "NODE", "SPLIT")
		noError(t, c.AwaitHealthy(testcluster.Timeout))
	}
	in := func(db int) *peer.Client {
		client := c.Node(0).Client(t)
		must(t, client, "SELECT", fmt.Sprint(db))
		return client
	}
	fill := func(db int) {
		client := in(db)
		for i := range keys {
			must(t, client, "SET", fmt.Sprint("key:", i), "x")
		}
	}
	expect := func(cached int64) {
		t.Helper()
		for db, want := range []int64{keys, cached} {
			if got, err := in(db).Int("DBSIZE"); got != want || err != nil {
				t.Fatalf("database %d has %d keys, want %d: %v", db, got, want, err)
			}
		}
	}
	run := func(args string, wantExit int, want string) {
		t.Helper()
		if exit, out := tool(t, append(strings.Fields(args), "--addr", c.Node(0).Addr())...); wantExit >= 0 && exit != wantExit || !strings.Contains(out, want) {
			t.Fatalf("%s: exit code %d: %s", args, exit, out)
		}
	}
	fill(0)
	fill(1)

	for _, n := range c.Nodes() {
		n.Binary = peer.Binary(t)
		noError(t, n.Restart())
		noError(t, c.AwaitHealthy(testcluster.Timeout))
		if n.Index == 0 {
			run("eviction --evict-db 1", 1, "have not been upgraded")
		}
	}
	awaitNewProtocol(t, c)
	run("doctor", -1, "cached eviction --evict-db 1 ")
	run("eviction --evict-db 1", 1, "It starts empty, and loses 50 keys")
	run("eviction --evict-db 1 --yes", 0, "stays on disk")
	expect(keys)

	if crashes {
		crashUntilSwitched(t, c, func() { expect(keys) })
	} else {
		run("eviction --evict-db 1 --yes --allow-empty", 0, "leaves the disk")
	}
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	expect(0)
	fill(1)
	run("split --yes", 0, "The cache now has 16 partitions")
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	run("eviction --evict none --yes", 1, "add --allow-empty")
	expect(keys)

	c.Kill()
	noError(t, c.Start())
	noError(t, c.AwaitHealthy(testcluster.Timeout))
	run("eviction --evict none --yes", 0, "becomes durable")
	expect(0)
}

// crashUntilSwitched kills all nodes ever later during the switch of database 1, until one attempt has been committed.
// It calls aborted after each of the other attempts.
func crashUntilSwitched(t *testing.T, c *testcluster.Cluster, aborted func()) {
	for delay := time.Millisecond; delay < testcluster.Timeout; delay *= 4 {
		admin, ended := c.Node(0).Client(t), make(chan struct{})
		go func() {
			defer close(ended)
			admin.Do("NODE", "SETKIND", "CACHE", "1") //nolint:errcheck // the crash ends the connection
		}()
		time.Sleep(delay)
		c.Kill()
		<-ended
		noError(t, c.Start())

		// A colocation rule, which matches no key, can be added only after the interrupted switch has been decided.
		if exit, out := tool(t, "colocate", fmt.Sprint("settled:", delay.Milliseconds()), "--yes", "--addr", c.Node(0).Addr()); exit != 0 {
			t.Fatalf("after a crash at %s: %s", delay, out)
		}
		info, err := c.Node(0).Client(t).Do("INFO", "persistence")
		noError(t, err)
		if strings.Contains(fmt.Sprint(info), "cached_cache_databases:db1") {
			t.Logf("the switch was committed within %s", delay)
			return
		}
		aborted()
	}
	t.Fatal("the switch was never committed")
}
