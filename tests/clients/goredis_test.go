package clients

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// goRedis is the module whose own tests are run, as tests/compat/go.mod has it.
const goRedis = "github.com/redis/go-redis/v9"

// goRedisSpecs are those of its tests that need one server of any kind. The others start Redis or
// Sentinel, want a cluster that is made by CLUSTER MEET, or are about modules that we do not have.
const goRedisSpecs = `^(go-redis )?(Commands|ACL|ScanIterator|JSON Commands|Probabilistic commands .* bloom|HotKeys|` +
	`BitCount|Tx|pipelining|PubSub|Client-side cache|Conn|NewScriptServerSHA)`

// TestGoRedisPassesItsOwnTests runs what go-redis is tested with, in RESP2 and RESP3, against a
// single server.
func TestGoRedisPassesItsOwnTests(t *testing.T) {
	suite.Clients(t)
	if onGoRedisNetwork(t) {
		return
	}
	testcluster.Run(t, goRedisOptions(1, testcluster.Standalone))
	runGoRedis(t, "single")
}

// TestGoRedisPassesItsOwnTestsOnACluster has it talk to one node of three, as to a single server.
// There is one partition, since the tests use keys without a tag.
func TestGoRedisPassesItsOwnTestsOnACluster(t *testing.T) {
	suite.Clients(t)
	if onGoRedisNetwork(t) {
		return
	}
	f := testcluster.Run(t, goRedisOptions(3, testcluster.Bootstrap, "--partitions", "1"))
	awaitSlots(t, f, "a replica on each node", time.Minute, func(ranges []slotRange) bool { return len(ranges[0].nodes) == f.Size() })
	runGoRedis(t, "cluster")
}

// onGoRedisNetwork gives the tests the network that they want: the server's port is the usual one,
// and nobody listens on some others. It reports whether the test has been run there.
func onGoRedisNetwork(t *testing.T) bool {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a test a network of its own")
	}
	if _, out, err := output(t, compat, nil, "go", "mod", "download"); err != nil {
		notHere(t, "the modules cannot be had here", err, out)
	}
	return suite.RunsOnNetwork(t)
}

// goRedisOptions puts the first node on the port that the tests expect, with a file that they can rewrite.
func goRedisOptions(nodes int, mode testcluster.Mode, args ...string) testcluster.Options {
	return testcluster.Options{
		Nodes: nodes, Mode: mode, Args: args,
		Config: "maxmemory 512mb\nmaxmemory-policy noeviction\nenable-debug-command yes\n",
		Setup: func(n *testcluster.Node) error {
			if e := n.Endpoint(); n.Index == 0 {
				e.Port = 6379
				n.SetEndpoint(e)
			}
			return nil
		},
	}
}

// runGoRedis runs the tests against the server that is there.
func runGoRedis(t *testing.T, world string) {
	bin := filepath.Join(t.TempDir(), "goredis.test")
	if _, out, err := output(t, compat, nil, "go", "test", "-c", "-o", bin, goRedis); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	failures, timingSensitive := expected(t, "goredis.txt", world), expected(t, "goredis-timing.txt", world)
	judgeOutcomes(t, specs(t, bin, goRedisSpecs), failures, timingSensitive, func(names []string) outcomes {
		for i, name := range names {
			names[i] = regexp.QuoteMeta(name)
		}
		return specs(t, bin, "^(go-redis )?("+strings.Join(names, "|")+")$")
	})
}

// specs runs the tests whose names match, and reads their report.
func specs(t *testing.T, bin, names string) outcomes {
	report := filepath.Join(t.TempDir(), "report.json")
	// RE_CLUSTER is for one server that the tests have not started; the version is the newest whose commands are tested.
	env := []string{"RE_CLUSTER=true", "REDIS_VERSION=8.12"}
	out, bad, err := output(t, t.TempDir(), env, bin, "-test.run", "^TestGinkgoSuite$", "-test.timeout", "9m",
		"-ginkgo.no-color", "-ginkgo.focus", names, "-ginkgo.json-report", report)
	text, unread := os.ReadFile(report)
	var suites []struct {
		SpecReports []struct {
			ContainerHierarchyTexts []string
			LeafNodeText, State     string
			Failure                 struct{ Message string }
		}
	}
	if unread != nil || json.Unmarshal(text, &suites) != nil || len(suites) != 1 {
		t.Fatalf("there is no report: %v\n%s%s", err, out[:min(len(out), 4000)], bad)
	}
	all := outcomes{}
	for _, s := range suites[0].SpecReports {
		if s.LeafNodeText == "" || s.State == "skipped" || s.State == "pending" {
			continue
		}
		name := strings.Join(append(s.ContainerHierarchyTexts, s.LeafNodeText), " ")
		fault := ""
		if s.State != "passed" {
			fault = cmp.Or(strings.Join(strings.Fields(s.Failure.Message), " "), s.State)
		}
		all[name] = append(all[name], fault)
	}
	return all
}
