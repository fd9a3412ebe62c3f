package migration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func dialDB(t *testing.T, addr string, db int) client {
	c := dial(t, addr)
	c.run("SELECT %d", db)
	return c
}

func (c client) runAll(lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		c.run("%s", line)
	}
}

func library(name string, result int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return %d end)", name, result)
}

func TestChosenDatabasesAreRenumberedAndOthersAreKept(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) string{ // order: the subtests are independent
		"redis":  func(t *testing.T) string { return startRedis(t, systemRedis(t)) },
		"cached": func(t *testing.T) string { return startStandalone(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := start(t), startStandalone(t)
			source, neighbor := dial(t, from), dial(t, to)
			source.run("SET flushed v")
			source.do("FUNCTION", "LOAD", library("flushed", 1))
			neighbor.run("SET order v")
			neighbor.do("FUNCTION", "LOAD", library("kept", 2))
			dialDB(t, to, 3).run("SET leftover v")
			migrate(t, from, to).exits(1, "--db 0:2")
			migrate(t, from, to, "--db", "0:2,1:3").exits(1, "not empty (keys: 1 in database 3)")
			migrate(t, from, to, "--db", "0:2,1:16").exits(1, "cannot select database 16")

			m := migrate(t, from, to, "--db", "0:2,1:3", "--flush-target", patient)
			m.await("caught up")
			dialDB(t, to, 2).run("CLIENT KILL LADDR %s TYPE normal", to)
			m.await("Copying again")
			m.await("caught up")
			source.runAll("FLUSHALL", "FUNCTION FLUSH", "MSET a 1 b 2 out 3", "MOVE a 1", "COPY b c DB 1", "SWAPDB 0 1", "SET session v EX 3600",
				"SELECT 5", "MSET in 4 unrelated 5", "MOVE in 0", "SWAPDB 5 6", "SELECT 1", "MOVE out 6", "SELECT 6", "FLUSHDB", "SELECT 0", "INCR in")
			source.do("FUNCTION", "LOAD", library("added", 3))
			m.cutOver()

			first, second := dialDB(t, to, 2), dialDB(t, to, 3)
			first.expect("MGET a c in session", "[1 2 5 v]")
			first.expect("DBSIZE", "4")
			first.expect("PEXPIRETIME session", source.run("PEXPIRETIME session"))
			second.expect("KEYS *", "[b]")
			neighbor = dial(t, to)
			neighbor.expect("KEYS *", "[order]")
			neighbor.expect("FCALL kept 0", "2")
			first.expect("FCALL added 0", "3")
			if keyspace := neighbor.run("INFO keyspace"); strings.Count(keyspace, "keys=") != 3 {
				t.Errorf("other databases have keys: %s", keyspace)
			}
		})
	}
}

func TestAMigrationOfOneDatabaseReplacesNoLibrary(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	dial(t, from).do("FUNCTION", "LOAD", library("same", 1))
	dial(t, to).do("FUNCTION", "LOAD", library("same", 2))
	migrate(t, from, "redis://"+to+"/2", "--scan").exits(1, "different function library")
	migrate(t, from, "redis://"+to+"/2", "--cutover", "--skip-unsupported", patient).exits(0, "Cutover complete")
	dial(t, to).expect("FCALL same 0", "2")
}

func TestACutoverDoesNotBlockTheOtherDatabasesOfTheSource(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source, neighbor := dialDB(t, from, 4), dial(t, from)
	source.run("SET session v")
	late := migrate(t, "redis://"+from+"/4", to, patient)
	late.await("caught up")
	neighbor.run("SET order 0")
	late.request("cutover")
	late.await("the source also has keys in database 0")
	late.await("The cutover was aborted")
	late.kill()
	migrate(t, "redis://"+from+"/4", to, "--flush-target").exits(1, "--writers-stopped")

	m := migrate(t, "redis://"+from+"/4", "redis://"+to+"/2", "--writers-stopped", "--cutover", patient)
	await(t, "the cutover", func() bool { neighbor.run("INCR order"); return m.exited() })
	m.exits(0, "Cutover complete")
	neighbor.expect("SET still writable", "OK")
	dialDB(t, to, 2).expect("KEYS *", "[session]")
	dial(t, to).expect("DBSIZE", "0")
}

