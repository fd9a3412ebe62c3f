package operations

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// lastRelease is the version that users upgrade from.
const lastRelease = "0.7.0"

// releaseCommits maps each released version to its commit.
var releaseCommits = map[string]string{"0.1.0": "de90049", "0.2.0": "91a1520", "0.3.0": "91e9fc5", "0.4.0": "ea14184", "0.5.0": "c833315", "0.6.0": "25007d4", "0.7.0": "bdd64bc"}

// earlier builds a released version of cached and returns the binary's path. RELEASE names a binary to use instead.
// If the git history lacks the release, the test is skipped, or fails if CI is set.
func earlier(t *testing.T, version string) string {
	t.Helper()
	commit := releaseCommits[version]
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

// TestAnUpgradeUnderLoad upgrades a cluster of an earlier release node by node, with one rollback, while
// clients read, write, run scripts and transactions, and process jobs, and while memory is full.
// No read may be stale, no job or acknowledged write to a protected prefix may be lost, the
// replicas of both versions must evict the same keys, and the status must name the nodes that are behind.
func TestAnUpgradeUnderLoad(t *testing.T) {
	suite.Long(t)
	evicting := []string{"--maxmemory", "64mb", "--maxmemory-policy", "allkeys-adaptive"}
	durable := []string{"--appendonly", "yes"}
	auto := []string{"--partitions", "auto"}
	colocating := []string{"--colocate", "app:queue: " + sessionPrefix, "--auto-split", "no"}
	// With four nodes, no node has every partition. The values are maxmemory, or empty to keep that of the case.
	three, four, unequal := make([]string, 3), make([]string, 4), []string{"64mb", "128mb", "64mb", "96mb"}
	type step struct {
		node     int
		rollback bool
	}
	direct := []step{{node: 0}, {node: 1}, {node: 2}}
	withRollback := []step{{node: 0}, {node: 1}, {node: 0, rollback: true}, {node: 0}, {node: 2}}
	directOnFour := append(slices.Clone(direct), step{node: 3})
	withRollbackOnFour := append(slices.Clone(withRollback), step{node: 3})
	cases := []struct {
		name  string
		from  string
		args  []string
		nodes []string
		split bool
		full  bool
		steps []step
	}{
		{"full memory before a split", lastRelease, slices.Concat(auto, evicting), three, false, true, withRollback},
		{"appendonly after a split", lastRelease, slices.Concat(auto, durable), three, true, false, withRollback},
		{"full memory and colocated queues", lastRelease, slices.Concat(auto, evicting, colocating), four, true, true, directOnFour},
		{"full memory on unequal nodes", lastRelease, evicting, unequal, false, true, directOnFour},
		{"colocated on unequal nodes with appendonly", lastRelease, slices.Concat(durable, evicting, colocating), unequal, false, true, withRollbackOnFour},
		{"full memory and appendonly", lastRelease, slices.Concat(durable, evicting), three, false, true, direct},
		{"skipping a release", "0.5.0", slices.Concat(durable, evicting), three, false, true, direct},
		{"skipping two releases", "0.4.0", slices.Concat(durable, evicting), three, false, true, direct},
		{"skipping three releases", "0.3.0", slices.Concat(durable, evicting), three, false, true, direct},
		// No rollback here, because 0.2.0 exceeds a small maxmemory while it replays its WAL.
		{"skipping four releases", "0.2.0", slices.Concat(durable, evicting), three, false, true, direct},
	}
	cases = cases[:suite.Nightly(4, len(cases))]
	// Build before any cluster starts, so that the compiler does not compete with it for CPU time.
	released := map[string]string{}
	for _, tc := range cases {
		if released[tc.from] == "" {
			released[tc.from] = earlier(t, tc.from)
		}
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			o := options(len(tc.nodes), tc.args...)
			o.Binary = released[tc.from]
			o.Setup = func(n *testcluster.Node) error {
				if size := tc.nodes[n.Index]; size != "" {
					n.Args = append(n.Args, "--maxmemory", size)
				}
				return nil
			}
			c := testcluster.Run(t, o)
			for _, prefix := range []string{"set:", "count:", "app:"} { // the keys that the load checks
				must(t, c.Node(0).Client(t), "PREFIX", "SET", prefix, "POLICY", "noeviction", "QUOTA", "5%")
			}
			if tc.split {
				noError(t, c.AwaitHealthy(testcluster.Timeout))
				must(t, c.Node(0).Client(t), "NODE", "SPLIT")
				noError(t, c.AwaitHealthy(testcluster.Timeout))
			}
			storeSessions(t, c.Node(0))
			next := 0
			if tc.full {
				next = fillUntilEviction(t, c.Node(0), next)
			}
			// Four nodes need much more CPU time, so they get less load except at night.
			light, writers := len(tc.nodes) > suite.Nightly(3, 4), 6
			if light {
				writers = 1
			}
			l := startLoad(t, c, writers, false)
			app := &application{t: t, cluster: c}
			if tc.from == lastRelease {
				app.start()
			}
			l.wrote(1000)
			app.awaitProgress()
			for i, step := range tc.steps {
				n := c.Node(step.node)
				n.Binary = peer.Binary(t)
				var flags []string
				if step.rollback {
					n.Binary = released[tc.from]
				} else if step.node < 2 {
					flags = []string{"--partitions", "auto"} // as in compose.yaml; an existing cluster ignores it
				}
				app.avoid(n)
				noError(t, n.Restart(flags...))
				app.avoid(nil)
				if tc.full {
					next = fillUntilEviction(t, n, next)
					if !light && (tc.from != "0.2.0" || i == len(tc.steps)-1) { // a leader of 0.2.0 does not evict for a large write
						copyLargeValue(t, c)
					}
				}
				l.wrote(1000)
				app.awaitProgress()
				checkSessions(t, c)
				noError(t, c.VerifyReplicas(testcluster.Timeout))
				if !step.rollback && os.Getenv("RELEASE") == "" {
					checkNodesBehind(t, c, n, tc.from)
				}
			}
			l.end()
			l.check(c.Node(0))
			app.check()
		})
	}
}

