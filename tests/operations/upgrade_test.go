package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// A live cluster upgrades only from the previous release.
const (
	lastRelease       = meta.OldestRelease
	lastReleaseCommit = "af82b0d"
)

// buildLastRelease returns the path of the previous release's binary. RELEASE names a binary to use instead.
// If the git history lacks the release, the test is skipped, or fails if CI is set.
func buildLastRelease(t *testing.T) string {
	t.Helper()
	if binary := os.Getenv("RELEASE"); binary != "" {
		return binary
	}
	root, err := peer.Root()
	noError(t, err)
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", lastReleaseCommit+"^{commit}").CombinedOutput(); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatalf("CI needs the full git history, but commit %s is missing: %v: %s", lastReleaseCommit, err, out)
		}
		t.Skipf("commit %s is not in the git history: %v: %s", lastReleaseCommit, err, out)
	}
	dir := t.TempDir()
	sh := suite.EndWithParent(exec.CommandContext(t.Context(), "sh", "-c", `git -C "$1" archive "$2" | tar x && go build -trimpath -pgo=off -o cached ./cmd/cached`, "sh", root, lastReleaseCommit))
	sh.Dir = dir
	if out, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", lastReleaseCommit, err, out)
	}
	return filepath.Join(dir, "cached")
}

// TestAnUpgradeUnderLoad upgrades a cluster of the previous release node by node, with one rollback, while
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
	// As in compose.yaml, some upgraded nodes get "partitions auto", which an existing cluster ignores.
	first, second := upgradeStep{node: 0, flags: auto}, upgradeStep{node: 1, flags: auto}
	direct := []upgradeStep{first, second, {node: 2}}
	withRollback := []upgradeStep{first, second, {node: 0, rollback: true}, first, {node: 2}}
	directOnFour := append(slices.Clone(direct), upgradeStep{node: 3})
	withRollbackOnFour := append(slices.Clone(withRollback), upgradeStep{node: 3})
	cases := []struct {
		name  string
		args  []string
		nodes []string
		split bool
		full  bool
		steps []upgradeStep
	}{
		{"full memory before a split", slices.Concat(auto, evicting), three, false, true, withRollback},
		{"appendonly after a split", slices.Concat(auto, durable), three, true, false, withRollback},
		{"full memory and colocated queues", slices.Concat(auto, evicting, colocating), four, true, true, directOnFour},
		{"full memory on unequal nodes", evicting, unequal, false, true, directOnFour},
		{"colocated on unequal nodes with appendonly", slices.Concat(durable, evicting, colocating), unequal, false, true, withRollbackOnFour},
		{"full memory and appendonly", slices.Concat(durable, evicting), three, false, true, direct},
	}
	cases = cases[:suite.Nightly(4, len(cases))]
	// Build before any cluster starts, so that the compiler does not compete with it for CPU time.
	released := buildLastRelease(t)
	// These clusters have the default timeouts, so they finish before the others compete for CPU time.
	t.Run("unchanged configuration", func(t *testing.T) {
		t.Run("from init", func(t *testing.T) {
			t.Parallel()
			upgradeInitCluster(t, released)
		})
		t.Run("defaults", func(t *testing.T) {
			t.Parallel()
			upgradeDefaultCluster(t, released)
		})
	})
	for _, split := range []bool{false, true} {
		t.Run(fmt.Sprint("the cache leaves the disk with split ", split), func(t *testing.T) {
			t.Parallel()
			switchAfterUpgrade(t, released, split, false)
		})
		t.Run(fmt.Sprint("all nodes crash while the cache leaves the disk with split ", split), func(t *testing.T) {
			t.Parallel()
			switchAfterUpgrade(t, released, split, true)
		})
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			o := options(len(tc.nodes), tc.args...)
			o.Binary = released
			o.Setup = func(n *testcluster.Node) error {
				if size := tc.nodes[n.Index]; size != "" {
					n.Args = append(n.Args, "--maxmemory", size)
				}
				return nil
			}
			c := testcluster.Run(t, o)
			protectLoad(t, c)
			if tc.split {
				noError(t, c.AwaitHealthy(testcluster.Timeout))
				must(t, c.Node(0).Client(t), "NODE", "SPLIT")
				noError(t, c.AwaitHealthy(testcluster.Timeout))
			}
			// Four nodes need much more CPU time, so they get less load except at night.
			light := len(tc.nodes) > suite.Nightly(3, 4)
			upgrade{steps: tc.steps, full: tc.full, light: light, dial: (*testcluster.Node).Dial}.run(t, c)
		})
	}
}

