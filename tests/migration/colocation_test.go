package migration

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestMigrateBetweenClustersWithDifferentColocationRules(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	start := func(prefix string) string {
		return testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--colocate", prefix, "--replicas", "1"}}).Node(0).Addr()
	}
	from, to := start("a:"), start("b:")
	source, target := dial(t, from), dial(t, to)
	source.run("MSET a:1 1 a:2 2 b:1 3 c:1 4")
	m := migrate(t, from, to, patient)
	m.await("caught up")
	await(t, "the move", func() bool {
		_, err := target.Do("NODE", "COLOCATE", "c:")
		return err == nil
	})
	source.run("RENAME a:2 a:3")
	source.run("RENAME c:1 b:2")
	m.cutOver()
	target.expect("MGET a:1 a:3 b:1 b:2", "[1 2 3 4]")
}
