package migration

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func startWithCache(t *testing.T) string {
	args := []string{"--replicas", "1", "--evict-db", "1", "--maxmemory-policy", "noeviction"}
	return testcluster.Run(t, testcluster.Options{Nodes: 1, DefaultPartitions: true, Args: args}).Node(0).Addr()
}

func TestMigrateIntoACacheDatabaseAndBack(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	old, cluster := startStandalone(t, "--maxmemory-policy", "noeviction"), startWithCache(t)
	oldJobs, oldCache, jobs, cache := dial(t, old), dial(t, old), dial(t, cluster), dial(t, cluster)
	oldCache.run("SELECT 1")
	cache.run("SELECT 1")
	oldJobs.run("SET job 1")
	oldCache.run("MSET a 1 b 2")

	m := migrate(t, old, cluster, patient)
	m.await("keeps database 1 as a cache")
	m.await("caught up")
	oldCache.run("RENAME b c")
	m.cutOver()
	cache.expect("MGET a c", "[1 2]")
	m.undo()

	// The old server must not keep the values from before the first migration.
	jobs.run("SET job 2")
	cache.run("SET a 3")
	m = migrate(t, cluster, old, patient, "--flush-target")
	m.await("The source's cache in database 1 is not copied")
	m.await("caught up")
	cache.run("SET d 4")
	jobs.run("INCR job")
	m.cutOver()
	oldJobs.expect("GET job", "3")
	oldCache.expect("DBSIZE", "0")

	jobs.run("FEED UNFENCE")
	migrate(t, cluster, old, "--scan", "--flush-target").exits(0, "Copied 4 keys")
	oldCache.expect("MGET a c d", "[3 2 4]")
}

func TestMigrationStopsAtAMoveIntoTheTargetsCache(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from := startStandalone(t)
	source := dial(t, from)
	source.run("SET a 1")
	m := migrate(t, from, startWithCache(t), patient)
	m.await("caught up")
	source.run("MOVE a 1")
	m.exits(1, "both a cache database and a durable one")
}
