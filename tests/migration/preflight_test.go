//go:build unix

package migration

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

const probedLibrary = "#!lua name=kept\nredis.register_function('kept', function() return 1 end)"

// documentedRules returns the ACL rules that the manual gives to a user.
func documentedRules(t *testing.T, user string) string {
	manual, err := os.ReadFile("../../docs/operate/moving-data.md")
	must(t, err)
	match := regexp.MustCompile(`ACL SETUSER ` + user + ` on >PASSWORD (.*)`).FindSubmatch(manual)
	if match == nil {
		t.Fatalf("the manual does not define the user %s", user)
	}
	return string(match[1])
}

// asUser creates a user with ACL rules and returns the URL that logs in as that user.
func asUser(t *testing.T, addr, rules string) string {
	dial(t, addr).run("ACL SETUSER limited reset on >secret %s", rules)
	return "redis://limited:secret@" + addr
}

func (c client) infoField(section, name string) string {
	c.t.Helper()
	info, err := c.Info(section)
	must(c.t, err)
	return info[name]
}

// calls returns how often the server has executed a command.
func (c client) calls(command string) int {
	c.t.Helper()
	text, _, _ := strings.Cut(strings.TrimPrefix(c.infoField("commandstats", "cmdstat_"+command), "calls="), ",")
	n, _ := strconv.Atoi(text) //nolint:errcheck // a command that never ran is not listed
	return n
}

func (m *migration) expectPrinted(want bool, texts ...string) {
	m.t.Helper()
	for _, text := range texts {
		if strings.Contains(m.printed(), text) != want {
			m.t.Errorf("printed %q: %t, want %t", text, !want, want)
		}
	}
}

func TestAllObstaclesAreReportedBeforeAnythingChanges(t *testing.T) {
	t.Parallel()
	from := startRedis(t, systemRedis(t), "--rename-command", "HSCAN", "")
	to := startRedis(t, systemRedis(t), "--rename-command", "FLUSHALL", "", "--rename-command", "LPUSH", "")
	source, target := dial(t, from), dial(t, to)
	source.run("SET k v")
	target.run("SET foreign v")
	target.do("FUNCTION", "LOAD", probedLibrary)
	changes := target.infoField("persistence", "rdb_changes_since_last_save")

	m := migrate(t, asUser(t, from, "~app:* +@all -psync -dump"), asUser(t, to, "~* +@all -restore -zadd -time"), "--flush-target")
	m.exits(1, "Nothing was copied or deleted")
	m.expectPrinted(true, "user: ~* +dump +psync\n", "server: HSCAN.", "user: +time +restore +@write\n", "server: FLUSHALL, LPUSH.")
	if got := target.infoField("persistence", "rdb_changes_since_last_save"); got != changes {
		t.Errorf("the target counts %s changes, want %s", got, changes)
	}
	target.expect("FCALL kept 0", "1")
	if got := source.infoField("stats", "sync_full"); got != "0" {
		t.Errorf("the source made %s snapshots, want 0", got)
	}

	// Without MULTI, the probes of writes would be executed.
	m = migrate(t, asUser(t, from, "~* +@all -config"), asUser(t, to, "~* +@all -multi"), "--flush-target")
	m.exits(1, "user: +multi\n")
	m.expectPrinted(true, "+config|set")
	target.expect("KEYS *", "[foreign]")
	target.expect("FCALL kept 0", "1")
}

func TestAFencedTargetKeepsItsFunctions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from := startRedis(t, systemRedis(t))
	for to, fence := range map[string]string{
		startRedis(t, systemRedis(t)):  "CONFIG SET min-replicas-to-write 1000000",
		startStandalone(t):             "CONFIG SET min-replicas-to-write 1000000",
		startCluster(t).Node(0).Addr(): "FEED FENCE",
	} {
		target := dial(t, to)
		target.run("SET foreign v")
		target.do("FUNCTION", "LOAD", probedLibrary)
		target.run("%s", fence)
		m := migrate(t, from, to, "--flush-target")
		m.exits(1, "the target refuses writes")
		m.expectPrinted(true, "Nothing was copied or deleted")
		if !strings.Contains(target.run("FUNCTION LIST"), "kept") {
			t.Errorf("the library was deleted after %s", fence)
		}
	}
}

func TestAReadOnlyUserScansOnce(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source, target := dial(t, from), dial(t, to)
	source.run("MSET a 1 b 2 c 3")
	reader := asUser(t, from, "~* +@read +info")
	password := filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(password, []byte("secret\n"), 0o600))
	migrate(t, "redis://limited:@"+from, to, "--from-password-file", password, "--scan").exits(0, "Copied 3 keys")
	if got := source.calls("dump"); got != 4 {
		t.Errorf("DUMP ran %d times, want 4: one probe and one call per key", got)
	}

	source.do("FUNCTION", "LOAD", probedLibrary)
	migrate(t, reader, to, "--scan", "--flush-target").exits(1, "user: +function|list\n")
	target.expect("DBSIZE", "3")
	migrate(t, reader, to, "--scan", "--flush-target", "--skip-unsupported").exits(0, "Function libraries are not copied")
}

