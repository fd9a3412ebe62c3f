package operations

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Release 0.6.0 marks a tag as a key in another partition, which stops its mirror and makes its replicas differ.
func TestUpgradeHealsTheMirrorMarksOfTags(t *testing.T) {
	suite.Long(t)
	o := options(3, "--appendonly", "yes", "--cluster-write-timeout", "60")
	o.Binary = earlier(t, "0.6.0")
	source, target := testcluster.Run(t, o), testcluster.Run(t, options(1, "--cluster-enabled", "yes", "--replicas", "1"))
	noError(t, source.AwaitHealthy(testcluster.Timeout))
	client := source.Node(0).Client(t)
	must(t, client, "MIRROR", "ADD", "west", target.Node(0).Addr(), "PREFIX", "user:")
	const keys = 100
	all := func(command, prefix string) []string {
		words := []string{command}
		for i := range keys {
			if words = append(words, fmt.Sprint(prefix, i)); command == "MSET" {
				words = append(words, "v")
			}
		}
		return words
	}
	awaitCopies := func(prefix string, want int) {
		t.Helper()
		noError(t, target.Await("the mirror", testcluster.Timeout, func(n *testcluster.Node) error {
			if got, err := n.Do(all("EXISTS", prefix)...); fmt.Sprint(got) != fmt.Sprint(want) {
				return fmt.Errorf("the target has %v keys %s*, want %d: %v", got, prefix, want, err)
			}
			return nil
		}))
	}
	must(t, client, all("MSET", "user:old")...)
	awaitCopies("user:old", keys)
	must(t, client, "INVALIDATETAG", "user:7")
	must(t, client, all("DEL", "user:old")...)
	must(t, client, all("MSET", "user:new")...)

	for _, n := range source.Nodes() {
		n.Binary = peer.Binary(t)
		noError(t, n.Restart())
		noError(t, source.AwaitReady(testcluster.Timeout))
	}
	awaitCopies("user:old", 0)
	awaitCopies("user:new", keys)
	noError(t, source.Await("verification to repair the replicas", testcluster.Timeout, func(*testcluster.Node) error {
		return source.VerifyReplicas(testcluster.Timeout)
	}))
}

// Release 0.7.0 orders changes by their stamps alone, and takes a new TTL for a write.
func TestMirrorsWithThePreviousReleaseConverge(t *testing.T) {
	suite.Long(t)
	o := options(1, "--cluster-enabled", "yes", "--replicas", "1", "--partitions", "1")
	current := testcluster.Run(t, o)
	o.Binary = earlier(t, "0.7.0")
	regions := []*testcluster.Cluster{current, testcluster.Run(t, o)}
	for i, region := range regions {
		must(t, region.Node(0).Client(t), "MIRROR", "ADD", "other", regions[1-i].Node(0).Addr(), "PREFIX", "session:")
	}

	for i, region := range regions {
		client := region.Node(0).Client(t)
		await := func(want string, args ...string) {
			t.Helper()
			noError(t, regions[1-i].Await("the mirror", testcluster.Timeout, func(n *testcluster.Node) error {
				if got, err := n.Do(args...); fmt.Sprint(got) != want {
					return fmt.Errorf("region %d: %v: %v, %v; want %s", 1-i, args, got, err, want)
				}
				return nil
			}))
		}
		key := fmt.Sprint("session:", i)
		for n := range 500 {
			must(t, client, "SET", key, fmt.Sprint(n))
		}
		await("499", "GET", key)
		must(t, client, "EXPIREAT", key, "4000000000")
		await("4000000000", "EXPIRETIME", key)
		must(t, client, "DEL", key)
		await("0", "EXISTS", key)
	}
}
