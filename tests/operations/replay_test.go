package operations

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// The WAL is as large as maxmemory here, so a node that loaded it at once would make all nodes evict.
func TestReplayingTheWALKeepsAFullCache(t *testing.T) {
	suite.Long(t)
	c := testcluster.Run(t, options(3, "--appendonly", "yes", "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-adaptive"))
	fillUntilEviction(t, c.Node(0).Client(t), 0)
	client := c.Node(0).Client(t)
	before, err := client.Int("DBSIZE")
	noError(t, err)
	noError(t, c.Node(1).Restart())
	noError(t, c.VerifyReplicas(testcluster.Timeout))
	after, err := client.Int("DBSIZE")
	noError(t, err)
	t.Logf("%d keys before the restart, %d after it", before, after)
	if after < before*9/10 {
		t.Error("the restart evicted more than a tenth of the keys")
	}
}
