package operations

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestSaveKeepsTransactionsAcrossAFullStop stops four nodes together while clients run
// cross-partition transactions that each increment three counters.
func TestSaveKeepsTransactionsAcrossAFullStop(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(4, "--save", "3600 1", "--drain-timeout", "2"))
	counters := func(client int) []string { return strings.Fields(fmt.Sprintf("a%d b%[1]d c%[1]d", client)) }
	acknowledged := make([]atomic.Int64, c.Size())
	var work sync.WaitGroup
	for i, n := range c.Nodes() {
		conn := n.Client(t)
		work.Go(func() {
			for incrementAll(conn, counters(i)) {
				acknowledged[i].Add(1)
			}
		})
	}
	noError(t, c.Await("every client has written", time.Minute, func(n *testcluster.Node) error {
		if count := acknowledged[slices.Index(c.Nodes(), n)].Load(); count < 20 {
			return fmt.Errorf("only %d transactions", count)
		}
		return nil
	}))
	for _, n := range c.Nodes() {
		work.Go(func() {
			if err := n.Stop(time.Minute); err != nil {
				t.Error(err)
			}
		})
	}
	work.Wait()

	for _, n := range slices.Backward(c.Nodes()) {
		noError(t, n.Start())
	}
	noError(t, c.AwaitHealthy(time.Minute))
	conn := c.Node(0).Client(t)
	for i := range acknowledged {
		var got []int64
		for _, key := range counters(i) {
			value, err := conn.Int("INCRBY", key, "0")
			noError(t, err)
			got = append(got, value)
		}
		// The outcome of the last transaction is unknown.
		if want := acknowledged[i].Load(); slices.Min(got) != slices.Max(got) || got[0] < want || got[0] > want+1 {
			t.Errorf("client %d: counters are %v after %d acknowledged transactions", i, got, want)
		}
	}
	if lost := mustStatus(t, c.Node(0)).Lost; len(lost) > 0 {
		t.Errorf("partitions were recreated: %+v", lost)
	}
	noError(t, c.VerifyReplicas(time.Minute))
}

// incrementAll reports whether a transaction that increments keys was acknowledged.
func incrementAll(conn *peer.Client, keys []string) bool {
	_, err := conn.Do("MULTI")
	for _, key := range keys {
		if err == nil {
			_, err = conn.Do("INCR", key)
		}
	}
	if err != nil {
		return false
	}
	reply, err := conn.Do("EXEC")
	results, _ := reply.([]any)
	return err == nil && len(results) == len(keys)
}

// awaitAllKeys waits until the first node's replicas have applied the given number of keys.
func awaitAllKeys(t *testing.T, c *testcluster.Cluster, keys int64) {
	t.Helper()
	noError(t, c.Node(0).AwaitStatus("the first node has all keys", time.Minute, func(s *cluster.Status) bool { return s.Nodes[0].Keys == keys }))
}

func TestRecoverKeepsTheOnlySavedReplicas(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(3, "--save", "3600 1"))
	writeKeys(t, c, "k", 200)
	awaitAllKeys(t, c, 200)
	noError(t, c.Node(0).Stop(time.Minute))
	c.Kill()
	for _, n := range c.Nodes() {
		noError(t, n.Start())
	}
	noError(t, c.Node(1).AwaitStatus("status names the command", time.Minute, func(s *cluster.Status) bool {
		text := fmt.Sprint(s.Problems)
		return strings.Contains(text, "16 of 16 partitions are unavailable") && strings.Contains(text, "cached recover --saved keep")
	}))
	if exit, out := tool(t, "recover", "--addr", c.Node(1).Addr(), "--saved", "discard"); exit != 1 || !strings.Contains(out, "Their 200 keys") {
		t.Errorf("recover without a confirmation: %d %s", exit, out)
	}
	if exit, out := tool(t, "recover", "--addr", c.Node(1).Addr(), "--saved", "keep", "--yes"); exit != 0 {
		t.Fatal(out)
	}
	checkKeys(t, c.Node(1), "k", 200)
	checkEvent(t, c.Node(1), `a forced recovery restarted partitions.*default.*127\.0\.0\.1`)
}

// checkEvent checks that a line of the node's timeline matches a regular expression.
func checkEvent(t *testing.T, n *testcluster.Node, pattern string) {
	t.Helper()
	if _, out := tool(t, "events", "--addr", n.Addr()); !regexp.MustCompile(pattern).MatchString(out) {
		t.Errorf("no event matches %q:\n%s", pattern, out)
	}
}

func TestRecoverTheOnlyNodeThatReturnsFromAFullStop(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(3, "--appendonly", "yes"))
	last := c.Node(0)
	writeKeys(t, c, "k", 200)
	awaitAllKeys(t, c, 200)
	if exit, out := tool(t, "prepare-stop", "--addr", last.Addr()); exit != 0 {
		t.Fatal(out)
	}
	for _, n := range c.Nodes() {
		noError(t, n.Stop(time.Minute))
	}
	noError(t, last.Start())
	noError(t, last.AwaitStatus("status names the command", time.Minute, func(s *cluster.Status) bool {
		return strings.Contains(fmt.Sprint(s.Problems), "cached recover --lost n2,n3")
	}))
	if exit, out := tool(t, "recover", "--addr", last.Addr(), "--lost", "n2,n3", "--yes"); exit != 0 || !strings.Contains(out, "number of keys is unknown") {
		t.Fatal(out)
	}
	checkKeys(t, last, "k", 200)
}

func TestClusterKeepsKeysByDefaultWhenNodesStopInTurn(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, options(3, "--drain-timeout", "2"))
	writeKeys(t, c, "before", 200)
	for i, n := range c.Nodes() {
		noError(t, n.Stop(time.Minute))
		// The first stop could be part of a rolling restart.
		if files, _ := filepath.Glob(filepath.Join(n.Dir(), "cluster-*", "saved")); len(files) != min(i, 1) {
			t.Errorf("%s saved %v", n.ID, files)
		}
		if i == 0 {
			_, err := c.Node(1).Do("SET", "between", "v")
			noError(t, err)
		}
	}
	noError(t, c.Start())
	noError(t, c.AwaitHealthy(time.Minute))
	checkKeys(t, c.Node(0), "before", 200)
	if n, err := c.Node(0).Client(t).Int("EXISTS", "between"); err != nil || n != 1 {
		t.Errorf("the write between two stops is lost (%v)", err)
	}
}

func TestWALsKeepKeysWhenTheLastNodeToStopLosesItsDisk(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, DefaultPartitions: true,
		Args: []string{"--appendonly", "yes", "--drain-timeout", "2"}})
	noError(t, c.Start())
	writeKeys(t, c, "k", 200)
	for _, n := range c.Nodes() {
		noError(t, n.Stop(time.Minute))
	}

	noError(t, c.Node(2).Wipe())
	noError(t, c.Start())
	noError(t, c.AwaitHealthy(time.Minute))
	checkKeys(t, c.Node(2), "k", 200)
}
