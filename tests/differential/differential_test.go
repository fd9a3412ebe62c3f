package differential

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/commandgen"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// settings make collections change their encoding within a short sequence.
var settings = []string{
	"--hash-max-listpack-entries", "6", "--set-max-intset-entries", "3", "--set-max-listpack-entries", "5",
	"--zset-max-listpack-entries", "6", "--list-max-listpack-size", "4", "--stream-node-max-entries", "3", "--hll-sparse-max-bytes", "40",
}

// target is a deployment of cached and the Redis server that it is compared with.
type target struct {
	redis      *conn
	partitions int      // 0 unless the target is a cluster
	replica    *replica // nil unless the target replicates from Redis
	env        string   // further variables that reproduce a failure

	route func(keys []string) *conn // returns the connection for calls with these keys
	reset func()                    // empties databases 0 and 1 on both sides
	fill  func()                    // fills memory; nil if the target runs with free memory
	// changeLeader drains a leader or, if abrupt, kills it. A replica does a partial or full resync
	// instead. It is nil for a standalone node.
	changeLeader func(abrupt bool)
}

func TestMain(m *testing.M) {
	suite.Waiting()
	suite.CollectSeldom()
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

func TestAgainstRedis(t *testing.T) {
	seed := uint64(1)
	if duration(t) > 0 {
		seed = suite.Seed(t)
	}
	targets := []struct {
		name   string
		start  func(*testing.T, *conn) *target
		rounds int
	}{
		{"standalone", startStandalone, suite.Generated(3, 5)},
		{"replica", startReplica, suite.Generated(1, 3)},
		{"1-partition", onEither(seed, "auto", "1", startCluster), suite.Rounds(0, 2)},
		{"full-cluster", onEither(seed, "16", "auto", startFullCluster), suite.Rounds(0, 1)},
		{"compressed", startCompressed, suite.Generated(1, 2)},
		{"compressed-cluster", onEither(seed, "auto", "16", startCompressedCluster), 0},
	}
	deadline := time.Now().Add(duration(t))
	for _, tc := range targets {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			if duration(t) == 0 && tc.rounds == 0 {
				t.Skip("takes long: make differential runs it")
			}
			c := &comparison{target: tc.start(t, startRedis(t)), succeeded: map[string]bool{}, allowedCounts: map[string]int{}}
			c.checkRegressions(t)
			reported, rounds := map[string]bool{}, 0
			for ; (rounds < max(tc.rounds, 1) || time.Now().Before(deadline)) && len(reported) < maxReports; rounds++ {
				c.runRound(t, seed+uint64(rounds), reported)
			}
			for _, cmd := range commandsFor(c.target) {
				// Redis rejects OBJECT FREQ under its default policy.
				if name := cmd.FullName(); tc.name == "standalone" && !c.succeeded[name] && name != "object|freq" {
					t.Errorf("%s never succeeded; add values for its arguments to tests/internal/commandgen", name)
				}
			}
			t.Logf("%d rounds, %d replies compared (%d errors), %d commands succeeded, %d leader changes or resyncs",
				rounds, c.replies, c.errors, len(c.succeeded), c.leaderChanges)
			for _, text := range slices.Sorted(maps.Keys(c.allowedCounts)) {
				t.Logf("allowed %d times: %s", c.allowedCounts[text], text)
			}
		})
	}
}

// maxReports is the number of distinct failures after which no further round starts.
const maxReports = 10

// runRound reports each failure whose signature is not in reported yet.
func (c *comparison) runRound(t *testing.T, seed uint64, reported map[string]bool) {
	r := rand.New(rand.NewPCG(seed, 0))
	sequences := generateRound(r, commandsFor(c.target))
	changeAt := r.IntN(len(sequences))
	for i, sequence := range sequences {
		if c.fill != nil && !flushesAll(sequence) {
			c.fill()
		}
		sequence, m := c.check(sequence)
		if m == nil && i == changeAt && c.changeLeader != nil {
			// A leader change is slow, so it is added only to a sequence that passes without it.
			sequence = slices.Insert(sequence, len(sequence)/2, operation{abrupt: seed%2 == 0})
			sequence, m = c.check(sequence)
		}
		if m == nil || reported[m.signature()] {
			continue
		}
		reported[m.signature()] = true
		sequence = commandgen.Shrink(sequence, func(shorter []operation) bool {
			_, again := c.check(shorter)
			if again == nil || again.signature() != m.signature() {
				return false
			}
			m = again
			return true
		})
		t.Errorf("DURATION=1ns TEST_SEED=%d%s, minimal sequence:\n%s%v", seed, c.env, format(sequence), m)
	}
}

// duration returns the value of DURATION, or 0 if it is not set.
func duration(t *testing.T) time.Duration {
	text := os.Getenv("DURATION")
	d, err := time.ParseDuration(text)
	if text != "" && err != nil {
		t.Fatalf("DURATION: %v", err)
	}
	return d
}

func startRedis(t *testing.T) *conn {
	servers := suite.FindNewerServers()
	for _, release := range slices.Backward(slices.Sorted(maps.Keys(servers))) {
		if strings.HasPrefix(release, "Redis8.") {
			spec := peer.Redis(servers[release], append([]string{"--repl-diskless-sync", "no", "--hz", "200"}, settings...)...)
			return dial(t, peer.Run(t, spec).Addr)
		}
	}
	const missing = "Redis 8 is not installed; run make peers"
	if os.Getenv("CI") != "" {
		t.Fatal(missing)
	}
	t.Skip(missing)
	return nil
}

// startNode starts a standalone node and returns its address.
func startNode(t *testing.T, args ...string) string {
	return testcluster.Run(t, testcluster.Options{Nodes: 1, Mode: testcluster.Standalone, Args: slices.Concat(settings, args)}).Node(0).Addr()
}

func startStandalone(t *testing.T, redis *conn) *target {
	return standaloneTarget(redis, dial(t, startNode(t)))
}

func standaloneTarget(redis, node *conn) *target {
	return &target{redis: redis, route: func([]string) *conn { return node }, reset: func() { flush(redis, node) }}
}

func flush(servers ...*conn) {
	for _, c := range servers {
		for db := range 2 {
			c.use(batch{db: db, resp: 2}).must("FLUSHDB")
		}
	}
}

// await polls until done returns true.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for start := time.Now(); !done(); time.Sleep(min(time.Since(start), 50*time.Millisecond)) {
		if time.Since(start) > timeout {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