func TestTwoServersMoveIntoAClusterWhoseCacheIsFull(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	args := []string{"--replicas", "1", "--evict-db", "1,3", "--maxmemory-policy", "noeviction", "--maxmemory", "48mb"}
	to := testcluster.Run(t, testcluster.Options{Nodes: 1, DefaultPartitions: true, Args: args}).Node(0).Addr()
	profile := filepath.Join(t.TempDir(), "profile.json")
	must(t, os.WriteFile(profile, fmt.Appendf(nil, `{"addrs": [%q]}`, to), 0o600))
	neighbor, written := dialDB(t, to, 1), 0
	fill := func() {
		written++
		neighbor.do("SET", fmt.Sprint(written), strings.Repeat("v", 50_000))
	}
	for range 1000 {
		fill()
	}

	jobs := startRedis(t, systemRedis(t))
	dial(t, jobs).run("RPUSH queue 1 2")
	cache := startRedis(t, systemRedis(t), "--maxmemory", "128mb", "--maxmemory-policy", "allkeys-lru")
	must(t, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(20_000)}.Load(cache, 0, 3000)) // more than the target holds
	first := migrate(t, jobs, "", "--profile", profile, "--db", "0:2", "--cutover", patient)
	second := migrate(t, cache, "redis://"+to+"/3", "--cutover", patient)
	await(t, "the cutovers", func() bool { fill(); return first.exited() && second.exited() })
	first.exits(0, "Cutover complete")
	second.await("has evicted about")
	second.exits(0, "Cutover complete")
	if strings.Contains(first.printed(), "evict") || strings.Contains(second.printed(), "Warning: the target") {
		t.Error("a migration warned about keys that are treated as before")
	}
	dialDB(t, to, 2).expect("LRANGE queue 0 -1", "[1 2]")
	if n, err := dialDB(t, to, 3).Int("DBSIZE"); err != nil || n == 0 {
		t.Errorf("the cache has %d keys: %v", n, err)
	}
}

func TestACacheThatBecomesProtectedIsReported(t *testing.T) {
	t.Parallel()
	from := startRedis(t, systemRedis(t), "--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru")
	dial(t, from).run("SET page v")
	to := startStandalone(t, "--maxmemory", "64mb", "--maxmemory-policy", "noeviction")
	migrate(t, from, "redis://"+to+"/2", "--scan").exits(0, "never evicts keys that the source can evict (database 2)")
}

func TestFunctionsFollowTheApplicationThatOwnsTheDatabase(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	login := func(addr, name string, db int) client {
		c := dial(t, addr)
		c.run("ACL SETUSER %s on >secret ~* +@all db=%d namespace=%[1]s", name, db)
		c.runAll("AUTH "+name+" secret", fmt.Sprint("SELECT ", db))
		return c
	}
	old, neighbor, moved := login(from, "old", 2), login(from, "neighbor", 4), login(to, "new", 6)
	old.do("FUNCTION", "LOAD", library("copied", 1))
	old.do("FUNCTION", "LOAD", library("deleted", 2))
	neighbor.do("FUNCTION", "LOAD", library("copied", 3))
	old.run("SET plain v")
	old.run("LEASEFILL tagged * VALUE v EX 3600 TAGS 1 tag")
	old.run("LEASEFILL invalidated * VALUE v EX 3600 TAGS 1 other")

	m := migrate(t, from, to, "--db", "2:6", patient)
	m.await("caught up")
	old.runAll("FUNCTION DELETE deleted", "INVALIDATETAG other")
	old.do("FUNCTION", "LOAD", library("replayed", 4))
	m.cutOver()
	moved.expect("FCALL copied 0", "1")
	moved.expect("FCALL replayed 0", "4")
	moved.expect("MGET plain tagged", "[v v]")
	moved.run("INVALIDATETAG tag")
	moved.expect("EXISTS tagged invalidated", "0")
	if list := dial(t, to).run("FUNCTION LIST"); strings.Count(list, "library_name") != 2 {
		t.Errorf("want two libraries: %s", list)
	}
}
