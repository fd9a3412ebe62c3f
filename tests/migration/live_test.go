//go:build unix

package migration

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
)

// migrateUnderLoad checks both the snapshot and the stream, and then undoes the cutover.
func migrateUnderLoad(t *testing.T, from, to string) {
	source, target := dial(t, from), dial(t, to)
	writeSamples(source, "copied")
	w := startWriters(t, from)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	writeSamples(source, "replayed")
	w.awaitProgress(t)
	m.cutOver()
	w.expectExact(target)
	expectSamples(source, target, "copied")
	expectSamples(source, target, "replayed")
	if strings.Count(m.printed(), "Copying again") > strings.Count(m.printed(), leaderMoved) {
		t.Error("the data was copied again although no leader had moved")
	}
	m.undo()
	source.expect("SET writable again", "OK")
}

func TestStandaloneToStandalone(t *testing.T) {
	t.Parallel()
	migrateUnderLoad(t, startStandalone(t), startStandalone(t))
}

func TestEvictingRedis7ToCluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	to := startCluster(t).Node(0).Addr()
	from := startRedis(t, systemRedis(t), "--maxmemory", "8mb", "--maxmemory-policy", "volatile-ttl")
	filler, source := dial(t, from), dial(t, from)
	go func() { // until the connection is closed
		for i := 0; ; i++ {
			if _, err := filler.Do("SET", fmt.Sprint("filler", i), strings.Repeat("x", 20_000), "EX", "1000"); err != nil && !errors.As(err, new(peer.ErrReply)) {
				return
			}
			time.Sleep(2 * time.Millisecond)
		}
	}()
	await(t, "evictions", func() bool { return !strings.Contains(source.run("INFO stats"), "evicted_keys:0\r") })
	migrateUnderLoad(t, from, to)
}

func TestValkeyToRedis7(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	migrateUnderLoad(t, startRedis(t, newerServer(t, "Valkey")), startRedis(t, systemRedis(t)))
}

func TestRedis8ToValkey(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	migrateUnderLoad(t, startRedis(t, newerServer(t, "Redis8")), startRedis(t, newerServer(t, "Valkey")))
}

func TestClusterToClusterWithOtherPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	migrateUnderLoad(t, startCluster(t).Node(0).Addr(), startCluster(t, "--partitions", "32").Node(0).Addr())
}

func TestFailuresNeitherLoseNorRepeatAnIncrement(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, cluster := startRedis(t, systemRedis(t)), startCluster(t)
	source, w := dial(t, from), startWriters(t, from)
	m := migrate(t, from, cluster.Node(0).Addr(), patient)
	m.await("caught up")

	source.run("SET deleted soon")
	m.request("compare")
	m.await("no differences")
	m.kill()
	source.run("DEL deleted")
	m = migrate(t, from, cluster.Node(0).Addr(), "--flush-target", patient)
	m.await("caught up")

	cluster.Node(0).Kill()
	m.await("Copying again")
	m.await("caught up")

	source.run("CLIENT KILL TYPE replica")
	m.await("reconnecting")
	w.awaitProgress(t)
	m.cutOver()
	target := dial(t, cluster.Node(1).Addr())
	w.expectExact(target)
	target.expect("EXISTS deleted", "0")
}

func TestAKilledSourceNodeCopiesAgain(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	cluster, to := startCluster(t), startStandalone(t)
	w := startWriters(t, cluster.Node(1).Addr())
	m := migrate(t, cluster.Node(0).Addr(), to, patient)
	m.await("caught up")
	cluster.Node(0).Kill()
	m.await("Copying again")
	m.await("caught up")
	w.awaitProgress(t)
	m.cutOver()
	w.expectExact(dial(t, to))
}

func TestALinkThatCannotResumeCopiesAgain(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startRedis(t, systemRedis(t), "--repl-backlog-size", "16kb"), startStandalone(t)
	source, w := dial(t, from), startWriters(t, from)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	source.run("CLIENT KILL TYPE replica")
	for range 20 {
		source.do("SET", "filler", strings.Repeat("x", 20_000))
	}
	m.await("cannot resume")
	m.await("caught up")
	m.cutOver()
	w.expectExact(dial(t, to))
}

func TestAKeyDoesNotExpireWhileItsRenewalIsDelayed(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	source.run("SET session 41 PX 2000")
	await(t, "the key", func() bool { return target.run("EXISTS session") == "1" })
	must(t, m.cmd.Process.Signal(syscall.SIGSTOP))
	source.run("INCR session")
	source.expect("EXPIRE session 1000", "1")
	time.Sleep(2100 * time.Millisecond)
	must(t, m.cmd.Process.Signal(syscall.SIGCONT))
	m.cutOver()
	target.expect("GET session", "42")
	target.expect("PEXPIRETIME session", source.run("PEXPIRETIME session"))
}

func TestFlushAndSwapAreReplayed(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("SET flushed v")
	m := migrate(t, from, to, patient)
	m.await("caught up")
	for _, line := range []string{"FLUSHALL", "SET swapped v", "SWAPDB 0 2", "SET dropped v", "FLUSHDB", "SET kept v"} {
		source.run("%s", line)
	}
	m.cutOver()
	target.expect("KEYS *", "[kept]")
	target.run("SELECT 2")
	target.expect("KEYS *", "[swapped]")
}