// copyLargeValue makes every node of a full cluster ask the others for temporary memory.
func copyLargeValue(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	value, first := strings.Repeat("v", 3<<20), c.Node(0).Client(t)
	must(t, first, "PREFIX", "SET", "large:", "POLICY", "noeviction")
	must(t, first, "SET", "large:{a}", value)
	for _, n := range c.Nodes() {
		client := n.Client(t)
		must(t, client, "BITOP", "OR", "large:{b}", "large:{a}")
		if got, err := client.Do("GET", "large:{b}"); got != value {
			t.Errorf("the copy differs on %s: %v", n.ID, err)
		}
	}
	must(t, first, "DEL", "large:{a}", "large:{b}")
}

// checkNodesBehind checks that the status of an upgraded node names exactly the nodes that still run the old version.
// It must name none while this source still has the version number of that release.
func checkNodesBehind(t *testing.T, c *testcluster.Cluster, upgraded *testcluster.Node, old string) {
	t.Helper()
	status, err := upgraded.Status()
	noError(t, err)
	notes := strings.Join(status.Notes, "\n")
	for _, n := range c.Nodes() {
		if behind := n.Binary != upgraded.Binary && old != server.Version; strings.Contains(notes, n.ID+" ("+old+")") != behind {
			t.Errorf("node %s runs %s: %t, but the status has these notes:\n%s", n.ID, old, behind, notes)
		}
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
		if after < before+batch-int64(len(appQueues)) { // an empty queue has no key
			t.Logf("%d keys remain after %d were written", after, next)
			return next
		}
	}
	t.Fatalf("no key was evicted after %d writes", next)
	return 0
}
