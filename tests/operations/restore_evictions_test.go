package operations

import (
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestRestoreCountsTheEvictionsOfAllNodes(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	const keys = 8000
	from, _ := harness.StartCached(t)
	noError(t, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(16_000)}.Load(from.Addr, 0, keys))
	path := filepath.Join(t.TempDir(), "b")
	if exit, out := tool(t, "backup", path, "--addr", from.Addr); exit != 0 {
		t.Fatalf("cached backup: %s", out)
	}

	to := testcluster.Run(t, options(2, "--partitions", "16", "--replicas", "1", "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru", "--leaders-follow-traffic", "no"))
	noError(t, to.AwaitSettled(testcluster.Timeout))
	exit, out := tool(t, "restore", path, "--keys-only", "--addr", to.Node(0).Addr())
	match := regexp.MustCompile(`(\d+) keys were evicted`).FindStringSubmatch(out)
	if exit != 0 || match == nil {
		t.Fatalf("cached restore: %s", out)
	}
	left, err := to.Node(0).Client(t).Int("DBSIZE")
	noError(t, err)

	// One node has evicted about half. Evictions can continue after the report.
	if reported, _ := strconv.ParseInt(match[1], 10, 64); reported < (keys-left)*3/4 || reported > (keys-left)*5/4 {
		t.Errorf("%d evictions were reported, and %d keys are gone", reported, keys-left)
	}
}