// upgrade is a series of restarts under load.
type upgrade struct {
	steps   []upgradeStep
	full    bool                                          // keeps the memory full
	light   bool                                          // reduces the load
	cacheDB int                                           // gets the keys that fill the memory
	dial    func(*testcluster.Node) (*peer.Client, error) // connects the application
}

// upgradeStep restarts a node with the new binary, or with the old one for a rollback.
type upgradeStep struct {
	node     int
	rollback bool
	flags    []string
}

// run upgrades a cluster of the previous release, in which the keys of the load must be protected.
func (u upgrade) run(t *testing.T, c *testcluster.Cluster) {
	released := c.Node(0).Binary
	cache := func(n *testcluster.Node) *peer.Client {
		client := n.Client(t)
		must(t, client, "SELECT", fmt.Sprint(u.cacheDB))
		return client
	}
	cachedKeys := func(n *testcluster.Node) int64 {
		count, err := cache(n).Int("DBSIZE")
		noError(t, err)
		return count
	}
	storeSessions(t, c.Node(0))
	next := 0
	if u.full {
		next = fillUntilEviction(t, cache(c.Node(0)), next)
	}
	writers := 6
	if u.light {
		writers = 1
	}
	l := startLoad(t, c, writers, false)
	app := &application{t: t, cluster: c, dial: u.dial}
	app.start()
	l.wrote(1000)
	app.awaitProgress()
	for _, step := range u.steps {
		n := c.Node(step.node)
		before := cachedKeys(n)
		n.Binary = peer.Binary(t)
		if step.rollback {
			n.Binary = released
		}
		app.avoid(n)
		noError(t, n.Restart(step.flags...))
		app.avoid(nil)
		if after := cachedKeys(n); after < before*3/4 { // a resync needs memory, so a full cluster evicts some keys
			t.Errorf("the restart of %s left %d of %d keys", n.ID, after, before)
		}
		if u.full {
			next = fillUntilEviction(t, cache(n), next)
			if !u.light {
				copyLargeValue(t, c)
			}
		}
		l.wrote(1000)
		app.awaitProgress()
		checkSessions(t, c)
		noError(t, c.VerifyReplicas(testcluster.Timeout))
		if !step.rollback && os.Getenv("RELEASE") == "" {
			checkNodesBehind(t, c, n, lastRelease)
		}
		checkDatabaseRulesWait(t, c, n, released)
	}
	awaitNewProtocol(t, c)
	l.wrote(1000)
	app.awaitProgress()
	l.end()
	l.check(c.Node(0))
	app.check()
	checkSessions(t, c)
}

func awaitNewProtocol(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes() {
		noError(t, n.AwaitStatus("the new protocol", testcluster.Timeout, func(s *cluster.Status) bool { return s.Feature > meta.OldestProtocol }))
	}
}

// protectLoad exempts the keys that an upgrade checks from eviction.
func protectLoad(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	client := c.Node(0).Client(t)
	for _, prefix := range []string{"set:", "count:", "app:"} {
		must(t, client, "PREFIX", "SET", prefix, "POLICY", "noeviction", "QUOTA", "5%")
	}
	must(t, client, "PREFIX", "SET", sessionPrefix, "POLICY", "noeviction")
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

// checkDatabaseRulesWait checks that a node refuses ACL rules for databases while the cluster has a node that cannot read them.
func checkDatabaseRulesWait(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, released string) {
	t.Helper()
	if n.Binary == released || !slices.ContainsFunc(c.Nodes(), func(other *testcluster.Node) bool { return other.Binary == released }) {
		return
	}
	for _, rule := range []string{"db=2", "namespace=shop"} {
		if _, err := n.Do("ACL", "SETUSER", "shop", rule); err == nil || !strings.Contains(err.Error(), "until every node is upgraded") {
			t.Errorf("ACL SETUSER with %s returned %v", rule, err)
		}
	}
}

// fillUntilEviction writes batches of new keys, numbered from next, until a batch causes evictions.
// It returns the next unused number.
func fillUntilEviction(t *testing.T, client *peer.Client, next int) int {
	t.Helper()
	const batch = 1000
	filler := peer.Loader{Key: peer.Keys20, Value: peer.Fixed(4000), Depth: 50}
	for range 200 { // about 14 batches fill the memory
		before, err := client.Int("DBSIZE")
		noError(t, err)
		noError(t, filler.Send(client, next, next+batch))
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
