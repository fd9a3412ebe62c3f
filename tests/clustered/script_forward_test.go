package clustered

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestEvalSHAWorksOnEveryPartitionAfterEval(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Args: []string{"--cluster-max-write", "1mb"}})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	admin, limited := nodes.Node(0).Client(t), nodes.Node(0).Client(t)
	harness.Must(t, admin, "ACL", "SETUSER", "limited", "on", "nopass", "~*", "+@all", "-eval")
	harness.Must(t, limited, "AUTH", "limited", "any")
	run := func(c *peer.Client, inMulti bool, args ...string) any {
		if !inMulti {
			return harness.Must(t, c, args...)
		}
		harness.Must(t, c, "MULTI")
		harness.Must(t, c, args...)
		return harness.Must(t, c, "EXEC").([]any)[0]
	}
	for i := range 64 {
		evalInMulti, evalSHAInMulti := i&1 != 0, i&2 != 0
		body := fmt.Sprintf("return redis.call('INCRBY', KEYS[1], %d)", i)
		run(admin, evalInMulti, "EVAL", body, "1", fmt.Sprint("first", i))
		hash := fmt.Sprintf("%x", sha1.Sum([]byte(body)))
		if got := run(limited, evalSHAInMulti, "EVALSHA", hash, "1", fmt.Sprint("second", 7*i)); got != int64(i) {
			t.Errorf("EVAL in MULTI: %v, EVALSHA in MULTI: %v: got %v, want %d", evalInMulti, evalSHAInMulti, got, i)
		}
	}

	const body = "return #KEYS"
	hash := fmt.Sprintf("%x", sha1.Sum([]byte(body)))
	runsEverywhere := func(when string) {
		for i := range 64 {
			if got := run(limited, i&1 != 0, "EVALSHA", hash, "2", fmt.Sprint("a", i), fmt.Sprint("a", i&^2)); got != int64(2) {
				t.Fatalf("%s: EVALSHA returned %v", when, got)
			}
		}
	}
	harness.Must(t, admin, "EVAL", body, "0")
	for i := range 600 {
		harness.Must(t, admin, "EVAL", fmt.Sprint("return ", i), "0")
		harness.Must(t, admin, "EVALSHA", hash, "0")
	}
	runsEverywhere("after other scripts have filled the cache")

	remote := keyLedByNode(t, nodes, 1)
	harness.Must(t, admin, "MULTI")
	for i := range 600 { // evicts the forwarded script from the leader's cache
		harness.Must(t, admin, "EVAL", fmt.Sprint("return -", i), "1", remote)
	}
	harness.Must(t, admin, "EVALSHA", hash, "1", remote)
	if got := harness.Must(t, admin, "EXEC").([]any)[600]; got != int64(1) {
		t.Errorf("EVALSHA after an eviction on the leader returned %v", got)
	}

	harness.Must(t, admin, "SCRIPT", "FLUSH")
	harness.Must(t, admin, "MULTI")
	harness.Must(t, admin, "EVAL", body, "1", remote)
	for range 3 {
		harness.Must(t, admin, "SET", remote, strings.Repeat("x", 512<<10))
	}
	if got, err := admin.Do("EXEC"); err == nil {
		t.Fatalf("EXEC above cluster-max-write returned %v", got)
	}
	runsEverywhere("after the cluster has rejected the transaction with EVAL")

	nodes.Node(1).Kill()
	runsEverywhere("during a failover")
	if err := errors.Join(nodes.Node(1).Start(), nodes.AwaitSettled(testcluster.Timeout)); err != nil {
		t.Fatal(err)
	}
	runsEverywhere("after a leader has restarted with an empty cache")
}

// keyLedByNode returns a key whose partition node i leads.
func keyLedByNode(t *testing.T, nodes *testcluster.Cluster, i int) string {
	t.Helper()
	for n := range 200 {
		key := fmt.Sprint("key", n)
		if leader, err := nodes.Leader(key); err == nil && leader == nodes.Node(i) {
			return key
		}
	}
	t.Fatalf("node %d leads no partition", i)
	return ""
}
