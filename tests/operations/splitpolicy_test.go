package operations

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/placement"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestSplitAndColocateCommands(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(1, "--partitions", "auto", "--replicas", "1", "--leaders-follow-traffic", "no", "--cluster-max-write", "1mb"))
	client := c.Node(0).Client(t)
	worker, stopped := c.Node(0).Client(t), make(chan struct{})
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer close(stopped)
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			worker.Do("EVAL", "return redis.call('EXISTS', KEYS[1]) + redis.call('EXISTS', 'job:1')", "1", "queue:a") //nolint:errcheck // only the traffic matters
		}
	}()
	defer func() { stop(); <-stopped }()
	noError(t, c.Node(0).AwaitStatus("the scripts are counted", time.Minute, func(s *cluster.Status) bool { return s.Split.Rates.ManyTransactions() }))
	for i := range 4 {
		must(t, client, "SET", fmt.Sprint("large:", i), strings.Repeat("x", 400<<10))
	}
	must(t, client, "SET", "cart:1", "x")
	must(t, client, "ACL", "SETUSER", "limited", "on", ">secret", "+@all", "-hotkeys")
	spare, err := c.Add("--partitions", "16")
	noError(t, err)
	noError(t, spare.AwaitReady(time.Minute))
	noError(t, spare.AwaitStatus("the cluster waits", time.Minute, func(s *cluster.Status) bool {
		return s.Split != nil && s.Split.Reason == placement.SplitDelayed
	}))
	noError(t, spare.AwaitStatus("the scripts are detected", time.Minute, func(*cluster.Status) bool {
		proposal, _ := spare.Do("NODE", "COLOCATION")
		return strings.Contains(fmt.Sprintf("%s", proposal), `"added":["job:","queue:"]`)
	}))
	if got, err := spare.Do("CONFIG", "GET", "partitions"); !strings.Contains(fmt.Sprintf("%s", got), "auto") {
		t.Errorf("CONFIG GET partitions: %v, %v", got, err)
	}
	for _, step := range []struct {
		args, want string
		exit       int
	}{
		{"split --dry-run --yes", "capacity  grows", 0},
		{"split --dry-run", "colocate  job: (0 keys", 0},
		{"colocate --dry-run", "colocate  queue: (0 keys", 0},
		{"split --dry-run --user limited --pass secret", "cannot be shown", 0},
		{"split", "no changes were made", 1},
		{"split --yes --timeout 2m", "now has 16 partitions", 0},
		{"split", "already been split", 0},
		{"colocate", "no new rule", 0},
		{"colocate large: --yes", "cached migrate", 1},
		{"colocate {cart}", "contains a brace", 2},
		{"colocate cart:", "no changes were made", 1},
		{"colocate cart: --dry-run --yes", "cart: (1 keys", 0},
		{"colocate cart: --yes", "The rules are now: cart: job: queue:\n", 0},
		{"colocate cart:1", "already colocated", 0},
	} {
		if exit, out := tool(t, append(strings.Fields(step.args), "--addr", c.Node(0).Addr())...); exit != step.exit || !strings.Contains(out, step.want) {
			t.Fatalf("%s: exit code %d: %s", step.args, exit, out)
		}
	}
}

func TestShortTagsAreProposedUnlessTheyMatchOtherKeys(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	node := testcluster.Run(t, options(1, "--partitions", "auto", "--replicas", "1")).Node(0)
	client := node.Client(t)
	must(t, client, "SET", "page:1", strings.Repeat("x", 100<<10))
	awaitProposal := func(want string) {
		t.Helper()
		noError(t, node.AwaitStatus("the proposal contains "+want, time.Minute, func(*cluster.Status) bool {
			for range 20 {
				must(t, client, "EVAL", "return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])", "2", "account:{b}", "account:{c}")
			}
			proposal, _ := client.Do("NODE", "COLOCATION")
			return strings.Contains(fmt.Sprintf("%s", proposal), want)
		}))
	}
	const proposed, skipped = `"added":["b","c"]`, `"added":null,"skipped":[{"prefix":"b","why":"rules for such short names`

	must(t, client, "SET", "config", "x")
	awaitProposal(proposed)
	for i := range 20 {
		must(t, client, "SET", fmt.Sprint("cache:", i), "x")
	}
	awaitProposal(skipped)
	must(t, client, "FLUSHALL")
	must(t, client, "SET", "page:1", strings.Repeat("x", 100<<10))
	awaitProposal(proposed)
	must(t, client, "PREFIX", "SET", "cache:", "POLICY", "allkeys-lru")
	awaitProposal(skipped)
}