func TestARevokedPermissionIsNotRetried(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startRedis(t, systemRedis(t))
	m := migrate(t, from, asUser(t, to, "~* +@all"))
	m.await("caught up")
	dial(t, to).run("ACL SETUSER limited -get")
	m.exits(1, "NOPERM")
	m.expectPrinted(false, "Copying again")

	m = migrate(t, asUser(t, from, "~* +@all"), to)
	m.await("caught up")
	dial(t, from).run("ACL SETUSER limited -psync")
	dial(t, from).run("CLIENT KILL TYPE replica")
	m.exits(1, "NOPERM")
}

func TestTheDocumentedUsersCanMigrate(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	redis := func(t *testing.T) string { return startRedis(t, newerServer(t, "Redis8")) }
	valkey := func(t *testing.T) string { return startRedis(t, newerServer(t, "Valkey")) }
	standalone := func(t *testing.T) string { return startStandalone(t) }
	cluster := func(t *testing.T) string { return startCluster(t, "--maxmemory-policy", "noeviction").Node(0).Addr() }
	for name, sides := range map[string][2]func(*testing.T) string{
		"Redis to a cluster": {redis, cluster}, "a cluster to Valkey": {cluster, valkey}, "standalone to Redis": {standalone, redis},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := sides[0](t), sides[1](t)
			rules := func(addr, user string) string {
				if dial(t, addr).infoField("server", "cached_version") != "" {
					return documentedRules(t, user) + " +node|status +feed +leaseinfo"
				}
				return documentedRules(t, user)
			}
			source, target := dial(t, from), dial(t, to)
			writeSamples(source, "copied")
			source.do("FUNCTION", "LOAD", probedLibrary)
			writer := asUser(t, to, rules(to, "migrate-target"))
			m := migrate(t, asUser(t, from, rules(from, "migrate-scan")), writer, "--scan")
			m.exits(0, "one-time copy")
			m.expectPrinted(false, "Warning")

			m = migrate(t, asUser(t, from, rules(from, "migrate-source")), writer, "--flush-target", patient)
			m.await("caught up")
			writeSamples(source, "replayed")
			m.cutOver()
			m.expectPrinted(false, "NOPERM", "ACL rule")
			m.undo()
			expectSamples(source, target, "copied")
			expectSamples(source, target, "replayed")
			target.expect("FCALL kept 0", "1")
		})
	}
}

func TestAnAbortedMigrationReportsTheExtendedTTLs(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startStandalone(t)
	source := dial(t, from)
	source.run("SET k v EX 3600")
	for _, abort := range []func(*migration){
		func(m *migration) { must(t, m.cmd.Process.Signal(os.Interrupt)) },
		func(m *migration) { must(t, m.cmd.Process.Signal(syscall.SIGTERM)) },
		func(*migration) { source.run("REPLICAOF 127.0.0.1 %s", from[strings.LastIndex(from, ":")+1:]) },
	} {
		m := migrate(t, from, to, "--flush-target")
		m.await("caught up")
		abort(m)
		m.await("did not finish")
		m.await("1,400 years")
		m.await("FLUSHALL")
		await(t, "the exit", m.exited)
	}
}

func TestAnOutputBufferOverflowIsNamed(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for name, bin := range map[string]func(*testing.T) string{
		"Redis": systemRedis, "Redis 8": func(t *testing.T) string { return newerServer(t, "Redis8") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from := startRedis(t, bin(t), "--client-output-buffer-limit", "replica 1mb 0 0", "--repl-backlog-size", "16kb", "--rdbcompression", "no")
			source := dial(t, from)
			must(t, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(1000)}.Load(from, 0, 1000))
			overflow := func() { source.do("SET", "large", strings.Repeat("x", 4<<20)) }

			source.run("CONFIG SET rdb-key-save-delay 100000")
			m := migrate(t, from, startStandalone(t))
			await(t, "the snapshot", func() bool { return source.infoField("persistence", "rdb_bgsave_in_progress") == "1" })
			source.run("CONFIG SET rdb-key-save-delay 0")
			overflow()
			m.await("replica output buffer overflowed")
			m.await("CONFIG SET client-output-buffer-limit")

			m.await("caught up")
			overflow()
			m.await("replica output buffer overflowed")
		})
	}
}

