package migration

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestMigrateFromSplitClusterIntoClusterThatSplits(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	start := func() string {
		return testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--partitions", "auto", "--replicas", "1"}}).Node(0).Addr()
	}
	split := func(c client) {
		await(t, "the split", func() bool {
			c.Do("NODE", "SPLIT") //nolint:errcheck // a refused attempt is repeated
			return strings.Contains(c.run("INFO everything"), "cluster_partitions_led:16")
		})
	}
	from, to := start(), start()
	source, target := dial(t, from), dial(t, to)
	source.run("MSET a 1 b 2 c 3")
	split(source)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	split(target)
	source.run("RENAME c d")
	m.cutOver()
	target.expect("MGET a b d", "[1 2 3]")
}
