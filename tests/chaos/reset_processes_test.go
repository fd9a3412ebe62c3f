package chaos

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestResetInvalidatesClientSideCaches(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, Args: []string{
		"--replicas", "1", "--partition-loss-policy", "reset", "--dead-after", "8", "--appendonly", "yes"}})
	check(c.AwaitHealthy(time.Minute))
	const key = "tracked"
	paused, err := c.Leader(key)
	check(err)
	other := c.Node((paused.Index + 1) % 3)
	client := harness.DialWire(t, other.Addr())
	client.AwaitReply(t, "SET "+key+" old", "OK")
	var caches []*harness.Wire
	for _, n := range []*testcluster.Node{other, paused} {
		cache := harness.DialWire(t, n.Addr())
		cache.Do(t, "HELLO 3")
		cache.Do(t, "CLIENT TRACKING ON")
		readUntilCached(t, cache, key)
		caches = append(caches, cache)
	}
	late := harness.DialWire(t, paused.Addr())

	check(paused.Pause())
	client.AwaitReply(t, "EXISTS "+key, "(integer) 0")
	late.Send("GET", key) // the node reads this before it learns of the reset
	check(paused.Resume())
	if reply := late.Reply(t); strings.Contains(reply, `"old"`) {
		t.Error("the returning node served the old value")
	}
	for _, cache := range caches {
		check(cache.Conn.SetReadDeadline(time.Now().Add(time.Minute)))
		if push := cache.Reply(t); !strings.Contains(push, "invalidate") {
			t.Errorf("got %q, want an invalidation", push)
		}
	}
	check(c.AwaitHealthy(2 * time.Minute))
	late.AwaitReply(t, "EXISTS "+key, "(integer) 0")
	if resets := harness.InfoField(t, other.Client(t), "cluster", "cached_cluster_partitions_reset_total"); resets == "0" || resets == "" {
		t.Errorf("the metric is %q", resets)
	}
	if !other.Logged("the partition had no majority for longer than the dead-after timeout") {
		t.Error("the reset was not logged")
	}
	if logs, _ := filepath.Glob(filepath.Join(paused.Dir(), "*", "wal.reset", "*", "*.wal")); len(logs) == 0 {
		t.Error("no log was moved aside")
	}
}

// readUntilCached reads a key until no invalidation follows. The first reads are invalidated, because the
// node has not yet subscribed to the leader's changes.
func readUntilCached(t *testing.T, cache *harness.Wire, key string) {
	t.Helper()
	for range 100 {
		cache.Send("GET", key)
		time.Sleep(400 * time.Millisecond)
		cache.Send("PING")
		var replies []string
		for reply := cache.Reply(t); reply != "PONG"; reply = cache.Reply(t) {
			replies = append(replies, reply)
		}
		if len(replies) == 1 && replies[0] == `"old"` {
			return
		}
	}
	t.Fatal("the key cannot be cached")
}
