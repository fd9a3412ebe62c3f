package operations

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// The tests in this file start nodes with as much data as fits into maxmemory.
const (
	fullMemory = 64 << 20
	fullKeys   = 75_000 // more than fit
)

var fullLoader = peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000), Depth: 50}

// checkPeakRSS checks every node's peak RSS since its last start.
func checkPeakRSS(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	if runtime.GOOS != "linux" {
		return
	}
	for _, n := range c.Nodes() {
		peak, err := n.Process().PeakRSS()
		noError(t, err)
		t.Logf("the peak RSS of %s is %.1f MiB", n.ID, float64(peak)/(1<<20))
		if peak > fullMemory+beside {
			t.Errorf("the peak RSS of %s is %d KiB, want at most %d", n.ID, peak>>10, (fullMemory+beside)>>10)
		}
	}
}

// checkEvenEvictions replaces a third of a full cluster's keys, and checks that no partition shrinks
// much more than the others.
func checkEvenEvictions(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	n := c.Node(0)
	noError(t, fullLoader.Load(n.Addr(), fullKeys, fullKeys+fullKeys/4))
	partitions, err := n.Partitions()
	noError(t, err)
	var keys []int64
	for _, p := range partitions {
		keys = append(keys, p.Keys)
	}
	t.Logf("keys per partition: %d", keys)
	if slices.Min(keys) < slices.Max(keys)*2/3 {
		t.Errorf("evictions are uneven: the partitions have %d keys", keys)
	}
}

// fillUntilOOM writes keys until the node refuses one, and returns their number.
func fillUntilOOM(t *testing.T, n *testcluster.Node) int64 {
	t.Helper()
	err := fullLoader.Load(n.Addr(), 0, fullKeys)
	if err == nil || !strings.Contains(err.Error(), "OOM") {
		t.Fatalf("the writes ended with %v, want OOM", err)
	}
	keys, err := n.Client(t).Int("DBSIZE")
	noError(t, err)
	return keys
}

func TestImportWithoutEvictionStaysWithinMaxMemory(t *testing.T) {
	suite.Long(t)
	for _, persistence := range [][]string{{"--save", "3600 1"}, {"--appendonly", "yes"}} {
		t.Run(persistence[0][2:], func(t *testing.T) {
			o := options(3, append(persistence, "--maxmemory", "64mb")...)
			o.Mode = testcluster.Bootstrap
			c := testcluster.Prepare(t, o)
			n := c.Node(0)
			single := testcluster.Run(t, testcluster.Options{Nodes: 1, Mode: testcluster.Standalone, Args: append(slices.Clone(n.Args), "--dir", n.Dir())}).Node(0)
			keys := fillUntilOOM(t, single)
			noError(t, single.Stop(time.Minute))

			noError(t, c.Start())
			noError(t, c.AwaitSettled(testcluster.Timeout))
			awaitAllKeys(t, c, keys)
			checkPeakRSS(t, c)
		})
	}
}

func TestEnablingAppendOnlyOnAFullClusterStaysWithinMaxMemory(t *testing.T) {
	suite.Long(t)
	c := testcluster.Run(t, options(3, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-adaptive"))
	noError(t, c.AwaitSettled(testcluster.Timeout))
	noError(t, fullLoader.Load(c.Node(0).Addr(), 0, fullKeys))
	for _, n := range c.Nodes() {
		checkPeakRSS(t, c) // a restart resets the peak
		noError(t, n.Restart("--appendonly", "yes"))
	}
	noError(t, c.AwaitSettled(testcluster.Timeout))
	checkEvenEvictions(t, c)
	checkPeakRSS(t, c)
}

func TestFullClusterEvictsEvenlyAfterAFullStop(t *testing.T) {
	suite.Long(t)
	for _, policy := range []string{"allkeys-adaptive", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			c := testcluster.Run(t, options(3, "--maxmemory", "64mb", "--maxmemory-policy", policy, "--save", "3600 1"))
			noError(t, c.AwaitSettled(testcluster.Timeout))
			noError(t, fullLoader.Load(c.Node(0).Addr(), 0, fullKeys))
			if exit, out := tool(t, "prepare-stop", "--addr", c.Node(0).Addr()); exit != 0 {
				t.Fatal(out)
			}
			for _, n := range c.Nodes() {
				noError(t, n.Stop(time.Minute))
			}
			noError(t, c.Start())
			noError(t, c.AwaitSettled(testcluster.Timeout))
			checkEvenEvictions(t, c)
			checkPeakRSS(t, c)
		})
	}
}
