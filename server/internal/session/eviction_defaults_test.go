package session_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// inEveryLayout runs f on a small standalone node, and on clusters of one and of 16 partitions.
func inEveryLayout(t *testing.T, f func(*testing.T, *client)) {
	for _, partitions := range []string{"", "1", "16"} {
		t.Run("partitions="+partitions, func(t *testing.T) {
			args := []string{"--maxmemory", "96mb"}
			if partitions != "" {
				args = append(args, "--cluster-enabled", "yes", "--replicas", "1", "--partitions", partitions)
			}
			srv := start(t, append(args, "--dir", t.TempDir())...)
			if partitions != "" {
				if err := srv.OpenCluster(); err != nil {
					t.Fatal(err)
				}
				servertest.Eventually(t, "the node is ready", func() bool { return srv.Ready() == nil })
			}
			f(t, dial(t, srv))
		})
	}
}

func TestDefaultPolicyRefusesABacklogInsteadOfEvictingIt(t *testing.T) {
	suite.Long(t)
	inEveryLayout(t, func(t *testing.T, c *client) {
		big := strings.Repeat("x", 100<<10)
		c.Expect("HSET kept f v", "(integer) 1")
		for i := range 1200 {
			c.Expect(fmt.Sprintf("SET page:%d %s", i, big), "OK")
		}

		accepted, reply := 0, ""
		for ; accepted < 2000; accepted++ {
			if reply = c.Text("RPUSH jobs " + big); strings.Contains(reply, "OOM") {
				break
			}
		}
		if !strings.Contains(reply, "maxmemory-policy") || accepted < 100 {
			t.Errorf("after %d jobs: %s", accepted, reply)
		}
		c.Expect("LLEN jobs", fmt.Sprint("(integer) ", accepted), "EXISTS kept", "(integer) 1")
	})
}

func TestCacheDatabaseEvictsCollectionsLast(t *testing.T) {
	suite.Long(t)
	inEveryLayout(t, func(t *testing.T, c *client) {
		big, tags := strings.Repeat("x", 100<<10), ""
		c.Expect("CONFIG SET maxmemory-policy noeviction", "OK", "PREFIX SETDB 1 POLICY allkeys-adaptive", "OK", "SELECT 1", "OK")
		for i := range 100 {
			c.Expect(fmt.Sprintf("SADD tag:%d page", i), "(integer) 1")
			tags += fmt.Sprint(" tag:", i)
		}
		for i := range 1500 {
			c.Expect(fmt.Sprintf("SET page:%d %s", i, big), "OK", fmt.Sprintf("STRLEN page:%d", i), fmt.Sprint("(integer) ", len(big)))
		}
		c.Expect("EXISTS"+tags, "(integer) 100")

		for i := range 1500 { // more than the memory holds
			c.Expect(fmt.Sprintf("HSET row:%d f %s", i, big), "(integer) 1")
		}
	})
}

func TestPolicyIsReportedForTheSelectedDatabase(t *testing.T) {
	c := dial(t, start(t, "--evict", "none", "--appendonly", "no"))
	c.Expect("PREFIX SETDB 1 POLICY allkeys-adaptive", "OK", "PREFIX SETDB 2 POLICY allkeys-lru", "OK")
	for db, want := range []string{"noeviction", "volatile-first", "allkeys-lru"} {
		c.Expect(fmt.Sprint("SELECT ", db), "OK")
		info, setting := c.Info("maxmemory_policy"), c.Text("CONFIG GET maxmemory-policy")
		if info != want || !strings.Contains(setting, want) {
			t.Errorf("database %d: INFO has %s and CONFIG GET %s, want %s", db, info, setting, want)
		}
	}
	if got := c.Info("cached_maxmemory_policy"); got != "noeviction" {
		t.Errorf("the node's policy is reported as %q", got)
	}
}

func TestNewPolicyNamesWaitForTheUpgrade(t *testing.T) {
	c := dial(t, startWithProtocol(t, meta.FeatureRelease11))
	for _, line := range []string{"CONFIG SET maxmemory-policy VOLATILE-FIRST", "PREFIX SET a: POLICY volatile-or-string"} {
		if got := c.Text(line); !strings.Contains(got, "all nodes are upgraded") {
			t.Errorf("%s: %s", line, got)
		}
	}
	c.Expect("PREFIX SETDB 1 POLICY allkeys-adaptive", "OK")
}
