package monitoring

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func storeValues(t *testing.T, w *harness.Wire, prefix string, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		if reply := w.Pipeline(t, [][]string{{"SET", fmt.Sprint(prefix, i), applicationValue[:32<<10]}})[0]; string(reply.Str) != "OK" {
			t.Fatalf("SET %s%d: %s", prefix, i, reply.Str)
		}
	}
}

func TestDoctorWarnsOfProtectedDataButNotOfAFullCache(t *testing.T) {
	suite.Long(t)
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--maxmemory", "64mb", "--evict", "cache:", "--appendonly", "no"}})
	node := c.Node(0)
	w := harness.DialWire(t, node.Addr())
	run := func(tool string) string {
		out, _ := exec.Command(node.Binary, tool, "--addr", node.Addr()).CombinedOutput() // doctor exits with its findings
		return string(out)
	}
	// A rule makes database 1 evictable, as in an upgraded cluster. Doctor recommends moving it however full it is.
	move := regexp.MustCompile(`  warning database 1 holds cached data, but is stored like durable data.*\n +fix: run cached eviction --evict-db 1 --evict cache: .*\n`)
	expect := func(warnings int, patterns ...string) (section string) {
		t.Helper()
		section = regexp.MustCompile(`(?m)^eviction\n(  .*\n)+`).FindString(run("doctor"))
		if len(move.FindAllString(section, -1)) != 1 {
			t.Fatalf("want one recommendation to move database 1 in:\n%s", section)
		}
		section = move.ReplaceAllString(section, "")
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(section) || strings.Count(section, "  warning ") != warnings {
				t.Fatalf("want %d warnings and %q in:\n%s", warnings, pattern, section)
			}
		}
		return section
	}

	harness.Expect(t, w, "PREFIX SETDB 1 POLICY allkeys-adaptive", "OK")
	expect(0, `"cache:" matches no key yet`, `database 1 matches no key yet`)

	harness.Expect(t, w, "SELECT 1", "OK")
	storeValues(t, w, "page:", 0, 2500)
	harness.Expect(t, w, "SELECT 0", "OK")
	storeValues(t, w, "session:", 0, 100)
	if section := expect(0, `take \d+ %`); strings.Contains(section, "database 1") {
		t.Errorf("a full cache has the findings:\n%s", section)
	}

	// The cache and the protected keys share a prefix, but only a small part of it is protected.
	storeValues(t, w, "page:", 0, 10)
	ratio := regexp.MustCompile(`\ncached_memory_protected_ratio 0\.(7[5-9]|[89])`)
	for n := 0; ; n += 50 {
		storeValues(t, w, "views/", n, n+50) // fails before the memory is exceeded
		if _, metrics := node.Get("/metrics"); ratio.MatchString(metrics) {
			break
		}
	}
	expect(2, `Writes fail with OOM when they fill it. The largest part is the prefix "views/" in database 0`, "have displaced the cache", `"cache:" matches no key, while`)
	if out := run("status"); !strings.Contains(out, "\nprotected   ") {
		t.Errorf("cached status omits the protected data:\n%s", out)
	}
}

func TestEvictionEventsNameTheRulesPolicyAndIgnoreReplays(t *testing.T) {
	testcluster.RunVirtual(t, func(t *testing.T, c *testcluster.InProcess) {
		flags := []string{"--maxmemory-policy", "noeviction", "--partitions", "1"}
		c.Start(3, flags...)
		w := harness.DialWire(t, c.Nodes[0].Addr())
		harness.Expect(t, w, "PREFIX SET cache: QUOTA 1mb POLICY allkeys-lfu", "OK")
		storeValues(t, w, "cache:", 0, 60)
		time.Sleep(2 * time.Minute)

		// Followers apply the same log entries as a node that replays its WAL.
		started := oneEvent(t, timelineOf(c.Nodes[0]), "started evicting")
		if !strings.Contains(started.Text, "(allkeys-lfu)") || strings.Contains(started.Nodes, ",") {
			t.Errorf("got %+v, want the policy of the rule, and a report of the leader only", started)
		}
		oneEvent(t, timelineOf(c.Nodes[0]), "stopped evicting")
	})
}