func TestRelativeTimesOfNewerCommandsAreExact(t *testing.T) {
	t.Parallel()
	from, to := startStandalone(t), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	m := migrate(t, from, to, patient)
	m.await("caught up")
	for _, line := range []string{"MSETEX 2 a EX b 1 EX 1000", "INCREX c EX 1000", "SET d 5", "GETEX d PXAT 1", "INCR d", "SET e 5", "INCREX e EXAT 1", "INCR e"} {
		source.run("%s", line)
	}
	m.cutOver()
	for _, line := range []string{"MGET a b c d e", "PEXPIRETIME a", "PEXPIRETIME b", "PEXPIRETIME c"} {
		target.expect(line, source.run("%s", line))
	}
}

func TestAnAbortedCutoverLeavesTheSourceWritable(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("SET expiring v EX 1000")
	source.run("ACL SETUSER mover on >pw ~* +@all")
	m := migrate(t, "redis://mover:pw@"+from, to, patient)
	m.await("caught up")
	source.run("ACL SETUSER mover -config|set")
	m.request("cutover")
	m.await("cutover was aborted")
	began := time.Now()
	source.expect("INCR n", "1")
	if paused := time.Since(began); paused > 5*time.Second {
		t.Errorf("the source stayed paused for %v", paused)
	}
	if ttl, _ := target.Int("TTL", "expiring"); ttl <= 1000 {
		t.Errorf("the TTL on the target is %d, want it to be held again", ttl)
	}
	source.run("ACL SETUSER mover +@all")
	m.cutOver()
	target.expect("GET n", "1")
	target.expect("PEXPIRETIME expiring", source.run("PEXPIRETIME expiring"))
}

func TestLargeValuesAreCopiedInParts(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from, to := startRedis(t, systemRedis(t), "--rdbcompression", "no"), startStandalone(t, "--proto-max-bulk-len", "32mb")
	source, target := dial(t, from), dial(t, to)
	source.do("EVAL", `for i = 1, 2000 do
		local v = i .. string.rep('x', i % 2 * 40000)
		redis.call('RPUSH', 'list', v); redis.call('HSET', 'hash', i, v:sub(1, 6000)); redis.call('SADD', 'set', v:sub(1, 6000))
		redis.call('ZADD', 'zset', i / 3, v:sub(1, 6000)); redis.call('XADD', 'stream', i .. '-1', 'f', v:sub(1, 6000))
	end`, "0")
	source.run("SETRANGE string 20000000 end")
	source.run("EXPIRE list 1000")
	migrate(t, from, to, "--cutover", patient).exits(0, "Cutover complete")
	for _, line := range []string{"LLEN list", "LINDEX list 1998", "PEXPIRETIME list", "HLEN hash", "SCARD set", "ZCARD zset", "XLEN stream", "GETRANGE string 19999999 -1"} {
		target.expect(line, source.run("%s", line))
	}
}

// startRedisCluster starts two primaries. Key "b" is on the first, and "a" is on the second.
func startRedisCluster(t *testing.T) (addrs [2]string, nodes [2]client) {
	var bus string
	for i := range nodes {
		bus = port.Of(port.Addr(t))
		addrs[i] = startRedis(t, systemRedis(t), "--cluster-enabled", "yes", "--cluster-port", bus)
		nodes[i] = dial(t, addrs[i])
		nodes[i].run("CLUSTER SET-CONFIG-EPOCH %d", i+1)
		nodes[i].run("CLUSTER ADDSLOTSRANGE %d %d", i*8192, i*8192+8191)
	}
	nodes[0].run("CLUSTER MEET 127.0.0.1 %s %s", port.Of(addrs[1]), bus)
	for _, n := range nodes {
		await(t, "the Redis Cluster", func() bool { return strings.Contains(n.run("CLUSTER INFO"), "cluster_state:ok") })
	}
	return addrs, nodes
}

func TestRedisClusterIsFollowedUntilItsSlotsMove(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	addrs, nodes := startRedisCluster(t)
	to := startStandalone(t)
	increment := func() {
		nodes[0].run("INCR b")
		nodes[1].run("INCR a")
	}
	increment()
	m := migrate(t, addrs[0], to, patient)
	m.await("caught up")
	nodes[0].run("CLUSTER SETSLOT 0 MIGRATING %s", nodes[1].run("CLUSTER MYID"))
	m.exits(1, "slots of the source cluster are moving")

	nodes[0].run("CLUSTER SETSLOT 0 STABLE")
	m = migrate(t, addrs[0], to, "--flush-target", patient)
	m.await("caught up")
	nodes[0].run("FLUSHALL")
	m.await("Copying again")
	m.await("caught up")
	increment()
	m.cutOver()
	dial(t, to).expect("MGET b a", "[1 2]")
	for i, key := range []string{"b", "a"} {
		if _, err := nodes[i].Do("INCR", key); err == nil {
			t.Errorf("primary %d accepts writes after the cutover", i)
		}
	}
}

func TestPasswordsAndTLSOnBothSides(t *testing.T) {
	t.Parallel()
	var urls, flags []string
	var plain []client
	for _, side := range []string{"from", "to"} {
		dir, secure := t.TempDir(), port.Of(port.Addr(t))
		peer.Authority(t, dir)
		cert, key := dir+"/cert.pem", dir+"/key.pem"
		c := dial(t, startStandalone(t, "--requirepass", side, "--tls-port", secure, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert))
		c.run("AUTH %s", side)
		plain, urls = append(plain, c), append(urls, fmt.Sprintf("rediss://:%s@localhost:%s", side, secure))
		flags = append(flags, "--"+side+"-cacert", cert, "--"+side+"-cert", cert, "--"+side+"-key", key)
	}
	plain[0].run("SET k v")
	migrate(t, urls[0], urls[1], append(flags, "--cutover", patient)...).exits(0, "Cutover complete")
	plain[1].expect("GET k", "v")
}
