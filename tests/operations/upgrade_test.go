package operations

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// lastRelease is the commit of the release that users upgrade from.
const lastRelease = "91a1520"

// earlier builds cached at a commit and returns the binary's path. RELEASE names a binary to use instead.
// If the git history lacks the commit, the test is skipped, or fails if CI is set.
func earlier(t *testing.T, commit string) string {
	t.Helper()
	if binary := os.Getenv("RELEASE"); binary != "" {
		return binary
	}
	root, err := peer.Root()
	noError(t, err)
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatalf("CI needs the full git history, but commit %s is missing: %v: %s", commit, err, out)
		}
		t.Skipf("commit %s is not in the git history: %v: %s", commit, err, out)
	}
	dir := t.TempDir()
	sh := suite.EndWithParent(exec.CommandContext(t.Context(), "sh", "-c", `git -C "$1" archive "$2" | tar x && go build -trimpath -pgo=off -o cached ./cmd/cached`, "sh", root, commit))
	sh.Dir = dir
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "cached")
}

// TestAnUpgradeUnderLoad upgrades a cluster of the last release node by node, with one rollback, while
// clients write and memory is full. No acknowledged write to a protected prefix may be lost, and
// the replicas of both versions must evict the same keys.
func TestAnUpgradeUnderLoad(t *testing.T) {
	suite.Long(t)
	released, current := earlier(t, lastRelease), peer.Binary(t)
	evicting := []string{"--maxmemory", "64mb", "--maxmemory-policy", "allkeys-adaptive"}
	type step struct {
		node   int
		binary string
	}
	direct := []step{{0, current}, {1, current}, {2, current}}
	withRollback := []step{{0, current}, {1, current}, {0, released}, {0, current}, {2, current}}
	for _, tc := range []struct {
		name  string
		args  []string
		full  bool
		steps []step
	}{
		{"full memory", evicting, true, withRollback},
		{"appendonly", []string{"--appendonly", "yes"}, false, withRollback},
		// No rollback here, because the released binary exceeds a small maxmemory while it replays its WAL.
		{"full memory and appendonly", append([]string{"--appendonly", "yes"}, evicting...), true, direct},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			o := options(3, tc.args...)
			o.Binary = released
			c := testcluster.Run(t, o)
			for _, prefix := range []string{"set:", "count:"} { // the keys that the load checks
				must(t, c.Node(0).Client(t), "PREFIX", "SET", prefix, "POLICY", "noeviction", "QUOTA", "5%")
			}
			next := 0
			if tc.full {
				next = fillUntilEviction(t, c.Node(0), next)
			}
			l := startLoad(t, c, 6, false)
			l.wrote(1000)
			for _, step := range tc.steps {
				n := c.Node(step.node)
				n.Binary = step.binary
				noError(t, n.Restart())
				if tc.full {
					next = fillUntilEviction(t, n, next)
				}
				l.wrote(1000)
				noError(t, c.VerifyReplicas(testcluster.Timeout))
			}
			l.end()
			l.check(c.Node(0))
		})
	}
}

// fillUntilEviction writes batches of new keys, numbered from next, until a batch causes evictions.
// It returns the next unused number.
func fillUntilEviction(t *testing.T, n *testcluster.Node, next int) int {
	t.Helper()
	const batch = 1000
	filler := peer.Loader{Key: peer.Keys20, Value: peer.Fixed(4000), Depth: 50}
	client := n.Client(t)
	for range 200 { // about 14 batches fill the memory
		before, err := client.Int("DBSIZE")
		noError(t, err)
		noError(t, filler.Load(n.Addr(), next, next+batch))
		next += batch
		after, err := client.Int("DBSIZE")
		noError(t, err)
		if after < before+batch {
			t.Logf("%d keys remain after %d were written", after, next)
			return next
		}
	}
	t.Fatalf("no key was evicted after %d writes", next)
	return 0
}