func TestAFeedOverflowIsNamed(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	from := startCluster(t, "--client-output-buffer-limit", "replica 1mb 0 0").Node(0).Addr()
	source := dial(t, from)
	m := migrate(t, from, startStandalone(t))
	m.await("caught up")
	must(t, m.cmd.Process.Signal(syscall.SIGSTOP))
	for range 200 { // more than the socket buffers hold
		source.do("SET", "large", strings.Repeat("x", 200_000))
	}
	must(t, m.cmd.Process.Signal(syscall.SIGCONT))
	m.await("replica output buffer overflowed")
}

func TestAScanStopsWhenAnyTargetNodeEvicts(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	const keys = 30_000
	from := startRedis(t, systemRedis(t))
	source := dial(t, from)
	must(t, peer.Loader{Key: peer.Keys20, Value: peer.Fixed(5000)}.Load(from, 0, keys))
	small := startRedis(t, systemRedis(t), "--maxmemory", "8mb", "--maxmemory-policy", "allkeys-lru")
	migrate(t, from, small, "--scan", "--skip-size-check").exits(1, "the data does not fit")
	if got := source.calls("dump"); got > keys/2 {
		t.Errorf("the scan read %d of %d keys, although the target holds fewer than 2,000", got, keys)
	}

	cluster := startCluster(t, "--replicas", "1")
	dial(t, cluster.Node(2).Addr()).run("CONFIG SET maxmemory 32mb")
	migrate(t, from, cluster.Node(0).Addr(), "--scan", "--skip-size-check").exits(1, cluster.Node(2).Addr()+" evicted")
}

func TestReadsDoNotCountAsAccessesOnTheSource(t *testing.T) {
	t.Parallel()
	// With these settings, the counter of a key grows by one with every access.
	lfu := []string{"--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0", "--lfu-decay-time", "0"}
	from, to := startRedis(t, newerServer(t, "Redis8"), lfu...), startStandalone(t)
	source := dial(t, from)
	source.run("SET k v")
	accesses := source.run("OBJECT FREQ k")
	migrate(t, from, to, "--scan").exits(0, "one-time copy")
	m := migrate(t, from, to, "--flush-target", patient)
	m.await("caught up")
	m.request("compare")
	m.await("found no differences")
	source.run("CLIENT KILL TYPE normal")
	await(t, "the reconnect", func() bool { return strings.Count(source.run("CLIENT LIST TYPE normal"), "\n") > 1 })
	m.request("compare")
	m.await("found no differences")
	source.expect("OBJECT FREQ k", accesses)

	migrate(t, asUser(t, from, "~* +@read +info"), startStandalone(t), "--scan").exits(0, "counts as an access to every key")
}

func TestEveryPrimaryOfTheSourceIsChecked(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	addrs, nodes := startRedisCluster(t)
	nodes[0].run("SET b v")
	nodes[1].run("SET a v")
	rules := strings.Replace(documentedRules(t, "migrate-source"), "+client|no-touch", "+cluster|slots +cluster|nodes", 1)
	from, to := asUser(t, addrs[0], rules), startStandalone(t)
	asUser(t, addrs[1], rules+" -psync")
	m := migrate(t, from, to, "--cutover", patient)
	m.exits(1, "On the source "+addrs[1]+":\n  The user may not run PSYNC.")
	dial(t, to).expect("DBSIZE", "0")

	asUser(t, addrs[1], rules)
	migrate(t, from, to, "--cutover", patient).exits(0, "Cutover complete")
	dial(t, to).expect("MGET a b", "[v v]")
}

func TestAScanNeedsOnlyTheCommandsThatStoreValues(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startRedis(t, systemRedis(t))
	dial(t, from).run("MSET a 1 b 2")
	narrow := asUser(t, to, "~* +@read +info +time +select +multi +function|list +set +restore +del +pexpireat")
	migrate(t, from, narrow, "--scan").exits(0, "Copied 2 keys")
}

func TestEvictionsAreNoticedAfterTheWatchingConnectionBreaks(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, systemRedis(t)), startRedis(t, systemRedis(t), "--maxmemory-policy", "volatile-ttl")
	target := dial(t, to)
	dial(t, from).run("SET k v")
	wire := startTripwire(t, from, "\r\n$4\r\nDUMP\r\n$1\r\nk\r\n")
	m := migrate(t, wire.addr, to, "--scan")
	wire.await(t)
	for line := range strings.Lines(target.run("CLIENT LIST")) {
		if strings.Contains(line, "cmd=info") {
			target.expect("CLIENT KILL ID "+strings.TrimPrefix(strings.Fields(line)[0], "id="), "1")
		}
	}
	target.run("SET victim v EX 3600")
	target.run("CONFIG SET maxmemory 1")
	await(t, "the eviction", func() bool { return target.run("EXISTS victim") == "0" })
	target.run("CONFIG SET maxmemory 0")
	wire.forward()
	m.exits(1, "evicted 1 keys")
}
